"""WordPress, installed and used as an account with the usual grants."""

from __future__ import annotations

import contextlib
import html
import re
import struct
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.apps.browser import Browser, Page
from tests.apps.php import Site, needs, site
from tests.harness import Server

pytestmark = pytest.mark.long
WORDPRESS = Path("/usr/share/wordpress")
PASSWORD = "Blog-pass-1"
# It asks nobody for updates, and runs no jobs behind a visitor's back.
SETTINGS = """<?php
define('DB_NAME', 'blog'); define('DB_USER', 'blogger'); define('DB_PASSWORD', '%s'); define('DB_HOST', '%s:%d');
define('DB_CHARSET', 'utf8mb4');
foreach (['AUTH', 'SECURE_AUTH', 'LOGGED_IN', 'NONCE'] as $key) {
    define($key . '_KEY', $key . ' key of a test');
    define($key . '_SALT', $key . ' salt of a test');
}
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('AUTOMATIC_UPDATER_DISABLED', true);
define('DISABLE_WP_CRON', true);
define('WP_DEBUG', true);
define('WP_DEBUG_DISPLAY', false);
define('WP_DEBUG_LOG', '{directory}/debug.log');
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
"""


@pytest.fixture
def blog(server: Server) -> Iterator[Blog]:
    """WordPress just installed, with somebody logged in who may do everything there."""
    needs("wordpress", f"{WORDPRESS}/wp-settings.php")
    settings = {"wp-config.php": SETTINGS % (PASSWORD, server.host, server.port)}
    with server.database("blog"), _account(server), site(WORDPRESS, settings) as found:
        browser = Browser(found.url)
        form = browser.get("/wp-admin/install.php?step=1")
        admin = {"user_name": "admin", "admin_password": PASSWORD, "admin_password2": PASSWORD, "pw_weak": "on"}
        told = browser.submit(form, form.form("weblog_title"), {"weblog_title": "Lamps", "admin_email": "a@example.org"} | admin)
        assert "WordPress has been installed." in told.text
        login = browser.get("/wp-login.php")
        assert "Dashboard" in browser.submit(login, login.form("log"), {"log": "admin", "pwd": PASSWORD}).text
        yield Blog(found, browser)
        assert "WordPress database error" not in (found.directory / "debug.log").read_text()


@contextlib.contextmanager
def _account(server: Server) -> Iterator[None]:
    server.query("DROP USER IF EXISTS blogger")
    server.query(f"CREATE USER blogger IDENTIFIED BY '{PASSWORD}'")
    server.query("GRANT ALL PRIVILEGES ON blog.* TO blogger")
    yield
    server.query("DROP USER blogger")


class Blog:
    """The editor's side is WordPress' own REST interface, which its pages use too."""

    def __init__(self, site: Site, browser: Browser) -> None:
        self.site = site
        self.browser = browser
        found = re.search(r'createNonceMiddleware\( "(\w+)"', browser.get("/wp-admin/post-new.php").html)
        assert found
        self._nonce = found[1]

    def make(self, what: str, fields: dict[str, str], files: dict[str, tuple[str, bytes]] | None = None) -> Any:
        made = self.browser.post(f"/index.php?rest_route=/wp/v2/{what}&_wpnonce={self._nonce}", list(fields.items()), files)
        assert made.status in (200, 201), made.html
        return made.json()

    def link(self, page: str, pattern: str) -> Page:
        """Follow the first link on an administration page that looks so."""
        found = re.search(pattern, self.browser.get(f"/wp-admin/{page}").html)
        assert found, f"{page} has no link like {pattern}"
        return self.browser.get(f"/wp-admin/{html.unescape(found[0])}")


def test_writing(blog: Blog) -> None:
    post = blog.make("posts", {"title": "A lamp \N{ELECTRIC LIGHT BULB}", "content": "It shines.", "status": "publish"})
    blog.make(f"posts/{post['id']}", {"content": "It glows."})
    assert "It shines." not in blog.browser.get(f"/?p={post['id']}").text

    visitor = Browser(blog.site.url)
    page = visitor.get(f"/?p={post['id']}")
    assert "A lamp \N{ELECTRIC LIGHT BULB}" in page.text and "It glows." in page.text
    comment = {"comment": 'I have "one" too, it\'s old', "author": "Bob", "email": "bob@example.org"}
    assert "awaiting moderation" in visitor.submit(page, page.form("comment"), comment).text
    blog.link("edit-comments.php", r"comment\.php\?c=\d+&#0?38;action=approvecomment[^'\"]*")
    assert "it’s old" in Browser(blog.site.url).get(f"/?p={post['id']}").text
    assert "A lamp" in visitor.get("/?s=glows").text
    assert "A lamp" not in visitor.get("/?s=shines").text


def test_administration(blog: Blog) -> None:
    """Every page of the administration, with something to show on it."""
    category = blog.make("categories", {"name": "News"})["id"]
    picture = blog.make("media", {"title": "dot"}, {"file": ("dot.png", _png())})["id"]
    post = blog.make(
        "posts",
        {"title": "Dots", "content": "x", "status": "publish", "categories[]": str(category), "featured_media": str(picture)},
    )["id"]
    pages = [
        "index.php", "edit.php", f"edit.php?s=dots&m=0&cat={category}", "edit.php?orderby=comment_count&order=desc", "upload.php",
        "upload.php?mode=list&s=dot", "edit-tags.php?taxonomy=category", "edit.php?post_type=page", "edit-comments.php",
        "themes.php", "site-editor.php", "customize.php", "plugins.php", "users.php?s=admin&role=administrator", "profile.php",
        "tools.php", "export.php", "site-health.php?tab=debug", "options-general.php", "options.php", f"post.php?post={post}&action=edit",
    ]  # fmt: skip
    for name in pages:
        page = blog.browser.get(f"/wp-admin/{name}")
        assert page.status == 200 and "Lamps" in page.text, name

    for name, fields in {
        "options-general.php": {"blogname": "Lamps and dots", "timezone_string": "Europe/Berlin"},
        "options-permalink.php": {"permalink_structure": "/%postname%/"},
    }.items():
        page = blog.browser.get(f"/wp-admin/{name}")
        assert "settings-updated=true" in blog.browser.submit(page, page.form(*fields), fields).url
    page = blog.browser.get("/wp-admin/user-new.php")
    eve = {
        "user_login": "eve",
        "email": "eve@example.org",
        "pass1": PASSWORD,
        "pass2": PASSWORD,
        "pw_weak": "on",
        "role": "author",
    }
    assert "New user created." in blog.browser.submit(page, page.form("createuser"), eve, "createuser").text
    assert "moved to the Trash" in blog.link("edit.php", rf"post\.php\?post={post}&amp;action=trash[^'\"]*").text
    trash = "edit.php?post_status=trash&post_type=post"
    assert "restored from the Trash" in blog.link(trash, rf"post\.php\?post={post}&amp;action=untrash[^'\"]*").text
    assert "<title><![CDATA[Dots]]></title>" in blog.browser.get("/wp-admin/export.php?download=true&content=all").html
    assert "Akismet" in blog.link("plugins.php", r"plugins\.php\?action=activate[^'\"]*").text


def _png() -> bytes:
    """A picture of 64 by 64 dots in one colour."""

    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    rows = (b"\0" + b"\xff\x80\x00" * 64) * 64
    head = struct.pack(">IIBBBBB", 64, 64, 8, 2, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head) + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b"")
