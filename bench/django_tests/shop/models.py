"""The shop's models."""

import uuid

from django.conf import settings
from django.db import models, transaction


class Category(models.Model):
    name = models.CharField(max_length=80)
    slug = models.SlugField(unique=True)
    parent = models.ForeignKey("self", models.CASCADE, null=True, blank=True, related_name="children")


class Tag(models.Model):
    name = models.CharField(max_length=40, unique=True)


class Product(models.Model):
    category = models.ForeignKey(Category, models.PROTECT, related_name="products")
    sku = models.CharField(max_length=20, unique=True)
    name = models.CharField(max_length=200, db_index=True)
    description = models.TextField(blank=True)
    price = models.DecimalField(max_digits=10, decimal_places=2)
    stock = models.PositiveIntegerField(default=0)
    active = models.BooleanField(default=True)
    attributes = models.JSONField(default=dict, blank=True)
    created = models.DateTimeField(auto_now_add=True)
    tags = models.ManyToManyField(Tag, blank=True, related_name="products")

    class Meta:
        ordering = ["name"]
        indexes = [models.Index(fields=["active", "price"], name="active_price")]
        constraints = [models.CheckConstraint(condition=models.Q(price__gte=0), name="price_not_negative")]


class Customer(models.Model):
    user = models.OneToOneField(settings.AUTH_USER_MODEL, models.CASCADE)
    city = models.CharField(max_length=80, blank=True)
    born = models.DateField(null=True, blank=True)


class Order(models.Model):
    reference = models.UUIDField(default=uuid.uuid4, unique=True)
    customer = models.ForeignKey(Customer, models.CASCADE, related_name="orders")
    status = models.CharField(max_length=10, default="new", choices=[(each, each) for each in ("new", "paid", "sent")])
    placed = models.DateTimeField(auto_now_add=True)

    @classmethod
    @transaction.atomic
    def place(cls, customer, quantities):
        """Create an order and take its products from the stock; raise ValueError if there are too few."""
        order = cls.objects.create(customer=customer)
        for sku, quantity in quantities.items():
            product = Product.objects.select_for_update().get(sku=sku)
            if product.stock < quantity:
                raise ValueError(sku)
            Product.objects.filter(pk=product.pk).update(stock=models.F("stock") - quantity)
            order.lines.create(product=product, quantity=quantity, price=product.price)
        return order

    def total(self):
        return self.lines.aggregate(total=models.Sum(models.F("price") * models.F("quantity")))["total"]


class Line(models.Model):
    order = models.ForeignKey(Order, models.CASCADE, related_name="lines")
    product = models.ForeignKey(Product, models.PROTECT)
    quantity = models.PositiveSmallIntegerField()
    price = models.DecimalField(max_digits=10, decimal_places=2)

    class Meta:
        unique_together = [("order", "product")]


class Review(models.Model):
    product = models.ForeignKey(Product, models.CASCADE, related_name="reviews")
    author = models.ForeignKey(Customer, models.SET_NULL, null=True, blank=True)
    stars = models.SmallIntegerField()
    text = models.TextField(blank=True)
