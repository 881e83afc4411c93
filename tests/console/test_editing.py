"""Writes through the grid change the cell that the user edited, and nothing else."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

import pytest

from tests.console.browser import Tab, expect
from tests.harness import faunadb
from tests.harness.local_cluster import until
from tests.harness.server import Server

pytestmark = pytest.mark.long
Sql = Callable[..., Any]

# Each column has a value that a careless client would change.
COLUMNS = {
    "big BIGINT": "9007199254740993",
    "huge BIGINT UNSIGNED": "18446744073709551615",
    "money DECIMAL(40,20)": "12345678901234567890.00000000000000000001",
    "f FLOAT": "1.2345678",
    "d DOUBLE": "0.30000000000000004",
    "moment DATETIME(6)": "'2026-03-29 02:30:00.000001'",
    "stamp TIMESTAMP(6) NULL": "'2026-10-25 01:30:00.999999'",
    "span TIME(3)": "'-838:59:58.999'",
    "y YEAR": "0",
    "doc JSON": r"""'{"n": 9007199254740993,  "s": "a\\"b"}'""",
    "raw VARBINARY(9)": "X'00ff275c00'",
    "bits BIT(64)": "18446744073709551614",
    "e ENUM('2','1','it''s')": "'1'",
    "s SET('a','b')": "'a,b'",
    "lat VARCHAR(9) CHARACTER SET latin1": "'é '",
    "empty VARCHAR(9)": "''",
    "nothing VARCHAR(9)": "NULL",
    "body MEDIUMTEXT": r"CONCAT(REPEAT('é😀\r\n', 2000), 'end')",
    "place POINT": "POINT(1.5, 2)",
}
NAMES = [each.split()[0] for each in COLUMNS]
EXACT = ", ".join("CAST(f AS DOUBLE)" if name == "f" else f"CONCAT({name})" for name in NAMES)


def fill(sql: Sql, key: str) -> None:
    sql(f"CREATE TABLE t (note VARCHAR(20), {', '.join(COLUMNS)}, twice BIGINT AS (LENGTH(note) * 2){key})")
    row = ", ".join(COLUMNS.values())
    sql(f"INSERT INTO t (note, {', '.join(NAMES)}) VALUES ('x', {row}), ('x', {row.replace('740993,', '740992,', 1)})")


@pytest.mark.parametrize(
    "key", ["", ", PRIMARY KEY (big, huge, money, f, d, moment, span, y, raw, bits, e, lat)"], ids=["no key", "key"]
)
def test_an_edit_leaves_every_other_cell_and_row_exact(tab: Tab, db: str, sql: Sql, key: str) -> None:
    fill(sql, key)
    before = sql(f"SELECT {EXACT} FROM t ORDER BY big")
    tab.open("data", db=db, table="t", sort="big")
    for column, text in {
        1: "9007199254740993",
        3: COLUMNS["money DECIMAL(40,20)"],
        4: "1.2345678",
        7: "2026-10-25 01:30:00.999999",
    }.items():
        expect(tab.cell(1, column)).to_have_text(text)
    tab.edit(1, 0, "it's \\ new")
    tab.commit()
    assert sql(f"SELECT {EXACT} FROM t ORDER BY big") == before
    assert sql("SELECT note, twice FROM t ORDER BY big") == (("x", 2), ("it's \\ new", 20))
    if key:
        expect(tab.cell(1, 20)).to_have_text("20")
        tab.click("Open row 2")
        tab.click("Prove")
        tab.sees("The proof is valid.")
        for text in ("18446744073709551615", COLUMNS["money DECIMAL(40,20)"], "-838:59:58.999", "a,b"):
            tab.sees(text, tab.dialog)
        tab.click("Close", tab.dialog)
        tab.click("Restore")
        tab.click("Restore", tab.dialog)
        tab.sees("Restored the row.")
        assert sql(f"SELECT note, {EXACT} FROM t ORDER BY big") == tuple(("x", *row) for row in before)


def test_typed_values_are_stored_exactly_or_refused(tab: Tab, db: str, sql: Sql) -> None:
    fill(sql, ", PRIMARY KEY (big)")
    tab.open("data", db=db, table="t")
    typed = {2: "18446744073709551614", 3: "-0.00000000000000000009", 4: "0.1", 11: "0x00 5c", 12: "5", 13: "2", 17: "NULL"}
    for column, text in typed.items():
        tab.edit(0, column, text)
    tab.cell(0, 16).click()
    tab.page.keyboard.press("Delete")
    tab.cell(0, 18).dblclick()
    tab.dialog.locator("textarea").press("Control+End")
    tab.page.keyboard.type("!")
    tab.click("Stage")
    tab.cell(1, 17).dblclick()  # opening and closing an editor does not turn NULL into ''
    tab.page.keyboard.press("Enter")
    tab.cell(1, 3).dblclick()
    tab.page.keyboard.insert_text("0.000000000000000000001")
    tab.page.keyboard.press("Enter")
    expect(tab.page.locator(".grid-row input:invalid")).to_be_visible()
    tab.page.keyboard.press("Escape")
    tab.sees("1 change")
    tab.commit()
    stored = sql(
        "SELECT huge, CONCAT(money), f = CAST(0.1 AS FLOAT), raw, bits + 0, e, empty, nothing, body FROM t ORDER BY big"
    )[0]
    assert stored == (2**64 - 2, "-0.00000000000000000009", 1, b"\0\\", 5, "2", None, "NULL", "é😀\r\n" * 2000 + "end!")


def test_rows_without_a_key_are_told_apart_by_case_and_blanks(tab: Tab, db: str, sql: Sql) -> None:
    sql(
        "CREATE TABLE t (v VARCHAR(9), n INT)", "INSERT INTO t VALUES ('a', 1), ('A', 1), ('a ', 1), ('á', 1), ('z', 5), ('z', 5)"
    )
    tab.open("data", db=db, table="t", sort="n")
    tab.sees("6 rows")
    tab.edit([tab.cell(row, 0).inner_text() for row in range(4)].index("a·"), 1, "2")
    tab.cell(5, 0).click()
    tab.click("Delete row")
    tab.commit()
    assert sorted(sql("SELECT * FROM t")) == [("A", 1), ("a", 1), ("a ", 2), ("z", 5), ("á", 1)]


def test_masked_and_hashed_columns_survive(visit: Callable[..., Tab], base: str, db: str, sql: Sql) -> None:
    sql(
        "CREATE TABLE t (id INT PRIMARY KEY, note TEXT, pw VARCHAR(50) HASHED, card TEXT ENCRYPTED, sum INT ENCRYPTED)",
        "INSERT INTO t VALUES (1, 'old', 'horse', '4111', 7)",
        "CREATE VIEW cards AS SELECT note, card FROM t",
        "CREATE TABLE twins (note TEXT, card TEXT ENCRYPTED)",
        "INSERT INTO twins VALUES ('same', 'one'), ('same', 'other')",
        f"GRANT SELECT, INSERT, UPDATE, DELETE ON {db}.* TO clerk IDENTIFIED BY 'a long password'",
    )
    tab = visit(base).log_in("clerk", "a long password").open("data", db=db, table="t")
    expect(tab.cell(0, 3)).to_have_text("<secret>")
    tab.edit(0, 1, "new")
    tab.commit()
    assert sql("SELECT note, pw = 'horse', card, sum FROM t") == (("new", 1, "4111", 7),)
    expect(tab.cell(0, 1)).to_have_text("new")
    tab.click("Open row 1")
    tab.click("Restore")
    tab.click("Restore", tab.dialog)
    tab.sees("Restored the row.")
    assert sql("SELECT note, pw = 'horse', card, sum FROM t") == (("old", 1, "4111", 7),)

    tab.open("data", db=db, table="t").edit(0, 2, "staple")
    tab.commit()
    tab.click("Statements of this tab")
    assert "staple" not in tab.page.content()
    assert sql("SELECT pw = 'staple' FROM t") == ((1,),)

    expect(tab.open("data", db=db, table="cards").page.get_by_role("gridcell")).to_have_text(["old", "<secret>"])
    tab.open("data", db=db, table="twins").edit(0, 0, "changed")
    tab.click("Commit")
    tab.sees("Several rows look the same")
    assert sql("SELECT DISTINCT note FROM twins") == (("same",),)


def test_the_second_of_two_tabs_sees_the_conflict(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, a TEXT, b TEXT)", "INSERT INTO t VALUES (1, 'start', 'b'), (2, 'two', 'b')")
    second = tab.another().open("data", db=db, table="t")
    second.edit(0, 1, "second")
    second.edit(1, 1, "also")
    tab.open("data", db=db, table="t").edit(0, 1, "START")
    tab.commit()
    second.click("Commit")
    second.sees("Someone changed this row after you read it.")
    expect(second.dialog.locator("tbody td")).to_have_text(["a", "start", "START", "second"])
    second.photograph("conflict")
    assert sql("SELECT a FROM t ORDER BY id") == (("START",), ("two",))
    second.click("Keep my change")
    second.click("Commit", second.dialog)
    second.sees("Committed 2 changes.")
    assert sql("SELECT a FROM t ORDER BY id") == (("second",), ("also",))


def test_odd_names_and_markup_stay_text(tab: Tab, db: str, sql: Sql, server: Server) -> None:
    markup = "<img src=x onerror=alert(1)>"
    table, columns = f"a.`b' {markup}&#?", ["__proto__", f'"{markup}`?%', "select"]
    quoted = ["`" + each.replace("`", "``") + "`" for each in (table, *columns)]
    sql(f"CREATE TABLE {quoted[0]} ({quoted[1]} VARCHAR(40) PRIMARY KEY, {quoted[2]} VARCHAR(40) UNIQUE, {quoted[3]} INT)")
    sql(f"INSERT INTO {quoted[0]} VALUES ('k''1', '{markup}', 1), ('k2', 'b', 2)")
    tab.open("data", db=db, table=table)
    expect(tab.cell(0, 1)).to_have_text(markup)
    tab.edit(1, 1, markup)
    tab.click("Commit")
    tab.sees(f"Duplicate entry '{markup}'")
    tab.click("Back")
    tab.edit(1, 1, "<script>alert(2)</script>")
    tab.commit()
    assert sql(f"SELECT * FROM {quoted[0]} ORDER BY 3") == (("k'1", markup, 1), ("k2", "<script>alert(2)</script>", 2))
    tab.click("Open row 1")
    tab.click("Prove")
    tab.sees(f"INSERT {db}.{table}")
    tab.open("history", db=db, table=table).page.locator(".commit > button").first.click()
    tab.sees("<script>alert(2)</script>")
    tab.page.get_by_role("link", name="Row history").click()
    tab.sees("Updated")
    tab.open("data", db=db, table=table, tab="diagram").sees(columns[1])
    expect(tab.page.locator("img")).to_have_count(0)


def test_a_timestamp_key_in_the_repeated_hour(visit: Callable[..., Tab], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "Europe/Berlin")
    with faunadb.start() as server, server.connect() as connection, connection.cursor() as cursor:
        for statement in (
            "CREATE DATABASE d",
            "CREATE TABLE d.t (at TIMESTAMP PRIMARY KEY, n INT, touched DATETIME ON UPDATE CURRENT_TIMESTAMP)",
            "SET time_zone = '+00:00'",
            "INSERT INTO d.t VALUES ('2025-10-26 00:30:00', 1, NULL), ('2025-10-26 01:30:00', 2, NULL)",  # both 02:30 in Berlin
        ):
            cursor.execute(statement)
        tab = visit(f"https://127.0.0.1:{faunadb.http_port(server)}/").log_in().open("data", db="d", table="t")
        tab.edit(1, 1, "9")
        tab.commit()
        rows = server.query(
            "SELECT UNIX_TIMESTAMP(at), n, TIMESTAMPDIFF(MINUTE, touched, NOW()) BETWEEN 0 AND 29 FROM d.t ORDER BY 1"
        )
        assert rows == ((1761438600, 1, None), (1761442200, 9, 1))
        tab.sees("· 1 row", tab.page.locator(".slider"))  # it has loaded the new commit
        tab.page.get_by_role("slider", name="Time").press("ArrowLeft")
        expect(tab.cell(1, 1)).to_have_text("2")
        tab.page.goto("about:blank")


def test_views_and_triggers_run_in_the_servers_zone(visit: Callable[..., Tab], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "Europe/Berlin")
    with faunadb.start() as server:
        for statement in (
            "CREATE DATABASE d",
            "CREATE TABLE d.t (at TIMESTAMP PRIMARY KEY, n INT, hour INT, other TIMESTAMP NULL)",
            "CREATE TRIGGER d.g BEFORE UPDATE ON d.t FOR EACH ROW SET NEW.hour = HOUR(NEW.at)",
            "CREATE VIEW d.v AS SELECT HOUR(at) AS hour FROM d.t",
            "INSERT INTO d.t (at) VALUES ('2025-01-01 05:30'), ('2025-07-01 05:30')",  # one is not at today's offset
        ):
            server.query(statement)
        ((now,),) = server.query("SELECT CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 AS SIGNED)")
        tab = visit(f"https://127.0.0.1:{faunadb.http_port(server)}/").log_in()
        for when in ({}, {"at": str(now)}):
            expect(tab.open("data", db="d", table="v", **when).page.get_by_role("gridcell")).to_have_text(["5", "5"])
        tab.open("data", db="d", table="t")
        for row in (0, 1):
            tab.edit(row, 1, "9")
            tab.edit(row, 3, tab.cell(row, 0).inner_text())
        tab.commit()
        assert server.query("SELECT n, hour, other = at FROM d.t") == ((9, 5, 1), (9, 5, 1))
        tab.page.goto("about:blank")


def is_running(server: Server, words: str) -> bool:
    return bool(
        server.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() AND INFO LIKE %s", (f"%{words}%",))
    )


def test_leaving_a_dialog_stops_its_waiting_write(tab: Tab, db: str, sql: Sql, server: Server) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, note TEXT)", "INSERT INTO t VALUES (1, 'a')")

    def drop_column() -> None:
        tab.open("data", db=db, table="t", tab="structure").page.get_by_role("button", name=re.compile("Drop.*note")).click()

    def undo() -> None:
        tab.open("history", db=db, table="t").click("Undo")

    def edit() -> None:
        tab.open("data", db=db, table="t").edit(0, 1, "b")
        tab.click("Review")

    for begin, statement, leave in (
        (drop_column, "ALTER TABLE", lambda: tab.click("Cancel", tab.dialog)),
        (undo, "FLASHBACK", lambda: [tab.page.keyboard.press("Escape") for _ in range(3)]),
        (edit, "FOR UPDATE", lambda: tab.click("Close", tab.dialog)),
    ):
        begin()
        submit = tab.dialog.locator("[type=submit]")
        expect(submit).to_be_enabled()
        with server.connect(database=db, autocommit=False) as holder:
            holder.cursor().execute("UPDATE t SET note = 'held'")
            submit.click()
            until(lambda words=statement: is_running(server, words), "the statement has not begun")
            leave()
            tab.sees("Cancelled. Nothing was changed.")
            expect(tab.dialog).to_have_count(0)
        assert not is_running(server, statement)
        assert sql("SELECT * FROM t") == ((1, "a"),)


def test_an_import_stops_at_esc_and_leaves_no_database(tab: Tab, db: str, sql: Sql, server: Server) -> None:
    def begin(database: str, content: str) -> None:
        tab.open("data", db=db).click("Import")
        tab.dialog.locator("input[type=file]").set_input_files(
            {"name": "t.csv", "mimeType": "text/csv", "buffer": content.encode()}
        )
        tab.dialog.get_by_label("Database").fill(database)

    sql("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
    begin(db, "id,n\n1,1\n2,2\n")
    tab.dialog.get_by_label("Add the rows to it").check()
    with server.connect(database=db, autocommit=False) as holder:
        holder.cursor().execute("INSERT INTO t VALUES (2, 0)")
        tab.click("Import", tab.dialog)
        until(lambda: is_running(server, "INSERT INTO"), "the import has not begun")
        with tab.page.expect_response("**/cancel"):
            tab.page.keyboard.press("Escape")
        tab.sees("Cancelling…")
        tab.photograph("cancelling")
    tab.sees("Cancelled. Nothing was changed.")
    assert sql("SELECT * FROM t") == ()

    begin(f"{db}_new", "a,b\n1,2\n3,4,5\n")
    tab.click("Import", tab.dialog)
    expect(tab.dialog.locator(".notice.wrong")).to_be_visible()
    assert sql(f"SHOW DATABASES LIKE '{db}_new'") == ()
    tab.tolerate("400")
