"""The shop's pages in the admin."""

from django.contrib import admin

from bench.django_tests.shop.models import Category, Customer, Line, Order, Product, Review, Tag


@admin.register(Product)
class ProductAdmin(admin.ModelAdmin):
    list_display = ["sku", "name", "category", "price", "stock"]
    list_filter = ["active", "category"]
    search_fields = ["name", "sku", "tags__name"]


class LineInline(admin.TabularInline):
    model = Line
    extra = 0


@admin.register(Order)
class OrderAdmin(admin.ModelAdmin):
    list_display = ["reference", "customer", "status"]
    inlines = [LineInline]


admin.site.register([Category, Customer, Review, Tag])
