from django.db import models


class HashedField(models.CharField):
    """A column that stores an argon2id hash of what is written to it. Comparing it with a string verifies that string."""

    def db_type(self, connection):
        return f"{super().db_type(connection)} HASHED"


class AuthorManager(models.Manager):
    def get_queryset(self):
        # A password that was never loaded is not written back by save().
        return super().get_queryset().defer("password")


class Author(models.Model):
    name = models.CharField(max_length=40, unique=True, db_collation="utf8mb4_bin")
    password = HashedField(max_length=128)

    objects = AuthorManager()

    class Meta:
        base_manager_name = "objects"


class Post(models.Model):
    author = models.ForeignKey(Author, on_delete=models.CASCADE)
    title = models.CharField(max_length=200)
    text = models.TextField()
    published = models.DateTimeField(auto_now_add=True, db_index=True)
