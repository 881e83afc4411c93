"""MediaWiki, installed by its own installer; pages are written, and found by its search, which is MySQL's FULLTEXT."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.apps.browser import Browser, Page
from tests.apps.php import Site, needs, site
from tests.harness import Server

pytestmark = pytest.mark.long
MEDIAWIKI = Path("/usr/share/mediawiki")
PASSWORD = "Wiki-pass-word-1"
# The program stays where it is installed; each entry says where this wiki's settings are.
ENTRY = "<?php define('MW_CONFIG_FILE', __DIR__ . '/LocalSettings.php'); require '/usr/share/mediawiki/{}';"
# It is where it is asked, and shows what it would hide.
SETTINGS = """
$wgServer = 'http://' . ($_SERVER['HTTP_HOST'] ?? '127.0.0.1');
$wgCacheDirectory = '{directory}';
$wgShowExceptionDetails = true;
$wgShowDBErrorBacktrace = true;
$wgEnableEmail = false;
"""


@pytest.fixture
def wiki(server: Server, tmp_path: Path) -> Iterator[Site]:
    needs("mediawiki", f"{MEDIAWIKI}/index.php")
    with server.database("wiki"):
        options = {
            "dbtype": "mysql", "dbserver": f"{server.host}:{server.port}", "dbname": "wiki", "dbuser": "root",
            "dbpass": server.password, "pass": PASSWORD, "server": "http://127.0.0.1", "scriptpath": "", "confpath": str(tmp_path),
        }  # fmt: skip
        words = [word for name, value in options.items() for word in (f"--{name}", value)]
        install = ["php", f"{MEDIAWIKI}/maintenance/install.php", *words, "Lamps", "admin"]
        done = subprocess.run(install, capture_output=True, text=True, cwd=tmp_path, timeout=600, check=False)
        assert "successfully installed" in done.stdout, done.stdout + done.stderr
        files = {f"{name}.php": ENTRY.format(f"{name}.php") for name in ("index", "api", "load")}
        files["LocalSettings.php"] = (tmp_path / "LocalSettings.php").read_text() + SETTINGS
        source = tmp_path / "www"
        source.mkdir()
        with site(source, files) as found:
            yield found
            assert "PHP Fatal" not in found.said()


def write(browser: Browser, title: str, text: str) -> Page:
    page = browser.get("/index.php", title=title, action="edit")
    return browser.submit(page, page.form("wpTextbox1"), {"wpTextbox1": text}, "wpSave")


def found(browser: Browser, words: str) -> str:
    page = browser.get("/index.php", title="Special:Search", search=words, fulltext="1")
    assert page.status == 200, page.text
    return page.text


def test_a_wiki(wiki: Site) -> None:
    editor = Browser(wiki.url)
    login = editor.get("/index.php", title="Special:UserLogin")
    home = editor.submit(login, login.form("wpName"), {"wpName": "admin", "wpPassword": PASSWORD}, "wploginattempt")
    assert "Log out" in home.text

    assert "It glows in the evening" in write(editor, "Oil lamp", "It glows in the evening. Its wick burns kerosene.").text
    write(editor, "Candle", "A candle burns wax, in the '''evening''' too. [[Oil lamp]]s last longer.")
    write(editor, "电灯", "电灯在晚上发光。 Électricité!")

    visitor = Browser(wiki.url)
    assert "Oil lamp" in found(visitor, "kerosene") and "Candle" not in found(visitor, "kerosene")
    both = found(visitor, "evening burns")
    assert "Oil lamp" in both and "Candle" in both
    assert "Oil lamp" in found(visitor, '"wick burns"') and "There were no results" in found(visitor, '"burns wick"')
    assert "Oil lamp" in found(visitor, "keros*")
    assert "电灯" in found(visitor, "électricité")
    assert "There were no results" in found(visitor, "diesel")

    write(editor, "Oil lamp", "Its wick burns petroleum.")
    assert "There were no results" in found(visitor, "kerosene")
    assert "Its wick burns" in visitor.get("/index.php", title="Oil lamp").text
    history = visitor.get("/index.php", title="Oil lamp", action="history")
    assert history.text.count("Admin") >= 2
    before = next(target for target, text in history.links if text.strip() == "prev" and "diff=" in target)
    assert "kerosene" in visitor.get(before).text
    for special in ("RecentChanges", "AllPages", "WhatLinksHere/Oil lamp", "Statistics", "ListUsers", "Export", "Version"):
        page = visitor.get("/index.php", title=f"Special:{special}")
        assert page.status == 200 and "Database error" not in page.text, special
