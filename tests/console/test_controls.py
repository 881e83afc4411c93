"""The controls of the Structure, Activity, Access and SQL screens, and how screens follow a changing table."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from tests.api.client import Console
from tests.console.browser import Tab, expect
from tests.harness import faunadb
from tests.harness.local_cluster import until
from tests.harness.server import PASSWORD, Server

pytestmark = pytest.mark.long
Sql = Callable[..., Any]
Visit = Callable[..., Tab]
SECRET = "a long password"


def confirm(tab: Tab, button: str) -> None:
    tab.click(button, tab.dialog)
    expect(tab.dialog).to_have_count(0)


def remote_console(server: Server) -> Console:
    return Console("console", "--uri", f"mysql://root:{PASSWORD}@127.0.0.1:{server.port}")


def test_foreign_keys_and_types_are_changed_and_the_diagram_follows(tab: Tab, db: str, sql: Sql, axe: str) -> None:
    sql("CREATE TABLE p (id INT PRIMARY KEY, code VARCHAR(9) COLLATE utf8mb4_bin NOT NULL DEFAULT '7' COMMENT 'a, b')")
    tab.open("data", db=db).click("New table")
    tab.dialog.get_by_label("Name").fill("c")
    tab.dialog.get_by_label("Column").last.fill("owner")
    tab.dialog.get_by_label("Type").last.fill("INT")

    def choose_key() -> None:
        tab.click("Add foreign key")
        tab.dialog.get_by_role("checkbox", name="owner").check()
        tab.dialog.get_by_label("References").select_option("p")

    choose_key()
    tab.inspect("new-table", axe)
    confirm(tab, "Create")
    keys = "SELECT CONSTRAINT_NAME FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = DATABASE()"
    tab.open("data", db=db, table="c", tab="structure")
    tab.click(f"Drop {sql(keys)[0][0]}", tab.page.get_by_role("group", name="Foreign keys"))
    confirm(tab, "Drop")
    assert not sql(keys)
    choose_key()
    confirm(tab, "Add")
    assert sql(keys)

    tab.open("data", db=db, table="p", tab="structure").click("Change the type of code")
    tab.dialog.get_by_label("Type").fill("BIGINT")
    confirm(tab, "Change")
    assert "`code` bigint(20) NOT NULL DEFAULT 7 COMMENT 'a, b'" in sql("SHOW CREATE TABLE p")[0][1]
    expect(tab.open("data", db=db, table="p", tab="diagram").page.locator(".entity .index")).to_have_count(1)
    sql("ALTER TABLE p ADD UNIQUE (code)")
    expect(tab.page.locator(".entity .index", has_text="UNIQUE")).to_contain_text("code")
    tab.inspect("indexes", axe)


@pytest.mark.parametrize(
    ("held", "wanted"),
    [("LOCK TABLES t WRITE", "SELECT * FROM t"), ("DO GET_LOCK('job', 0)", "DO GET_LOCK('job', 300)")],
)
def test_the_holder_of_a_lock_is_shown_and_killed(tab: Tab, db: str, sql: Sql, server: Server, held: str, wanted: str) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY)")
    with ThreadPoolExecutor() as threads, server.connect(database=db) as holder:
        holder.cursor().execute(held)
        waiting = threads.submit(sql, wanted)
        row = tab.open("activity").page.get_by_role("row").filter(has_text="blocks 1 session")
        tab.click(f"Kill session {holder.thread_id()}", row)
        confirm(tab, "Kill")
        waiting.result()


def test_a_granted_role_applies_at_login_and_can_be_removed(tab: Tab, db: str, sql: Sql, server: Server) -> None:
    sql(
        "CREATE TABLE t (id INT)",
        "CREATE ROLE reader",
        "GRANT SELECT ON t TO reader",
        f"CREATE USER rita IDENTIFIED BY '{SECRET}'",
    )
    tab.open("access", db="fauna", account="rita@%").page.get_by_label("Database", exact=True).select_option(db)
    expect(tab.page.get_by_role("heading", name="rita@%")).to_be_visible()
    tab.click("Grant a role")
    confirm(tab, "Grant")
    expect(tab.page.get_by_label("SELECT t: granted")).to_be_visible()
    assert server.query(f"SELECT COUNT(*) FROM {db}.t", user="rita", password=SECRET) == ((0,),)
    sql("SET DEFAULT ROLE NONE FOR rita")
    expect(tab.page.get_by_label("SELECT t: not granted")).to_be_visible()
    tab.click("Activate at login")
    confirm(tab, "Apply")
    tab.sees("active at login")
    tab.click("Remove the role")
    confirm(tab, "Apply")
    assert "reader" not in str(sql("SHOW GRANTS FOR rita"))
    tab.click("Set password")
    tab.dialog.get_by_label("New password").fill("another ' \\ password")
    confirm(tab, "Apply")
    assert server.query("SELECT 1", user="rita", password="another ' \\ password")


@pytest.mark.parametrize("is_remote", [False, True])
def test_an_expired_password_is_changed(visit: Visit, base: str, server: Server, is_remote: bool) -> None:
    def change(current: str, new: str) -> None:
        for label, text in (("Current password", current), ("New password", new), ("Repeat it", new)):
            tab.page.get_by_label(label).fill(text)
        tab.page.keyboard.press("Enter")

    user = f"old{is_remote:d}"
    server.query(f"CREATE USER {user} IDENTIFIED BY '{SECRET}' PASSWORD EXPIRE")
    with remote_console(server) as console:
        tab = visit(f"http://127.0.0.1:{console.client.port}/" if is_remote else base)
        tab.page.goto(tab.base)
        tab.page.get_by_label("User").fill(user)
        tab.page.get_by_label("Password").fill(SECRET)
        tab.click("Log in")
        change("wrong", "a second ' \\ password")
        tab.sees("The user name or the password is wrong.")
        change(SECRET, "a second ' \\ password")
        tab.sees("The charts need the PROCESS privilege.")
        tab.click(user)
        tab.click("Change password")
        change("a second ' \\ password", "a third password")
        tab.sees("Done.")
        assert server.query("SELECT 1", user=user, password="a third password")
        server.query(f"ALTER USER {user} ACCOUNT LOCK")
        tab.sees("Your login has ended")
        tab.tolerate("401", "403")


def test_the_proof_checker_is_saved_under_its_name(tab: Tab) -> None:
    with tab.open("trust").page.expect_download() as saved:
        tab.page.get_by_role("link", name="verify.html").click()
    assert saved.value.suggested_filename == "verify.html"


@pytest.mark.skipif(not shutil.which("curl"), reason="curl is not installed")
@pytest.mark.parametrize("is_remote", [False, True])
def test_the_command_of_a_new_token_works(visit: Visit, base: str, server: Server, is_remote: bool) -> None:
    with remote_console(server) as console:
        tab = visit(f"http://127.0.0.1:{console.client.port}/" if is_remote else base).log_in()
        tab.open("access", tab="tokens").click("New token")
        tab.dialog.get_by_label("Name").fill("script")
        tab.page.keyboard.press("Enter")
        tab.sees("Copy the token now.")
        tab.page.keyboard.press("Enter")
        command = tab.dialog.locator("pre", has_text="curl").inner_text()
        tab.page.goto("about:blank")
    assert f" {base}api/query " in command
    assert json.loads(subprocess.check_output(f"{command} --noproxy '*' -sS", shell=True))["results"][0]["rows"]


def test_the_audit_trail_has_one_record_of_a_login_and_pages(visit: Visit) -> None:
    with faunadb.start("--server-audit-logging", "on") as server, server.connect() as connection, connection.cursor() as cursor:
        cursor.execute(f"CREATE USER ann IDENTIFIED BY '{SECRET}'")
        cursor.execute("GRANT ALL ON *.* TO ann")
        tab = visit(f"https://127.0.0.1:{faunadb.http_port(server)}/").log_in("ann", SECRET)
        tab.open("activity").settle()
        for _ in range(110):
            server.query("DO 0")
        until(lambda: cursor.execute("SELECT 1 FROM fauna.audit WHERE event LIKE '%CONNECT'") > 220, "the records are missing")
        assert cursor.execute("SELECT 1 FROM fauna.audit WHERE user = 'ann'") == 1
        tab.open("access", tab="audit").page.get_by_role("link", name="Older").click()
        tab.sees("CREATE USER")
        tab.page.goto("about:blank")


def test_the_grid_follows_changes_of_its_table(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, a INT, b VARCHAR(9))", "INSERT INTO t VALUES (1, 2, '5'), (2, 1, '6')")
    tab.open("data", db=db, table="t", sort="a", where='[["b", "≠", "x"]]')
    expect(tab.cell(0, 0)).to_have_text("2")
    expect(tab.page.get_by_role("slider", name="Time")).to_be_visible()
    sql("ALTER TABLE t RENAME COLUMN a TO z, MODIFY b INT")
    tab.sees("The filter on b is not applied.")
    expect(tab.cell(0, 0)).to_have_text("1")
    tab.click("Remove the filter on b")
    expect(tab.page.locator("main .notice")).to_have_count(0)
    sql("DROP TABLE t")
    tab.sees("The table t was dropped at")


def test_a_refused_row_is_marked_and_errors_are_in_view(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (n TINYINT)")
    tab.open("data", db=db, table="t")
    for value in (1, 2, 3, 400, 5):
        tab.click("Add row")
        tab.dialog.get_by_label("n ·").fill(str(value))
        confirm(tab, "Stage")
    tab.click("Commit")
    expect(tab.dialog.locator(".diff > li").nth(3)).to_contain_text(re.compile("Out of range value for column 'n'$"))
    tab.click("Back")
    expect(tab.page.locator(".grid-row.refused")).to_contain_text("400")
    tab.click("Discard")
    tab.click("New table")
    tab.dialog.get_by_label("Name").fill("u")
    for number in range(12):
        tab.dialog.get_by_label("Column").last.fill(f"c{number}")
        tab.click("Add column")
    tab.dialog.get_by_label("Type").first.fill("WRONG")
    tab.click("Create")
    expect(tab.dialog.get_by_role("alert")).to_be_in_viewport(ratio=0.9)


def test_the_undo_toast_leaves_the_next_commit_free_and_a_value_is_pasted(visit: Visit, base: str, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t VALUES (1, 0)")
    tab = visit(base, viewport={"width": 600, "height": 760}, permissions=["clipboard-write"]).log_in()
    tab.open("data", db=db, table="t").edit(0, 1, "1")
    tab.commit()
    tab.page.evaluate("navigator.clipboard.writeText('2\\n')")
    tab.cell(0, 1).click()
    tab.page.keyboard.press("Control+v")
    toast, bar = (tab.page.locator(each).bounding_box() for each in (".toast", ".staged"))
    assert toast["y"] + toast["height"] < bar["y"]
    tab.commit()
    assert sql("SELECT n FROM t") == ((2,),)


def test_a_date_filters_its_day_and_back_returns_to_the_row(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE p (id INT PRIMARY KEY, at DATETIME)", "INSERT INTO p VALUES (1, '2024-02-01 23:30'), (2, '2024-02-02')")
    sql("CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id))")
    sql("INSERT INTO c VALUES " + ", ".join(f"({n}, 1)" for n in range(500)))
    expect(tab.open("data", db=db, table="p", where='[["at", "=", "2024-02-01"]]').page.locator(".row-count")).to_have_text(
        "1 row"
    )
    tab.open("data", db=db, table="c").sees("500 rows")
    tab.cell(0, 1).click(position={"x": 8, "y": 12})
    tab.page.keyboard.press("Control+End")
    tab.cell(499, 1).get_by_role("link").click()
    expect(tab.page.get_by_role("grid", name="Rows of p")).to_be_visible()
    tab.page.go_back()
    expect(tab.cell(499, 1)).to_be_in_viewport()


def test_the_sql_screen_reports_what_it_did(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t VALUES (1), (2), (3)")
    for script, text in {
        "DO 1; SELECT * FROM absent; DO 2; DO 3": "The 2 statements after it were not run.",
        "BEGIN; ROLLBACK": "Rolled back.",
        "BEGIN; COMMIT": "Committed.",
        "ANALYZE SELECT * FROM t": "measured:",
    }.items():
        tab.open("sql", db=db).run(script)
        tab.sees(text)


def test_a_time_is_typed_over_in_history(tab: Tab, db: str) -> None:
    field = tab.open("history", db=db, since="1700000000000000").page.get_by_label("From")
    field.click(position={"x": 14, "y": 12})
    tab.page.keyboard.type("02012024")
    expect(field).to_have_value("2024-02-01T22:13:20")
    expect(tab.page).to_have_url(re.compile("since=1706825600000000"))


def test_kill_is_on_the_screen_of_a_phone(visit: Visit, base: str, server: Server) -> None:
    with server.connect() as other:
        tab = visit(base, viewport={"width": 390, "height": 720}).log_in().open("activity")
        box = tab.page.get_by_role("button", name=f"Kill session {other.thread_id()}").bounding_box()
        assert box["x"] + box["width"] <= 390
