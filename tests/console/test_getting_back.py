"""Getting data back: undo, dropped and renamed tables, restoring and forking."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.console.browser import Tab, expect
from tests.harness.server import Server

pytestmark = pytest.mark.long
Sql = Callable[..., Any]
TABLE = "CREATE TABLE t (id INT PRIMARY KEY, n INT, b BLOB, KEY by_n (n))"
ROWS = "INSERT INTO t VALUES (1, 10, X'00ff'), (2, 20, NULL), (3, 30, '')"
STORED = ((1, 10, b"\x00\xff"), (2, 20, None), (3, 30, b""))


def numbers(count: int) -> str:
    """Return a derived table with the column `n`, from 1 to `count`."""
    digits = "(" + " UNION ALL ".join(f"SELECT {each} AS d" for each in range(10)) + ")"
    places = range(len(str(count - 1)))
    total, tables = " + ".join(f"p{at}.d * {10**at}" for at in places), ", ".join(f"{digits} AS p{at}" for at in places)
    return f"(SELECT 1 + {total} AS n FROM {tables} WHERE {total} < {count}) AS numbers"


def commit(tab: Tab, db: str, text: str) -> Any:
    """Open History and return the newest commit that has this text."""
    return tab.open("history", db=db).page.locator(".commits > li", has_text=text).first


def undo(tab: Tab, db: str, text: str) -> None:
    tab.click("Undo", commit(tab, db, text))


def apply(tab: Tab, button: str = "Apply undo") -> None:
    tab.click(button, tab.dialog)
    expect(tab.dialog).to_have_count(0)


def test_undo_keeps_a_later_change_of_another_column_and_is_done_once(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, price INT, stock INT)", "INSERT INTO t VALUES (1, 5, 9), (2, 6, 9), (3, 7, 9)")
    sql("UPDATE t SET price = 0", "UPDATE t SET stock = 8 WHERE id = 2")
    undo(tab, db, "3 rows in t UPDATE")
    apply(tab)
    assert sql("SELECT price, stock FROM t ORDER BY id") == ((5, 9), (6, 8), (7, 9))
    expect(mistakes := tab.page.locator(".commits > li", has_text="3 rows in t UPDATE")).to_have_count(2)
    tab.click("Undo", mistakes.last)
    tab.sees("This transaction has already been undone.")
    expect(tab.page.get_by_role("button", name="Apply undo")).to_be_disabled()


@pytest.mark.parametrize(("choice", "total"), [("Keep the later values", 300 * 2 + 100), ("Overwrite the later values", 400)])
def test_conflicts_are_counted_and_resolved(tab: Tab, db: str, sql: Sql, axe: str, choice: str, total: int) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t SELECT n, 1 FROM {numbers(400)}")
    sql("UPDATE t SET n = 0", "UPDATE t SET n = 2 WHERE id <= 300")
    undo(tab, db, "400 rows in t UPDATE")
    tab.sees("300 rows conflict")
    expect(tab.page.get_by_role("button", name="Apply undo")).to_be_disabled()
    tab.dialog.get_by_label("Where they conflict").select_option(label=choice)
    tab.sees("Puts back")
    tab.inspect("conflicts", axe)
    apply(tab)
    assert sql("SELECT SUM(n) FROM t") == ((total,),)


@pytest.mark.parametrize(
    ("mistake", "name"),
    [
        ("TRUNCATE t", "TRUNCATE TABLE t"), ("DROP TABLE t", "DROP TABLE t"), ("DROP DATABASE {db}", "DROP DATABASE {db}"),
        ("ALTER TABLE t DROP n", "ALTER TABLE t"),
    ],
)  # fmt: skip
def test_a_definition_is_named_and_undone(tab: Tab, db: str, sql: Sql, mistake: str, name: str) -> None:
    created = sql(TABLE, ROWS, "SHOW CREATE TABLE t")
    sql(mistake.format(db=db))
    undo(tab, db, name.format(db=db))
    tab.sees("EXPECT", tab.dialog)
    tab.photograph(f"undo-{mistake.split()[0]}")
    apply(tab)
    assert (sql("SHOW CREATE TABLE t"), sql("SELECT * FROM t ORDER BY id")) == (created, STORED)


def test_a_dropped_table_keeps_its_history(tab: Tab, db: str, sql: Sql) -> None:
    sql(TABLE, ROWS, "UPDATE t SET n = 11 WHERE id = 1", "DROP TABLE t")
    tab.open("history", db=db).page.get_by_label("Table").select_option("t")
    tab.page.get_by_role("button", name="1 row in t").click()
    tab.page.get_by_role("link", name="Row history").click()
    expect(tab.page.locator(".versions")).to_contain_text("10 → 11")
    tab.click("Close")
    tab.click("Compare")
    tab.sees("The table was dropped between these times.")
    expect(tab.page.locator(".diff .mark.removed")).to_have_count(3)


def test_a_dropped_table_or_database_is_brought_back(tab: Tab, db: str, sql: Sql, server: Server, axe: str) -> None:
    sql(TABLE, ROWS, "DROP TABLE t")
    tab.open("data", db=db, table="t").sees("The table t was dropped at")
    tab.click("Bring back the table")
    tab.dialog.get_by_label("Another name").fill("u")
    tab.sees(re.compile("TO .*`u` EXPECT"))
    tab.inspect("bring-back", axe)
    apply(tab, "Bring back")
    expect(tab.page.get_by_role("grid", name="Rows of u")).to_contain_text("30")
    sql(f"DROP DATABASE {db}")
    commit(tab, db, f"DROP DATABASE {db}").get_by_role("button").first.click()
    tab.click("Bring back the database")
    apply(tab, "Bring back")
    assert sql("SELECT * FROM u ORDER BY id") == STORED


def test_a_database_is_forked_and_restored_from_before_a_migration(tab: Tab, db: str, sql: Sql, axe: str) -> None:
    sql(TABLE, ROWS, "CREATE TABLE added (id INT)", "ALTER TABLE t DROP n", "DELETE FROM t WHERE id = 3")
    for button, verb in ((f"Fork {db} from just before", "Fork"), (f"Restore {db} to just before", "Apply undo")):
        commit(tab, db, "CREATE TABLE added").get_by_role("button").first.click()
        tab.click(button)
        if verb != "Fork":
            expect(tab.dialog.locator(".definitions summary")).to_have_text([re.compile("will be (dropped|replaced)")] * 2)
            expect(tab.dialog.locator(".definitions ins").first).to_contain_text("`n` int")
            tab.inspect("restore-database", axe)
        apply(tab, verb)
    assert sql("SHOW TABLES") == sql(f"SHOW TABLES FROM {db}_fork") == (("t",),)
    assert sql("SELECT * FROM t ORDER BY id") == sql(f"SELECT * FROM {db}_fork.t ORDER BY id") == STORED
    tab.open("data", db=db).click("Fork the database")
    tab.dialog.get_by_label("Name of the copy").fill(f"{db}_now")
    apply(tab, "Fork")
    assert sql(f"SELECT * FROM {db}_now.t ORDER BY id") == STORED


def test_undo_works_after_a_new_column_and_through_a_cascade_without_a_key(tab: Tab, db: str, sql: Sql) -> None:
    sql(
        TABLE,
        ROWS,
        "CREATE TABLE c (t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE)",
        "INSERT INTO c VALUES (1), (3)",
    )
    sql("DELETE FROM t WHERE id = 3", "INSERT INTO c VALUES (2)", "ALTER TABLE t ADD later INT DEFAULT 7")
    undo(tab, db, "DELETE")
    apply(tab)
    assert sql("SELECT id, later FROM t JOIN c ON c.t = id ORDER BY id") == ((1, 7), (2, 7), (3, 7))


def test_undo_names_a_unique_value_that_has_been_used_again(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, mail VARCHAR(50) UNIQUE)", "INSERT INTO t VALUES (1, 'ada@example.org')")
    sql("DELETE FROM t", "INSERT INTO t VALUES (2, 'ada@example.org')")
    undo(tab, db, "DELETE")
    tab.sees("ada@example.org", tab.dialog)
    expect(tab.page.get_by_role("button", name="Apply undo")).to_be_disabled()


def test_a_large_commit_is_undone_and_not_read_for_the_one_before_it(tab: Tab, db: str, sql: Sql) -> None:
    sql(TABLE, ROWS, f"INSERT INTO t SELECT n + 3, 0, NULL FROM {numbers(100_001)}")
    small = commit(tab, db, "3 rows in t")
    with tab.page.expect_response(lambda reply: "fauna.changes" in (reply.request.post_data or "")) as read:
        small.get_by_role("button").first.click()
    assert len(read.value.json()["results"][0]["rows"]) == 3
    undo(tab, db, "100,001 rows in t")
    tab.sees("Deletes 100,001 rows in 1 table")
    apply(tab)
    assert sql("SELECT * FROM t ORDER BY id") == STORED


def test_a_renamed_table_has_its_earlier_history(tab: Tab, db: str, sql: Sql) -> None:
    sql(TABLE, ROWS, "UPDATE t SET n = 11 WHERE id = 1", "RENAME TABLE t TO u")
    commit(tab, db, "RENAME TABLE u").get_by_role("button").first.click()
    tab.page.get_by_role("link", name="See u just before").click()
    expect(tab.cell(0, 1)).to_have_text("11")
    tab.click("Previous commit")
    expect(tab.cell(0, 1)).to_have_text("10")
    tab.click("Compare")
    expect(tab.page.locator(".diff > li")).to_have_text([re.compile("id = 1.*10 → 11")])
    expect(tab.open("history", db=db, table="u").page.locator(".commits > li")).to_have_count(4)
    tab.open("data", db=db, table="u", row='["1"]').click("Restore")
    apply(tab, "Restore")
    assert sql("SELECT * FROM u ORDER BY id") == STORED


@pytest.mark.parametrize("form", ["csv", "jsonl"])
def test_the_bytes_of_a_dropped_table_survive_export_and_import(tab: Tab, db: str, sql: Sql, tmp_path: Path, form: str) -> None:
    sql(TABLE, ROWS, "DROP TABLE t")
    tab.open("data", db=db, table="t").page.get_by_role("link", name="See its last rows").click()
    tab.click("Export")
    tab.dialog.get_by_label("Format").select_option(form)
    with tab.page.expect_download() as saved:
        tab.click("Download")
    saved.value.save_as(tmp_path / f"again.{form}")
    tab.click("Import")
    tab.dialog.locator("input[type=file]").set_input_files(tmp_path / f"again.{form}")
    tab.sees("Import the 0x… values of b as bytes")
    tab.click("Import", tab.dialog)
    tab.sees("Imported 3 rows")
    assert sql("SELECT * FROM again ORDER BY id") == STORED


def test_the_preview_closes_on_back(tab: Tab, db: str, sql: Sql) -> None:
    sql(TABLE, ROWS)
    tab.page.get_by_role("link", name="History", exact=True).click()
    tab.click("Undo")
    expect(tab.dialog).to_be_visible()
    tab.page.go_back()
    expect(tab.dialog).to_have_count(0)
