"""The project's settings. BENCH_ENGINE selects the database, and BENCH_DIRECTORY holds its files."""

import os
from pathlib import Path

_DIRECTORY = Path(os.environ["BENCH_DIRECTORY"])
_ENGINES = {
    "faunadb": {"ENGINE": "fauna.dialects.django"},
    "sqlite": {
        "ENGINE": "django.db.backends.sqlite3",
        "OPTIONS": {"init_command": "PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL"},
    },
}
DATABASES = {
    "default": {**_ENGINES[os.environ["BENCH_ENGINE"]], "NAME": _DIRECTORY / "shop", "TEST": {"NAME": _DIRECTORY / "test"}}
}
SECRET_KEY = "only for this benchmark"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]  # the default would hide the database's time
INSTALLED_APPS = [
    *(f"django.contrib.{name}" for name in ("admin", "auth", "contenttypes", "sessions", "messages", "sites", "redirects")),
    "bench.django_tests.shop",
]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
    "django.contrib.redirects.middleware.RedirectFallbackMiddleware",
]
_PROCESSORS = [
    "django.template.context_processors.request",
    "django.contrib.auth.context_processors.auth",
    "django.contrib.messages.context_processors.messages",
]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "APP_DIRS": True,
        "OPTIONS": {"context_processors": _PROCESSORS},
    }
]
ROOT_URLCONF = "bench.django_tests.shop.views"
STATIC_URL = "/static/"
SITE_ID = 1
