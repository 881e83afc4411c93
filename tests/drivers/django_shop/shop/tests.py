"""Tests for Django's test runner, which creates its own database and resets it for each test."""

from __future__ import annotations

from django.db import IntegrityError, connection, transaction
from django.test import TestCase, TransactionTestCase

from shop.models import Order, Tag


class RolledBack(TestCase):
    @classmethod
    def setUpTestData(cls) -> None:
        Tag.objects.create(name="red")

    def test_one(self) -> None:
        assert str(connection.settings_dict["NAME"]).rpartition("/")[2].startswith("test_")
        Tag.objects.create(name="blue")
        assert Tag.objects.count() == 2

    def test_another(self) -> None:
        assert Tag.objects.count() == 1
        with self.assertRaises(IntegrityError), transaction.atomic():
            Order.objects.create(customer_id=99, total=1, placed="2024-01-01T00:00Z")
        assert self.client.session is not None


class Emptied(TransactionTestCase):
    reset_sequences = True

    def test_one(self) -> None:
        assert Tag.objects.create(name="red").pk == 1

    def test_another(self) -> None:
        assert Tag.objects.create(name="red").pk == 1
