"""Adminer's pages: accounts, tables, rows, dumps."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.apps.browser import Browser, Page
from tests.apps.php import Site, needs, site
from tests.harness import Server

ADMINER = Path("/usr/share/adminer")


@pytest.fixture(scope="module")
def adminer() -> Iterator[Site]:
    needs("adminer", f"{ADMINER}/adminer.php")
    with site(ADMINER, {"index.php": '<?php include "adminer.php";'}) as found:
        yield found
        assert "PHP Fatal" not in found.said()


class Adminer:
    """A logged-in Adminer session."""

    def __init__(self, site: Site, server: Server, user: str, password: str) -> None:
        self.browser = Browser(site.url)
        login = self.browser.get("/")
        fields = {"auth[server]": f"{server.host}:{server.port}", "auth[username]": user, "auth[password]": password}
        self.home = self.browser.submit(login, login.form("auth[server]"), fields)

    def page(self, where: str) -> Page:
        return self.browser.get(f"{self.home.url}&{where}")

    def send(self, where: str, names: tuple[str, ...], changes: dict[str, str | None], button: str = "") -> Page:
        """Fill in the form at `where` that has the fields `names`, and press a button."""
        page = self.page(where)
        return self.browser.submit(page, page.form(*names), changes, button)


ACCOUNT = ("user", "pass")


def test_accounts(adminer: Site, shop: Server) -> None:
    root = Adminer(adminer, shop, shop.user, shop.password)
    account = {"user": "ann", "host": "%", "pass": "Secret-1", "objects[0]": "`shop`.*"}
    made = root.send("user=", ACCOUNT, account | {"grants[0][SELECT]": "1", "grants[0][INSERT]": "1"})
    assert "User has been created." in made.text
    assert "ann %" in root.page("privileges=").text

    changed = root.send("user=ann&host=%25", ACCOUNT, {"grants[0][UPDATE]": "1", "grants[0][INSERT]": None})
    assert "User has been altered." in changed.text
    [*_, (grant,)] = shop.query("SHOW GRANTS FOR ann")
    assert grant == "GRANT SELECT, UPDATE ON `shop`.* TO `ann`@`%`"

    ann = Adminer(adminer, shop, "ann", "Secret-1")
    assert "Logged as: ann@" in ann.home.text
    assert "49.90" in ann.page("db=shop&select=products").text
    refused = ann.send("db=shop&sql=", ("query",), {"query": "DELETE FROM products"})
    assert "DELETE command denied to user 'ann'" in refused.text

    renamed = root.send("user=ann&host=%25", ACCOUNT, {"user": "anna", "pass": "Secret-2"})
    assert "User has been altered." in renamed.text
    assert "Logged as: anna@" in Adminer(adminer, shop, "anna", "Secret-2").home.text
    assert "Access denied for user 'ann'" in Adminer(adminer, shop, "ann", "Secret-1").home.text

    assert "User has been dropped." in root.send("user=anna&host=%25", ACCOUNT, {}, "drop").text
    assert "anna" not in root.page("privileges=").text


def test_decrypt(adminer: Site, faunadb_server: Server) -> None:
    """A privilege that MariaDB does not have is offered, and outlives a change of others."""
    with faunadb_server.database("shop"):
        faunadb_server.query("CREATE OR REPLACE USER ann IDENTIFIED BY 'Secret-1'")
        faunadb_server.query("GRANT SELECT, DECRYPT ON shop.* TO ann")
        root = Adminer(adminer, faunadb_server, faunadb_server.user, faunadb_server.password)
        form = root.page("user=ann&host=%25").form(*ACCOUNT)
        assert {"grants[0][SELECT]", "grants[0][DECRYPT]"} <= form.names()
        assert "User has been altered." in root.send("user=ann&host=%25", ACCOUNT, {"grants[0][INSERT]": "1"}).text
        assert faunadb_server.query("SHOW GRANTS FOR ann")[1:] == (
            ("GRANT SELECT, INSERT ON `shop`.* TO `ann`@`%`",),
            ("/*!999999 GRANT DECRYPT ON `shop`.* TO `ann`@`%` */",),
        )
        faunadb_server.query("DROP USER ann")


def test_tables(adminer: Site, shop: Server) -> None:
    """A table is made, changed, filled, searched, dumped and loaded."""
    root = Adminer(adminer, shop, shop.user, shop.password)
    column = {"fields[1][field]": "id", "fields[1][type]": "int", "fields[1][orig]": "", "auto_increment_col": "1"}
    text = {"fields[2][field]": "title", "fields[2][type]": "varchar", "fields[2][length]": "40", "fields[2][orig]": ""}
    made = root.send(
        "db=shop&create=", ("name", "Engine"), {"name": "notes", "Engine": "InnoDB", "Collation": ""} | column | text
    )
    assert "Table has been created." in made.text
    more = {"fields[3][field]": "stars", "fields[3][type]": "decimal", "fields[3][length]": "3,1", "fields[3][orig]": ""}
    assert "Table has been altered." in root.send("db=shop&create=notes", ("name", "Engine"), more | {"Comment": "said"}).text
    index = {
        "indexes[2][type]": "UNIQUE",
        "indexes[2][columns][1]": "title",
        "indexes[2][lengths][1]": "",
        "indexes[2][name]": "said",
    }
    assert "Indexes have been altered." in root.send("db=shop&indexes=notes", ("indexes[1][type]",), index).text

    row = {"fields[title]": "it's \N{GRINNING FACE}", "fields[stars]": "4.5"}
    assert "Item 1 has been inserted." in root.send("db=shop&edit=notes", ("fields[title]",), row).text
    assert "Duplicate entry" in root.send("db=shop&edit=notes", ("fields[title]",), row).text
    found = root.page("db=shop&select=notes&where[0][col]=&where[0][op]=LIKE+%25%25&where[0][val]=IT%27S")
    assert "it's \N{GRINNING FACE}" in found.text
    changed = root.send("db=shop&edit=notes&where[id]=1", ("fields[title]",), {"fields[stars]": "5"})
    assert "Item has been updated." in changed.text

    wanted = {"output": "text", "format": "sql", "db_style": "", "table_style": "DROP+CREATE", "data_style": "INSERT"}
    dump = root.send("db=shop&dump=", ("output", "format"), wanted | {"tables[]": "notes", "data[]": "notes"})
    assert "CREATE TABLE `notes`" in dump.html
    assert "Table has been dropped." in root.send("db=shop&create=notes", ("name", "Engine"), {}, "drop").text
    assert "executed OK" in root.send("db=shop&sql=", ("query",), {"query": dump.html}).text
    assert shop.query("SELECT title, stars + 0e0 FROM shop.notes") == (("it's \N{GRINNING FACE}", 5.0),)
