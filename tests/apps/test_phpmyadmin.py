"""phpMyAdmin's pages: accounts, privileges and table operations."""

from __future__ import annotations

import html
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.apps.browser import Browser, Page
from tests.apps.php import Site, needs, site
from tests.harness import Server

PHPMYADMIN = Path("/usr/share/phpmyadmin")
PATHS = PHPMYADMIN / "libraries/vendor_config.php"  # where Debian says that settings and temporary files are
SETTINGS = """<?php
$cfg['blowfish_secret'] = '0123456789abcdef0123456789abcdef';
$cfg['Servers'][1]['auth_type'] = 'cookie';
$cfg['AllowArbitraryServer'] = true;
$cfg['VersionCheck'] = false;
$cfg['SendErrorReports'] = 'never';
"""


@pytest.fixture(scope="module")
def phpmyadmin() -> Iterator[Site]:
    needs("phpmyadmin", str(PATHS))
    paths = PATHS.read_text().replace("'/etc/phpmyadmin/config.inc.php'", "ROOT_PATH . 'config.inc.php'")
    paths = paths.replace("/var/lib/phpmyadmin/tmp/", "{directory}/")
    with site(PHPMYADMIN, {"config.inc.php": SETTINGS, "libraries/vendor_config.php": paths}) as found:
        yield found
        assert "PHP Fatal" not in found.said()


class PhpMyAdmin:
    """A logged-in phpMyAdmin session."""

    def __init__(self, site: Site, server: Server, user: str, password: str) -> None:
        self.browser = Browser(site.url)
        login = self.browser.get("index.php")
        fields = {"pma_servername": f"{server.host} {server.port}", "pma_username": user, "pma_password": password}
        self.home = self.browser.submit(login, login.form("pma_username"), fields)

    def page(self, route: str, **parameters: str) -> Page:
        return self.browser.get(f"index.php?route={route}", **parameters)

    def send(self, page: Page, form: str, changes: dict[str, str | None], button: str = "") -> str:
        """Send a form as the page's scripts do; what is answered, as text."""
        answer = self.browser.submit(page, page.form(form), changes | {"ajax_request": "1"}, button).json()
        told = html.unescape(re.sub(r"<[^>]+>", " ", f"{answer.get('message', '')} {answer.get('error', '')}"))
        return re.sub(r"\s+", " ", told)


def test_accounts(phpmyadmin: Site, shop: Server) -> None:
    root = PhpMyAdmin(phpmyadmin, shop, shop.user, shop.password)
    form = root.page("/server/privileges", adduser="1")
    account: dict[str, str | None] = {"username": "ann", "pma_pw": "Secret-1", "pma_pw2": "Secret-1", "Process_priv": "Y"}
    assert "You have added a new user." in root.send(form, "usersForm", account)
    assert "ann % Yes PROCESS No" in root.page("/server/privileges").text

    ann = {"username": "ann", "hostname": "%"}
    updated = "You have updated the privileges for 'ann'@'%'."
    form = root.page("/server/privileges", **ann)
    assert updated in root.send(form, "usersForm", {"Process_priv": None, "max_updates": "100"})
    form = root.page("/server/privileges", **ann, dbname="shop")
    assert updated in root.send(form, "usersForm", {"Select_priv": "Y", "Create_view_priv": "Y"})
    form = root.page("/server/privileges", **ann, dbname="shop", tablename="products")
    assert updated in root.send(form, "usersForm", {"Update_priv[]": "price", "Delete_priv": "Y"})
    assert [grant.split(" TO ")[0] for (grant,) in shop.query("SHOW GRANTS FOR ann")] == [
        "GRANT USAGE ON *.*",
        "GRANT SELECT, CREATE VIEW ON `shop`.*",
        "GRANT UPDATE (`price`), DELETE ON `shop`.`products`",
    ]

    form = root.page("/server/privileges", **ann)
    assert "was changed successfully" in root.send(form, "chgPassword", {"pma_pw": "Secret-2", "pma_pw2": "Secret-2"})
    assert "User: ann@" in PhpMyAdmin(phpmyadmin, shop, "ann", "Secret-2").home.text
    root.send(root.page("/server/privileges", **ann), "copyUserForm", {"username": "bob", "mode": "1"})  # 1: and drop ann
    bob = PhpMyAdmin(phpmyadmin, shop, "bob", "Secret-2")
    assert "Access denied" in PhpMyAdmin(phpmyadmin, shop, "ann", "Secret-2").home.text
    assert "No Privileges" in bob.page("/server/privileges").text
    assert "lamp" in bob.page("/sql", db="shop", table="products").text

    form = root.page("/server/privileges")
    assert "have been deleted successfully" in root.send(
        form, "usersForm", {"selected_usr[]": "bob&amp;#27;%", "delete": "Go", "mode": "2"}
    )
    assert " bob " not in root.page("/server/privileges").text


SHOP = {"db": "shop"}
PRODUCTS = SHOP | {"table": "products"}
PAGES: list[tuple[str, dict[str, str]]] = [
    *[(f"/server/{page}", {}) for page in (
        "databases", "status", "status/processes", "status/queries", "status/variables", "status/monitor", "variables", "collations",
        "engines", "plugins", "binlog", "replication", "export", "import", "sql",
    )],
    *[(f"/database/{page}", SHOP) for page in (
        "structure", "sql", "search", "multi-table-query", "export", "import", "operations", "routines", "events", "triggers", "designer",
        "data-dictionary",
    )],
    *[(f"/table/{page}", PRODUCTS) for page in (
        "structure", "sql", "search", "zoom-search", "find-replace", "change", "export", "import", "operations", "triggers", "relation",
    )],
    ("/sql", PRODUCTS),
    ("/sql", {"db": "information_schema", "table": "TABLES"}),
]  # fmt: skip


def test_pages(phpmyadmin: Site, shop: Server) -> None:
    """Everything that its menus lead to."""
    root = PhpMyAdmin(phpmyadmin, shop, shop.user, shop.password)
    for route, parameters in PAGES:
        page = root.page(route, **parameters)
        assert page.status == 200
        assert not re.findall(r"Internal error.{200}|MySQL said.{200}", page.text), route


def test_root_is_taken_for_root(phpmyadmin: Site, shop: Server) -> None:
    """Databases can be dropped, accounts are there to edit, and the status page has its figures."""
    root = PhpMyAdmin(phpmyadmin, shop, shop.user, shop.password)
    with shop.database("unwanted"):
        page = root.page("/server/databases")
        assert "Drop" in page.text
        told = root.browser.post(
            "index.php?route=/server/databases/destroy",
            [("selected_dbs[]", "unwanted"), ("drop_selected_dbs", "1"), ("token", _token(page)), ("ajax_request", "1")],
        )
        assert "1 database has been dropped successfully." in told.html
        assert shop.query("SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name = 'unwanted'") == ((0,),)
    assert "User accounts" in root.home.text
    assert re.search(r"Received \S+ \S+ .*Sent \S+ \S+ .*Total", root.page("/server/status").text)
    assert re.search(r"select \d", root.page("/server/status/queries").text)


def _token(page: Page) -> str:
    return next(value for form in page.forms for name, value in form.fields if name == "token")


def test_tables(phpmyadmin: Site, shop: Server) -> None:
    """A new row, a dump of the database, loaded into another."""
    root = PhpMyAdmin(phpmyadmin, shop, shop.user, shop.password)
    page = root.page("/table/change", **PRODUCTS)
    form = page.form("insertForm")
    names = {
        value: name.replace("fields_name", "fields")
        for name, value in form.fields
        if name.startswith("fields_name[multi_edit][0]")
    }
    row: dict[str, str | None] = {names["name"]: "it's a desk", names["price"]: "77.5", "submit_type": "insert"}
    row[names["price"].replace("fields", "fields_null")] = None  # the page unticks NULL as one types
    assert "1 row inserted" in root.browser.submit(page, form, row).text
    assert "77.50" in root.page("/sql", **PRODUCTS).text

    page = root.page("/database/export", **SHOP)
    dump = root.browser.submit(page, page.form("dump"), {"what": "sql", "quick_or_custom": "quick", "output_format": "astext"})
    text = max(re.findall(r"<textarea[^>]*>(.*?)</textarea>", dump.html, re.DOTALL), key=len)
    with shop.database("shop_2"):
        page = root.page("/database/import", db="shop_2")
        loaded = root.browser.submit(page, page.form("import"), files={"import_file": ("shop.sql", html.unescape(text).encode())})
        assert "Import has been successfully finished" in loaded.text
        assert shop.query("SELECT name, price + 0e0 FROM shop_2.products ORDER BY id") == (
            ("lamp", 49.9),
            ("café", None),
            ("it's a desk", 77.5),
        )
