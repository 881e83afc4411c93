"""The shop's Django settings, for the given database and the backend in DJANGO_ENGINE."""

from __future__ import annotations

import os

import django
from django.conf import settings


def configure(host: str, port: str, user: str, password: str, name: str) -> None:
    settings.configure(
        DATABASES={
            "default": {
                "ENGINE": os.environ.get("DJANGO_ENGINE", "django.db.backends.mysql"), "HOST": host, "PORT": port, "USER": user, "PASSWORD": password, "NAME": name,
                "OPTIONS": {"charset": "utf8mb4"},
            }
        },
        INSTALLED_APPS=[
            "django.contrib.admin", "django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions",
            "django.contrib.messages", "shop",
        ],
        DEFAULT_AUTO_FIELD="django.db.models.BigAutoField", USE_TZ=True, TIME_ZONE="UTC", SECRET_KEY="for this test only",
        SILENCED_SYSTEM_CHECKS=["admin.E403", "admin.E408", "admin.E409", "admin.E410", "models.W036"],
    )  # fmt: skip
    django.setup()
