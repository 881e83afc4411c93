"""Wagtail, in an environment of its own: migrated, with pages that are published and found by its search, which is FULLTEXT."""

from __future__ import annotations

import os
import subprocess
import sys
import venv
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.harness import Server

pytestmark = pytest.mark.long
# Beside the tests' own: Wagtail chooses Django's version.  It stays there from one run to the next.
ENVIRONMENT = Path(sys.prefix) / "wagtail"
PACKAGES = ("wagtail>=6,<9", "mysqlclient")
SETTINGS = """
DATABASES = {{"default": {{
    "ENGINE": "django.db.backends.mysql", "HOST": "{host}", "PORT": {port}, "USER": "root", "PASSWORD": "{password}", "NAME": "cms",
    "OPTIONS": {{"charset": "utf8mb4"}},
}}}}
WAGTAILADMIN_BASE_URL = "http://127.0.0.1"
ALLOWED_HOSTS = ["*"]
"""
STORY = """
from django.contrib.auth import get_user_model
from django.test import Client
from wagtail.models import Page, Site
from home.models import HomePage

home = HomePage.objects.get()
editor = get_user_model().objects.create_superuser("ann", "ann@example.org", "Cms-pass-1")
for title in ("Oil lamps of the harbour", "Candles and lamps", "Électricité: 电灯", "Harbour masters"):
    page = home.add_child(instance=HomePage(title=title, live=False))
    page.save_revision(user=editor).publish()

def found(words, **options):
    return sorted(page.title for page in Page.objects.live().search(words, **options))

assert found("lamps") == ["Candles and lamps", "Oil lamps of the harbour"], found("lamps")
assert found("harbour lamps", operator="and") == ["Oil lamps of the harbour"], found("harbour lamps", operator="and")
assert found("harbour candles", operator="or") == ["Candles and lamps", "Harbour masters", "Oil lamps of the harbour"]
assert found("electricite") == ["Électricité: 电灯"], found("electricite")
assert sorted(page.title for page in Page.objects.autocomplete("cand")) == ["Candles and lamps"]

page = Page.objects.get(title="Harbour masters").specific
page.title = "Lighthouses"
page.save_revision(user=editor).publish()
assert found("masters") == [] and found("lighthouses") == ["Lighthouses"]
page.unpublish()
assert found("lighthouses") == []
Page.objects.get(title="Candles and lamps").delete()
assert found("lamps") == ["Oil lamps of the harbour"]

client = Client()
assert "Oil lamps" in client.get("/search/?query=lamps").content.decode()
client.force_login(editor)
for path in ("/admin/", f"/admin/pages/{home.id}/", "/admin/pages/search/?q=lamps", "/admin/reports/site-history/", "/admin/users/"):
    answer = client.get(path, follow=True)
    assert answer.status_code == 200, (path, answer.status_code)
assert "Oil lamps" in client.get("/admin/pages/search/?q=lamps", follow=True).content.decode()
print("the story is told")
"""


@pytest.fixture(scope="session")
def wagtail() -> Path:
    """The Python that has it."""
    python = ENVIRONMENT / "bin" / "python"
    if not (ENVIRONMENT / "bin" / "wagtail").exists():
        venv.create(ENVIRONMENT, with_pip=True, clear=True)
        made = subprocess.run([python, "-m", "pip", "install", "-q", *PACKAGES], capture_output=True, text=True, check=False)
        if made.returncode:
            pytest.skip(f"Wagtail cannot be installed: {made.stderr[-300:]}")
    return python


@pytest.fixture
def cms(server: Server, wagtail: Path, tmp_path: Path) -> Iterator[Path]:
    """A new project, as its guide makes one, with this server for its database."""
    run(wagtail, "-m", "wagtail.bin.wagtail", "start", "cms", str(tmp_path))
    settings = SETTINGS.format(host=server.host, port=server.port, password=server.password)
    (tmp_path / "cms" / "settings" / "local.py").write_text(settings)
    with server.database("cms"):
        run(wagtail, "manage.py", "migrate", "-v0", at=tmp_path)
        yield tmp_path


def run(python: Path, *arguments: str, at: Path | None = None, text: str = "") -> str:
    environment = {name: value for name, value in os.environ.items() if name not in ("PYTHONPATH", "DJANGO_SETTINGS_MODULE")}
    done = subprocess.run(
        [python, *arguments], cwd=at, input=text, capture_output=True, text=True, timeout=900, check=False, env=environment
    )
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-4000:]
    return done.stdout


def test_a_site(cms: Path, wagtail: Path) -> None:
    (cms / "story.py").write_text(STORY)
    assert "the story is told" in run(wagtail, "manage.py", "shell", "-c", "exec(open('story.py').read(), globals())", at=cms)
    run(wagtail, "manage.py", "update_index", "-v0", at=cms)
