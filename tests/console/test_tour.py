"""The console's promise, on a server: see what happened, take it back, prove it."""

from __future__ import annotations

import json
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from fauna import database
from tests.api.client import Console
from tests.console.browser import Tab, expect
from tests.harness import faunadb
from tests.harness.local_cluster import until
from tests.harness.server import Server

Sql = Callable[..., Any]
CSV = "id,name,balance\n1,Ada,9.50\n2,Bo,3.00\n3,Cy,7.25\n"


def test_import_filter_edit_undo_and_visit_every_screen(tab: Tab, db: str, sql: Sql) -> None:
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

    links = tab.page.get_by_role("navigation", name="Screens").get_by_role("link").all()
    assert len(links) == 9
    for link in links:
        link.click()
        expect(link).to_have_attribute("aria-current", "page")
        tab.settle()
        expect(tab.page.locator("main .notice.wrong")).to_have_count(0)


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
    tab.sees("1 row conflicts")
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


NOW_US = "SELECT CONCAT(CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 AS SIGNED))"


@pytest.mark.long
def test_a_login_to_another_server_ends_with_its_account(visit: Callable[..., Tab], server: Server) -> None:
    with Console("console", "--uri", f"mysql://root:{server.password}@127.0.0.1:{server.port}") as console:
        for revoking in ("IDENTIFIED BY 'another password'", "ACCOUNT LOCK"):
            server.query("CREATE OR REPLACE USER leaver IDENTIFIED BY 'a long password'")
            tab = visit(f"http://127.0.0.1:{console.client.port}/").log_in("leaver", "a long password").open("sql")
            tab.run("SELECT 1")
            tab.sees("1 row")
            tab.page.get_by_role("textbox", name="SQL editor").fill("SELECT 6 * 7")
            server.query(f"ALTER USER leaver {revoking}")
            tab.page.keyboard.press("Control+Enter")
            expect(tab.page.get_by_role("button", name="Log in")).to_be_visible()
            tab.tolerate("401")


@pytest.mark.long
def test_a_lost_reply_is_not_reported_as_a_rollback(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (n INT)")
    tab.open("sql", db=db)
    for number, repeated in enumerate((False, True)):
        tab.lose_reply(f"VALUES ({number})", repeated=repeated)
        tab.run(f"INSERT INTO t VALUES ({number})")
        tab.sees("the outcome is unknown")
        tab.run("SELECT COUNT(*) FROM t")
        expect(tab.cell(0, 0)).to_have_text(str(number + 1))

    tab.page.get_by_label("Manual commit").check()
    tab.run("INSERT INTO t VALUES (2)")
    tab.lose_reply("COMMIT")
    for button in ("Commit", "Commit", "Roll back"):
        tab.click(button)
        tab.settle()
        tab.sees("the outcome is unknown")
    tab.photograph("in-doubt")
    tab.run("INSERT INTO t VALUES (3)")
    tab.sees("Transaction open")
    tab.lose_reply("ROLLBACK")
    tab.click("Roll back")
    tab.sees("its transaction is rolled back")
    assert sql("SELECT n FROM t ORDER BY n") == ((0,), (1,), (2,))

    tab.click("New database")
    tab.dialog.get_by_label("Name").fill(f"{db}_new")
    tab.lose_reply("CREATE DATABASE")
    tab.click("Create")
    tab.sees("the outcome is unknown", tab.dialog)
    tab.tolerate("ERR_CONNECTION_RESET", "409")


@pytest.mark.long
def test_a_double_click_on_commit_leaves_manual_commit_on(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (n INT)")
    tab.open("sql", db=db).page.get_by_label("Manual commit").check()
    tab.run("INSERT INTO t VALUES (1)")
    tab.page.get_by_role("button", name="Commit", exact=True).hover()
    for clicks in (1, 2):
        tab.page.mouse.down(click_count=clicks)
        tab.page.mouse.up(click_count=clicks)
        expect(tab.page.get_by_label("Manual commit")).to_be_checked()
    tab.run("DELETE FROM t")
    tab.sees("Transaction open")
    assert sql("SELECT * FROM t") == ((1,),)
    tab.click("Roll back")
    tab.sees("Manual commit")


@pytest.mark.long
def test_undo_is_offered_only_for_a_statement_with_one_commit(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (n INT)", "CREATE PROCEDURE twice() BEGIN INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); END")
    tab.open("sql", db=db).run("CALL twice()")
    tab.sees("Undo its commits in History")
    expect(tab.page.get_by_role("button", name="Undo")).to_have_count(0)
    tab.run("/* both */ DELETE FROM t")
    tab.click("Undo")
    tab.sees("Puts back 2 rows in 1 table")


@pytest.mark.long
def test_a_restore_counts_and_shows_the_rows_that_it_deletes(tab: Tab, db: str, sql: Sql) -> None:
    ((then,),) = sql("CREATE TABLE t (id INT PRIMARY KEY, n INT) SELECT seq AS id, 1 AS n FROM seq_1_to_303", NOW_US)
    sql("DELETE FROM t WHERE id <= 3", "UPDATE t SET n = 0", "INSERT INTO t SELECT seq, 7 FROM seq_401_to_420")
    tab.open("data", db=db, table="t", at=then, where='[["id", "=", "5"]]').click("Restore the table to this time")
    for text in ("Puts back 303 rows and deletes 20 rows", "3 inserted", "300 changed", "20 deleted", "restores the whole table"):
        tab.sees(text, tab.dialog)
    expect(tab.dialog.locator(".diff > li:nth-child(-n + 20) .mark.removed")).to_have_count(20)
    tab.photograph("restore")
    tab.click("Apply undo")
    tab.sees("Put back 303 rows. Deleted 20 rows.")


@pytest.mark.long
@pytest.mark.parametrize("key", ["PRIMARY KEY", ""], ids=["key", "no key"])
def test_a_comparison_finds_counts_and_filters_all_rows(tab: Tab, db: str, sql: Sql, key: str) -> None:
    ((then,),) = sql(f"CREATE TABLE t (id INT {key}, v TEXT) SELECT seq AS id, 'a' AS v FROM seq_1_to_500", NOW_US)
    sql("UPDATE t SET v = 'b'", "UPDATE t SET v = 'a'", "UPDATE t SET v = 'A' WHERE id = 450")
    listed, each = tab.page.locator(".diff > li"), 1 if key else 2  # without a key, a row is removed and added
    tab.open("data", db=db, table="t", at=then, to="now")
    expect(listed).to_have_text([re.compile("450")] * each)
    sql("UPDATE t SET v = 'c' WHERE id <= 250")
    tab.sees(f"{251 * each} rows differ")
    tab.photograph("compare")
    for _ in range(each):
        expect(listed).to_have_count(200)
        tab.click("Next page")
    expect(listed).to_have_count(251 * each % 200)
    expect(listed.last).to_contain_text("450")
    tab.click("Filter")
    tab.dialog.get_by_label("Value").fill("222")
    tab.click("Apply")
    expect(listed).to_have_text([re.compile("222")] * each)


@pytest.mark.long
def test_no_status_stays_green_when_the_server_pauses_or_stops(visit: Callable[..., Tab]) -> None:
    with (
        faunadb.start() as server,
        Console("console", "--uri", f"mysql://root:{server.password}@127.0.0.1:{server.port}") as console,
    ):
        bases = f"https://127.0.0.1:{faunadb.http_port(server)}/", f"http://127.0.0.1:{console.client.port}/"
        tabs = [visit(base).log_in() for base in bases]

        def all_show(text: str, *, green: int) -> None:
            for tab in tabs:
                tab.sees(text)
                expect(tab.page.locator("main .good")).to_have_count(green)

        all_show("The database is healthy", green=1)
        os.kill(server.process.pid, signal.SIGSTOP)
        try:
            all_show("The server is not answering.", green=0)
            tabs[0].photograph("paused")
        finally:
            os.kill(server.process.pid, signal.SIGCONT)
        all_show("The database is healthy", green=1)
        server.stop()
        all_show("The server is not answering.", green=0)
        for tab in tabs:
            tab.tolerate("ERR_", "503")


@pytest.mark.long
def test_each_page_keeps_its_sql_text(tab: Tab, db: str) -> None:
    editor = tab.open("sql", db=db).page.get_by_role("textbox", name="SQL editor")
    editor.fill("SELECT 'first'")
    second = tab.another().open("sql", db=db)
    second.page.get_by_role("textbox", name="SQL editor").fill("SELECT 'second'")
    until(lambda: "first" in tab.page.evaluate("JSON.stringify(localStorage)"), "the first text is not saved again")
    for each, text in ((tab, "SELECT 'first'"), (second, "SELECT 'second'")):
        each.page.reload()
        expect(each.page.get_by_role("textbox", name="SQL editor")).to_have_text(text)
    third = tab.another().open("sql", db=db)
    for text in ("'first'", "'second'"):
        third.sees(text, third.page.get_by_role("navigation", name="Queries"))

    tab.page.evaluate("window.confirm = (question) => ((window.asked = question), false), 0")
    tab.click("Close the tab")
    assert "Its text will be discarded." in tab.page.evaluate("window.asked")
    expect(editor).to_have_text("SELECT 'first'")


@pytest.mark.long
def test_a_change_is_proved_against_a_kept_checkpoint(tab: Tab, db: str, sql: Sql, visit: Callable[..., Tab]) -> None:
    def file(text: str) -> dict[str, Any]:
        return {"name": "checkpoint.json", "mimeType": "application/json", "buffer": text.encode()}

    def saved(name: str) -> str:
        with tab.page.expect_download() as download:
            tab.click(name)
        return download.value.path().read_text()

    sign = "CALL fauna.checkpoint()"
    ((older,),) = sql("CREATE TABLE t (id INT PRIMARY KEY) SINGLE", sign)
    ((kept,),) = sql("INSERT INTO t VALUES (1)", sign)
    sql("INSERT INTO t VALUES (2)", sign)
    tab.open("data", db=db, table="t", row='["1"]').click("Prove")
    latest = saved("proof.json")
    choose = tab.dialog.get_by_label("Prove it against a checkpoint that you have kept").set_input_files
    choose(file(kept))
    expect(tab.dialog.locator("textarea").nth(1)).to_have_value(kept)
    for_kept = saved("proof.json")
    choose(file(older))
    tab.sees("Your checkpoint is older than the change.")
    tab.sees("The proof is valid.")
    tab.photograph("proof-older")
    consistency, later, for_later = (saved(f"{name}.json") for name in ("consistency", "checkpoint", "proof"))

    def check(on: Tab, proof: str, checkpoint: str, verdict: str) -> None:
        on.page.get_by_role("textbox", name="Proof").fill("")
        on.page.get_by_role("textbox", name="Checkpoint").fill(checkpoint)
        on.page.get_by_role("textbox", name="Proof").fill(proof)
        on.sees(verdict)

    tab.open("trust")
    check(tab, latest, kept, "The proof is valid.")
    header = json.loads(latest)["header"]
    check(tab, latest.replace(header, header.replace(b"root@".hex(), b"eve_@".hex())), kept, "The proof is not valid")
    url = (faunadb.ROOT / "src/fauna/web/console/verify.html").as_uri()
    offline = visit(url, offline=True)
    offline.page.goto(url)
    for proof, checkpoint in ((for_kept, kept), (consistency, older), (for_later, later)):
        check(offline, proof, checkpoint, "The proof is valid.")
    check(offline, latest, kept, "choose Prove again and open this checkpoint there")


@pytest.mark.long
def test_a_backup_restores_its_newest_copy_after_a_file_is_lost(
    tab: Tab, db: str, sql: Sql, server: Server, tmp_path: Path
) -> None:
    def back_up(of: Server, directory: Path, full: int) -> None:
        of.query("CALL fauna.backup(%s, %s)", (str(directory), full))
        until(lambda: of.query("CALL fauna.backup_status()")[0][0] == "done", "the backup has not ended")

    for number, full in enumerate((1, 0, 1)):
        sql(f"CREATE TABLE t{number} (id INT)")
        back_up(server, tmp_path / "own", full)
    min(each for each in (tmp_path / "own").rglob("*") if each.is_file() and "full-1" in str(each)).unlink()
    tab.open("backups", dir=str(tmp_path / "own")).sees("Some runs have problems")
    command = shlex.split(tab.page.get_by_text("faunadb restore").inner_text())
    tab.photograph("backup-with-gap")
    subprocess.run([sys.executable, "-m", "fauna", *command[1:]], cwd=tmp_path, env=faunadb.environment(), check=True)
    with database.connect(path=tmp_path / "restored", database=db) as restored:
        assert len(restored.query("SHOW TABLES")) == 3

    with faunadb.start() as other:
        back_up(other, tmp_path / "other", 1)
    tab.open("backups", dir=str(tmp_path / "other")).sees("not of this database")
    expect(tab.page.get_by_text("faunadb restore")).to_have_count(0)


@pytest.mark.long
def test_history_shows_what_it_costs(tab: Tab, db: str, sql: Sql) -> None:
    for text in (
        "CREATE TABLE costly (v LONGBLOB)",
        "INSERT INTO costly SELECT RANDOM_BYTES(1000) FROM seq_1_to_900",
        "DROP TABLE costly",
    ):
        sql(text)
    page = tab.open("history", db=db).page
    page.get_by_role("button", name="Disk space").click()
    expect(page.get_by_role("row", name=f"{db}.costly dropped")).to_contain_text("forever900")
    page.get_by_role("button", name="Compact").click()
    page.get_by_role("button", name="Start").click()
    tab.sees("Done.")
