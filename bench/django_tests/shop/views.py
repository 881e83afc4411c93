"""The shop's views and their URLs."""

from django.contrib import admin
from django.contrib.auth.decorators import login_required
from django.core.paginator import Paginator
from django.db.models import Avg, Q
from django.http import JsonResponse
from django.shortcuts import get_object_or_404
from django.urls import include, path

from bench.django_tests.shop.models import Order, Product


def products(request):
    found = Product.objects.filter(active=True).select_related("category").prefetch_related("tags")
    if word := request.GET.get("q"):
        found = found.filter(Q(name__icontains=word) | Q(description__icontains=word))
    page = Paginator(found, 5).get_page(request.GET.get("page"))
    rows = [[each.sku, each.category.name, [tag.name for tag in each.tags.all()]] for each in page]
    return JsonResponse({"count": page.paginator.count, "products": rows})


def product(request, sku):
    found = get_object_or_404(Product.objects.annotate(stars=Avg("reviews__stars")), sku=sku)
    return JsonResponse({"name": found.name, "stars": found.stars})


def add_to_basket(request, sku):
    basket = request.session.get("basket", {})
    request.session["basket"] = basket | {sku: basket.get(sku, 0) + 1}
    return JsonResponse(request.session["basket"])


@login_required
def checkout(request):
    try:
        order = Order.place(request.user.customer, request.session.pop("basket", {}))
    except ValueError:
        return JsonResponse({}, status=409)
    return JsonResponse({"total": float(order.total())})


urlpatterns = [
    path("admin/", admin.site.urls),
    path("accounts/", include("django.contrib.auth.urls")),
    path("products/", products),
    path("products/<sku>/", product),
    path("basket/<sku>/", add_to_basket),
    path("checkout/", checkout),
]
