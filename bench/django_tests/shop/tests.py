"""The shop's tests. Each class runs for several catalogs, as a larger project repeats its statements with other values."""

from datetime import date, timedelta
from decimal import Decimal

from django.contrib.auth.models import Group, Permission, User
from django.contrib.redirects.models import Redirect
from django.core import mail, serializers
from django.db import IntegrityError, transaction
from django.db.models import Avg, Case, Count, Exists, F, Max, OuterRef, ProtectedError, Subquery, Sum, When
from django.db.models.functions import Length, Lower, TruncDate
from django.test import TestCase, TransactionTestCase
from django.utils import timezone

from bench.django_tests.shop.models import Category, Customer, Line, Order, Product, Review, Tag


def fill(target, size):
    target.books = Category.objects.create(name="Books", slug="books")
    target.novels = Category.objects.create(name="Novels", slug="novels", parent=target.books)
    target.tags = [Tag.objects.create(name=name) for name in ("new", "sale", "gift")]
    for number in range(size):
        made = Product.objects.create(
            category=target.novels if number % 2 else target.books, sku=f"S{number}", name=f"Title {number}",
            description="A long story. " * number, price=Decimal("2.50") * (number + 1), stock=10, attributes={"pages": number},
        )  # fmt: skip
        made.tags.add(*target.tags[: number % 3 + 1])
    target.user = User.objects.create_user("ann", "ann@example.com", "secret")
    target.customer = Customer.objects.create(user=target.user, city="Oslo", born=date(1990, 5, 17))
    target.order = Order.place(target.customer, {"S0": 2, "S1": 1})
    target.first = Product.objects.get(sku="S0")
    Review.objects.bulk_create(Review(product=target.first, author=target.customer, stars=stars) for stars in (3, 4, 5))


class Filled(TestCase):
    size = 8

    @classmethod
    def setUpTestData(cls):
        fill(cls, cls.size)


class Models(Filled):
    def test_total(self):
        self.assertEqual(self.order.total(), Decimal("10.00"))

    def test_save(self):
        self.first.name = "Other"
        self.first.full_clean()
        self.first.save()
        self.first.refresh_from_db()
        self.assertEqual(self.first.name, "Other")

    def test_failed_order_is_undone(self):
        with self.assertRaises(ValueError):
            Order.place(self.customer, {"S2": 1, "S3": 11})
        self.assertEqual((Order.objects.count(), Product.objects.get(sku="S2").stock), (1, 10))

    def test_unique(self):
        with self.assertRaises(IntegrityError), transaction.atomic():
            Tag.objects.create(name="new")

    def test_check(self):
        with self.assertRaises(IntegrityError), transaction.atomic():
            Product.objects.filter(sku="S1").update(price=-1)

    def test_protect(self):
        with self.assertRaises(ProtectedError):
            self.books.delete()

    def test_cascade(self):
        self.user.delete()
        self.assertEqual((Line.objects.count(), Review.objects.filter(author=None).count()), (0, 3))

    def test_many_to_many(self):
        self.first.tags.set(self.tags[1:])
        self.assertCountEqual(self.first.tags.values_list("name", flat=True), ["sale", "gift"])

    def test_update_or_create(self):
        for created in (True, False):
            self.assertEqual(Category.objects.update_or_create(slug="maps", defaults={"name": "Maps"})[1], created)

    def test_bulk_update(self):
        products = list(Product.objects.all())
        for each in products:
            each.stock = 1
        Product.objects.bulk_update(products, ["stock"])
        self.assertEqual(Product.objects.aggregate(n=Sum("stock"))["n"], self.size)

    def test_serialized(self):
        text = serializers.serialize("json", Product.objects.all())
        Product.objects.update(price=F("price") * 2)
        for each in serializers.deserialize("json", text):
            each.save()
        self.assertEqual(Product.objects.get(sku="S0").price, Decimal("2.50"))


class Queries(Filled):
    def test_groups(self):
        found = Category.objects.annotate(n=Count("products"), top=Max("products__price")).filter(n__gt=1).order_by("-top")
        self.assertEqual(sum(each.n for each in found), self.size)

    def test_exists(self):
        self.assertEqual(Product.objects.filter(Exists(Line.objects.filter(product=OuterRef("pk")))).count(), 2)

    def test_subquery(self):
        best = Review.objects.filter(product=OuterRef("pk")).order_by("-stars").values("stars")[:1]
        self.assertEqual(Product.objects.annotate(best=Subquery(best)).get(sku="S0").best, 5)

    def test_json(self):
        self.assertEqual(Product.objects.get(attributes__pages=3).sku, "S3")

    def test_dates(self):
        recent = Order.objects.filter(placed__gte=timezone.now() - timedelta(days=1), customer__born__year=1990)
        self.assertEqual([each["n"] for each in recent.values(day=TruncDate("placed")).annotate(n=Count("id"))], [1])

    def test_functions(self):
        found = Product.objects.annotate(low=Lower("name"), n=Length("sku")).filter(low__startswith="title", n=2)
        self.assertEqual(found.count(), min(self.size, 10))

    def test_case(self):
        found = Review.objects.aggregate(good=Sum(Case(When(stars__gte=4, then=1), default=0)), mean=Avg("stars"))
        self.assertEqual(found, {"good": 2, "mean": 4})

    def test_distinct_join(self):
        self.assertEqual(Category.objects.filter(products__tags__name__in=["sale", "gift"]).distinct().count(), 2)


class Views(Filled):
    def test_list(self):
        self.assertEqual(self.client.get("/products/?page=2").json()["count"], self.size)

    def test_search(self):
        self.assertEqual(self.client.get("/products/?q=STORY").json()["count"], self.size - 1)

    def test_detail(self):
        self.assertEqual(self.client.get("/products/S0/").json()["stars"], 4)

    def test_redirect(self):
        Redirect.objects.create(site_id=1, old_path="/products/old/", new_path="/products/S0/")
        self.assertEqual(self.client.get("/products/old/").status_code, 301)

    def test_checkout(self):
        self.client.post("/accounts/login/", {"username": "ann", "password": "secret"})
        for sku in ("S2", "S2", "S3"):
            self.client.post(f"/basket/{sku}/")
        self.assertEqual(self.client.post("/checkout/").json(), {"total": 25})

    def test_password_change(self):
        self.client.force_login(self.user)
        form = {"old_password": "secret", "new_password1": "other", "new_password2": "other"}
        self.client.post("/accounts/password_change/", form)
        self.assertTrue(self.client.login(username="ann", password="other"))

    def test_password_reset(self):
        self.client.post("/accounts/password_reset/", {"email": "ann@example.com"})
        self.assertEqual(len(mail.outbox), 1)

    def test_permissions(self):
        group = Group.objects.create(name="editors")
        group.permissions.set(Permission.objects.filter(content_type__app_label="shop", codename__startswith="change"))
        self.user.groups.add(group)
        self.assertTrue(self.user.has_perm("shop.change_product"))


class Admin(Filled):
    def setUp(self):
        self.client.force_login(User.objects.create_superuser("boss", password="secret"))

    def test_search(self):
        self.assertContains(self.client.get("/admin/shop/product/?q=sale&active__exact=1"), "Title 1")

    def test_order(self):
        self.assertContains(self.client.get(f"/admin/shop/order/{self.order.pk}/change/"), str(self.order.reference))

    def test_add(self):
        form = {"category": self.books.pk, "sku": "N", "name": "New", "price": "1", "stock": 1, "tags": [self.tags[0].pk]}
        self.client.post("/admin/shop/product/add/", form | {"attributes": '{"pages": 1}'})
        self.assertEqual(Product.objects.get(sku="N").tags.count(), 1)

    def test_delete(self):
        self.client.post(f"/admin/shop/customer/{self.customer.pk}/delete/", {"post": "yes"})
        self.assertFalse(Order.objects.exists())


class Commits(TransactionTestCase):
    size = 8

    def setUp(self):
        fill(self, self.size)

    def test_on_commit(self):
        called = []
        with transaction.atomic():
            Order.place(self.customer, {"S2": 1})
            transaction.on_commit(lambda: called.append(Order.objects.count()))
        self.assertEqual(called, [2])

    def test_rollback(self):
        with self.assertRaises(ValueError):
            Order.place(self.customer, {"S2": 1, "S3": 11})
        self.assertEqual(Line.objects.count(), 2)


for _base in (Models, Queries, Views, Admin, Commits):
    for _size in (6, 10, 12, 14):
        _name = f"{_base.__name__}Of{_size}"
        globals()[_name] = type(_name, (_base,), {"size": _size})
