"""The console's promise, on a server: see what happened, take it back, prove it."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from tests.console.browser import Tab, expect
from tests.harness import faunadb
from tests.harness.local_cluster import until
from tests.harness.server import Server

Sql = Callable[..., Any]
CSV = "id,name,balance\n1,Ada,9.50\n2,Bo,3.00\n3,Cy,7.25\n"


def test_import_filter_edit_and_undo(tab: Tab, db: str, sql: Sql) -> None:
    tab.open("data", db=db).click("Import")
    tab.dialog.locator("input[type=file]").set_input_files({"name": "people.csv", "mimeType": "text/csv", "buffer": CSV.encode()})
    tab.click("Import", tab.dialog)
    tab.sees("Imported 3 rows into people.")
    tab.click("Open the table")
    tab.click("Filter")
    tab.dialog.get_by_label("Column").select_option("name")
    tab.dialog.get_by_label("Condition").select_option("contains")
    tab.dialog.get_by_label("Value").fill("o")
    tab.click("Apply")
    tab.sees("WHERE `name` LIKE '%o%'")
    tab.sees("1 row")
    tab.edit(0, 2, "4.75")
    tab.commit()
    assert sql("SELECT CONCAT(balance) FROM people ORDER BY id") == (("9.50",), ("4.75",), ("7.25",))
    tab.click("Undo")
    tab.sees("Puts back 1 row in 1 table")
    tab.click("Apply undo")
    expect(tab.cell(0, 2)).to_have_text("3.00")


@pytest.mark.long
def test_the_slider_the_history_and_undo(tab: Tab, db: str, sql: Sql) -> None:
    sql(
        "CREATE TABLE t (id INT PRIMARY KEY, total DECIMAL(10,2), old TEXT)", "INSERT INTO t VALUES (1, 9.5, 'was'), (2, 3, ''), (3, 1, '')",
        "ALTER TABLE t DROP old", "UPDATE t SET total = 12 WHERE id = 1", "DELETE FROM t WHERE id = 3",
    )  # fmt: skip
    slider = tab.open("data", db=db, table="t").page.get_by_role("slider", name="Time")
    box = slider.bounding_box()
    tab.page.mouse.move(box["x"] + box["width"] - 7, box["y"] + 20)
    tab.page.mouse.down()
    tab.page.mouse.move(box["x"] + box["width"] / 4, box["y"] + 20, steps=4)
    tab.page.mouse.up()
    expect(tab.cell(0, 2)).to_have_text("was")
    expect(tab.cell(0, 1)).to_have_attribute("title", "Now: 12.00")
    expect(tab.page.locator(".top.past, .grid-row.gone")).to_have_count(2)
    slider.press("ArrowRight")
    tab.click("Compare")
    expect(tab.page.locator(".diff > li")).to_have_text([re.compile("id = 1.*9.50 → 12.00"), re.compile("−id = 3")])

    tab.open("data", db=db, table="t", row='["3"]').sees("This row no longer exists.")
    tab.click("Restore")
    tab.click("Restore", tab.dialog)
    tab.sees("Restored the row.")
    assert sql("SELECT COUNT(*) FROM t") == ((3,),)

    sql("UPDATE t SET total = 0")
    tab.open("history", db=db, table="t").click("Undo")
    tab.sees("Puts back 3 rows in 1 table")
    sql("UPDATE t SET total = 5 WHERE id = 2")
    tab.click("Apply undo")
    tab.sees("The data has changed since the preview")
    tab.sees("so it cannot be undone")
    assert sql("SELECT SUM(total) FROM t") == ((5,),)

    tab.open("data", db=db, table="t")
    for _ in range(2):
        tab.click("Previous commit")
    expect(tab.cell(0, 1)).to_have_text("12.00")
    tab.click("Restore the table to this time")
    tab.click("Apply undo")
    tab.sees("Put back 3 rows.")
    assert sql("SELECT SUM(total) FROM t") == ((16,),)


@pytest.mark.long
def test_a_proof_passes_and_a_tampered_one_fails(tab: Tab, db: str, sql: Sql, visit: Callable[..., Tab], tmp_path: Path) -> None:
    sql(
        "CREATE TABLE t (id INT PRIMARY KEY, name TEXT)",
        "ALTER TABLE t ADD total DECIMAL(10,2) FIRST",
        "INSERT INTO t VALUES (9.5, 1, 'Ada')",
    )
    tab.open("data", db=db, table="t", row='["1"]').click("Prove")
    expect(tab.dialog.locator(".steps .passed")).to_have_count(3)
    for name in ("proof.json", "checkpoint.json"):
        with tab.page.expect_download() as saved:
            tab.click(name)
        saved.value.save_as(tmp_path / name)
    proof = (tmp_path / "proof.json").read_text()

    url = (faunadb.ROOT / "src/fauna/web/console/verify.html").as_uri()
    offline = visit(url, offline=True)
    offline.page.goto(url)
    offline.page.get_by_label("Open a file: Checkpoint").set_input_files(tmp_path / "checkpoint.json")
    field = offline.page.get_by_role("textbox", name="Proof")
    swapped = json.loads(proof)
    swapped["table"]["columns"].reverse()
    for tampered in (
        proof.replace(b"Ada".hex(), b"Eve".hex()),
        json.dumps(swapped),
        proof.replace("decimal(10,2)", "decimal(10,1)"),
    ):
        field.fill(proof)
        offline.sees("The proof is valid.")
        expect(offline.page.locator(".values")).to_have_text(re.compile("name ?Ada.*total ?9.50"))
        offline.photograph("verify-valid")
        field.fill(tampered)
        offline.sees("The proof is not valid.")
        expect(offline.page.locator(".steps .failed, .values")).to_have_count(1)


def sleeping(server: Server) -> bool:
    return bool(server.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE 'SELECT SLEEP%'"))


@pytest.mark.long
def test_the_sql_editor(tab: Tab, db: str, sql: Sql, server: Server) -> None:
    sql("CREATE TABLE wombats (id BIGINT PRIMARY KEY)")
    page = tab.open("sql", db=db).page
    tab.run("SELECT SLEEP(600) FROM (SELECT 1) AS one")
    until(lambda: sleeping(server), "the statement has not begun")
    page.keyboard.press("Escape")
    tab.sees("Error 1317")

    tab.run("SELECT '😀' AS a; SELECT 2 AS b;\nSELECT nope FROM wombats; SELECT 4")
    expect(page.locator(".underlined")).to_have_text("nope")
    expect(page.get_by_role("group", name="Results").get_by_role("button")).to_have_count(3)
    page.get_by_role("textbox", name="SQL editor").fill("SELECT * FROM ")
    page.keyboard.type("womb")
    expect(page.get_by_role("option", name="wombats")).to_be_visible()
    page.reload()
    expect(page.get_by_role("textbox", name="SQL editor")).to_have_text("SELECT * FROM womb")

    page.get_by_label("Manual commit").check()
    page.reload()
    tab.run("INSERT INTO wombats VALUES (9007199254740993)")
    tab.sees("Transaction open")
    assert sql("SELECT * FROM wombats") == ()
    tab.click("Commit")
    expect(page.get_by_label("Manual commit")).to_be_visible()
    tab.run("SELECT id, NULL AS a, '' AS b, 'x,\"' AS c FROM wombats")
    tab.click("Export")
    with page.expect_download() as saved:
        tab.click("Download")
    assert saved.value.path().read_bytes() == b'id,a,b,c\r\n9007199254740993,,"","x,"""\r\n'

    tab.run("DELETE FROM wombats; SELECT SLEEP(600)")
    until(lambda: sleeping(server), "the statement has not begun")
    page.close()
    until(lambda: not sleeping(server), "the closed tab's statement goes on")
    assert sql("SELECT id FROM wombats FOR UPDATE") == ((9007199254740993,),)


@pytest.mark.long
def test_killing_a_blocking_session(tab: Tab, db: str, sql: Sql, server: Server) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t VALUES (1, 0)")
    blocker = server.connect(database=db, autocommit=False)
    blocker.cursor().execute("UPDATE t SET n = 1 WHERE id = 1")
    with ThreadPoolExecutor() as threads:
        waiter = threads.submit(sql, "SET STATEMENT innodb_lock_wait_timeout = 120 FOR UPDATE t SET n = n + 2 WHERE id = 1")
        row = tab.open("activity").page.get_by_role("row").filter(has_text="blocks 1 session")
        tab.sees("waiting for a lock")
        tab.photograph("blocking")
        tab.click(f"Kill session {blocker.thread_id()}", row)
        tab.click("Kill", tab.dialog)
        waiter.result()
    assert sql("SELECT n FROM t") == ((2,),)


@pytest.mark.long
def test_the_keyboard_alone_edits_a_row(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, name TEXT)", "INSERT INTO t VALUES (1, 'a'), (2, 'b')")
    tab.open("data", db=db, table="t").sees("2 rows")
    while tab.page.evaluate("document.activeElement.role") != "grid":
        tab.page.keyboard.press("Tab")
    for key in ("ArrowDown", "ArrowDown", "ArrowRight", "z", "y", "Enter"):
        tab.page.keyboard.press(key)
    tab.sees("1 change")
    tab.page.keyboard.press("Control+s")
    tab.sees("Committed 1 change.")
    assert sql("SELECT name FROM t ORDER BY id") == (("a",), ("zy",))
    tab.page.keyboard.press("Space")
    tab.sees("Updated")
    tab.page.keyboard.press("Escape")
    expect(tab.page.get_by_role("grid")).to_be_focused()


@pytest.mark.long
def test_creating_a_table_an_account_a_grant_and_a_token(tab: Tab, db: str, sql: Sql, server: Server) -> None:
    tab.open("data", db=db).click("New table")
    tab.dialog.get_by_label("Name").fill("t")
    tab.dialog.get_by_label("Column").last.fill("name")
    tab.click("Create")
    tab.click("Add row")
    tab.dialog.get_by_label("name").fill("Ada")
    tab.click("Stage")
    tab.commit()

    tab.open("access", db=db).click("New account")
    tab.dialog.get_by_label("Name").fill("o'hara")
    tab.dialog.get_by_label("Password").fill("a \\' password")
    tab.click("Create")
    tab.click("SELECT t: not granted")
    tab.click("Grant")
    expect(tab.page.get_by_role("button", name="SELECT t: granted")).to_be_visible()
    assert server.query(f"SELECT name FROM {db}.t", user="o'hara", password="a \\' password") == (("Ada",),)

    tab.open("access", tab="tokens").click("New token")
    tab.dialog.get_by_label("Name").fill("reports")
    tab.click("Create")
    tab.sees("It is shown only once.")
    tab.click("Close")
    tab.click("Revoke")
    tab.click("Revoke", tab.dialog)
    tab.sees("No tokens.")


@pytest.mark.long
def test_an_account_with_few_privileges_is_told_what_it_lacks(visit: Callable[..., Tab], base: str, db: str, sql: Sql) -> None:
    sql(
        "CREATE TABLE t (id INT PRIMARY KEY, name TEXT)", "CREATE TABLE pay (id INT PRIMARY KEY, name TEXT, salary INT)",
        "CREATE TABLE hidden (id INT)", "INSERT INTO t VALUES (1, 'Ada')", "INSERT INTO pay VALUES (1, 'Bo', 4711)",
        "GRANT SELECT ON t TO guest IDENTIFIED BY 'a long password'", "GRANT SELECT (id, name), UPDATE (name) ON pay TO guest",
    )  # fmt: skip
    tab = visit(base).log_in("guest", "a long password")
    tab.sees("PROCESS")
    tab.sees("1 row in t")
    for screen in ("history", "trust", "activity", "cluster", "backups", "access"):
        tab.page.locator(f".rail a[href^='#/{screen}']").click()
        expect(tab.page.locator("h1")).to_have_text(screen.title())
        tab.settle()
        tab.photograph(f"guest-{screen}")
        assert not tab.page.locator(".notice.wrong").all_inner_texts()
        assert "hidden" not in tab.page.inner_text("main")
    tab.open("data", db=db, table="pay").edit(0, 1, "Cy")
    tab.commit()
    assert sql("SELECT * FROM pay") == ((1, "Cy", 4711),)


@pytest.mark.long
def test_a_comparison_warns_of_a_swapped_table(tab: Tab, db: str, sql: Sql) -> None:
    sql(
        "CREATE TABLE t (id INT PRIMARY KEY, a INT)", "CREATE TABLE u LIKE t", "INSERT INTO u VALUES (1, 2)",
        "INSERT INTO t VALUES (1, 1)", "RENAME TABLE t TO old, u TO t",
    )  # fmt: skip
    tab.open("data", db=db, table="t").click("Previous commit")
    tab.click("Compare")
    tab.sees("The table was replaced or altered between these times, so more rows differ than are listed.")
