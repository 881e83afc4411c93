"""The console shows and exports what is stored, and keeps what the user typed."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.console.browser import Tab, expect
from tests.harness.server import Server

pytestmark = pytest.mark.long
Sql = Callable[..., Any]


@pytest.fixture(scope="module", autouse=True)
def west_of_utc(server: Server) -> Iterator[None]:
    server.query("SET GLOBAL time_zone = '-05:00'")
    yield
    server.query("SET GLOBAL time_zone = DEFAULT")


def test_an_export_is_imported_unchanged(tab: Tab, db: str, sql: Sql, tmp_path: Path) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, stamp TIMESTAMP(3) NULL, s TEXT)", "CREATE TABLE twin LIKE t")
    sql(r"INSERT INTO t VALUES (1, '2026-07-01 12:00:00.123', '\\N'), (2, NULL, 'a;b'), (3, 0, 'c\\')")
    sql("INSERT INTO t (id, s) VALUES (-4, '=1+1'), (5, '''=kept')")
    tab.open("data", db=db, table="t").click("Export")
    with tab.page.expect_download() as download:
        tab.click("Download")
    download.value.save_as(tmp_path / "twin.csv")
    assert '"a;b"' in (tmp_path / "twin.csv").read_text()
    assert "\n-4,,'=1+1\n" in (tmp_path / "twin.csv").read_text()
    tab.click("Import")
    tab.dialog.locator("input[type=file]").set_input_files(tmp_path / "twin.csv")
    tab.dialog.get_by_label("This table exists").check()
    tab.click("Import", tab.dialog)
    tab.sees("Imported 5 rows")
    assert sql("SELECT * FROM twin ORDER BY id") == sql("SELECT * FROM t ORDER BY id")


def test_sorted_pages_without_a_key_have_one_order(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (n INT, tie INT, s CHAR(1), doc JSON, place POINT, e ENUM('a'))")
    sql("INSERT INTO t (n, tie) VALUES " + ", ".join(f"({n * 7 % 450}, 0)" for n in range(450)))
    tab.open("data", db=db, table="t", sort="tie").sees("450 rows", tab.page.locator(".status-line"))
    height = tab.page.locator(".grid-row").first.bounding_box()["height"]
    for boundary in (200, 400):
        tab.page.get_by_role("grid").evaluate("(grid, top) => grid.scrollTop = top", (boundary - 5) * height)
        for row in range(boundary - 2, boundary + 2):
            expect(tab.cell(row, 0)).to_have_text(str(row))


def test_typed_text_survives_scrolling_and_is_committed_by_ctrl_s(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9))")
    sql("INSERT INTO t VALUES " + ", ".join(f"({n}, 'old')" for n in range(150)))
    tab.open("data", db=db, table="t").sees("old")
    grid = tab.page.get_by_role("grid")
    tab.cell(0, 1).dblclick()
    grid.locator("input").fill("first")
    grid.evaluate("grid => grid.scrollTop = grid.scrollHeight")
    tab.cell(149, 1).dblclick()
    grid.locator("input").fill("last")
    tab.page.keyboard.press("Control+s")
    tab.sees("Committed 2 changes.")
    assert sql("SELECT * FROM t WHERE s <> 'old' ORDER BY id") == ((0, "first"), (149, "last"))


def test_versions_are_exact_and_belong_to_the_row(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (stamp TIMESTAMP PRIMARY KEY, f FLOAT)")
    sql("INSERT INTO t VALUES ('2026-07-01 07:00', 5), ('2026-07-01 12:00', 1.2345678)")
    sql("UPDATE t SET f = 1.2345679 WHERE f < 2", "ALTER TABLE t ADD n INT")
    tab.open("data", db=db, table="t").click("Open row 2")
    expect(tab.page.locator("aside del")).to_have_text(["1.2345678"])


def test_history_names_other_databases_and_the_time_zone(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (stamp TIMESTAMP PRIMARY KEY)", "INSERT INTO t VALUES ('2026-07-01 12:00')")
    tab.open("history", db="information_schema").page.get_by_text(f"1 row in {db}.t").click()
    tab.sees("TIMESTAMP values in UTC")
    tab.click("Undo")
    tab.sees("TIMESTAMP values in UTC", tab.dialog)


def test_the_editor_reports_autocommit_warnings_and_time_zones(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (stamp TIMESTAMP)")
    manual = tab.open("sql", db=db).page.get_by_label("Manual commit")
    manual.check()
    tab.run("SET autocommit = 1; SELECT 1 / 0; SELECT * FROM t")
    tab.sees("⚠ SELECT 1 / 0")
    expect(manual).not_to_be_checked()
    tab.click("Export")
    tab.sees("Import reads them as UTC")


def test_a_script_runs_as_it_does_in_the_shell(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (s TEXT, n TINYINT)", "CREATE TABLE seen (total INT, changed INT)")
    tab.open("sql", db=db).run(
        "SELECT @n := seq FROM seq_1_to_30000; SET sql_mode = 'NO_BACKSLASH_ESCAPES';"
        r"INSERT INTO t VALUES ('a\', 1), ('b;', 999); INSERT INTO seen VALUES (@n, ROW_COUNT());" + "DO 0;" * 60
    )
    tab.sees("14 earlier results are not kept")
    tab.sees("⚠ INSERT INTO t")
    assert sql("SELECT s FROM t ORDER BY n") == (("a\\",), ("b;",))
    assert sql("SELECT * FROM seen") == ((30000, 2),)


def test_a_result_is_exported_whole_or_says_that_it_is_not(tab: Tab, db: str) -> None:
    tab.open("sql", db=db).run("SELECT seq, -seq AS seq FROM seq_1_to_2500")
    tab.click("Export")
    tab.dialog.get_by_label("Format").select_option("jsonl")
    with tab.page.expect_download() as download:
        tab.click("Download")
    assert Path(download.value.path()).read_text().splitlines()[2499:] == ['{"seq":2500,"seq_2":-2500}']
    tab.click("Export")
    tab.click("Download")
    tab.sees("Run the statement again, alone, to read the other rows.", tab.dialog)


def test_the_statement_of_a_filter_means_the_same_in_another_zone(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, stamp TIMESTAMP NULL)", "INSERT INTO t VALUES (1, '2026-07-01 12:00:00')")
    tab.open("data", db=db, table="t", where='[["stamp","=","2026-07-01 12:00:00"]]').sees("1 row")
    shown = tab.page.locator(".status-line pre").inner_text()
    tab.open("sql", db=db).run(f"SET time_zone = '+09:00'; {shown}")
    expect(tab.cell(0, 0)).to_have_text("1")


def test_the_option_that_an_import_asks_for_can_be_set(tab: Tab, db: str, sql: Sql, tmp_path: Path) -> None:
    sql("CREATE TABLE other (id INT)")
    (tmp_path / "prices.csv").write_text("zip;price\n10115;1.234\n")
    tab.open("data", db=db, table="other").click("Import")
    tab.dialog.locator("input[type=file]").set_input_files(tmp_path / "prices.csv")
    tab.click("Import", tab.dialog)
    tab.dialog.get_by_label("--decimal").select_option(",")
    tab.problems[:] = [each for each in tab.problems if "/api/import" not in each]  # the browser logs the refusal
    tab.dialog.get_by_label("--type").fill("zip=text")
    tab.photograph("import-options")
    tab.click("Import", tab.dialog)
    tab.sees("Imported 1 row")
    assert sql("SELECT * FROM prices") == (("10115", 1234),)


@pytest.mark.parametrize(
    ("change", "restored"),
    [
        ("RENAME COLUMN a TO z", False), ("RENAME COLUMN a TO b, RENAME COLUMN b TO a", False), ("MODIFY a DECIMAL(8,1)", False),
        ("MODIFY a DECIMAL(9,4), ADD c INT", True),
    ],
)  # fmt: skip
def test_a_version_is_restored_exactly_or_not_at_all(tab: Tab, db: str, sql: Sql, change: str, restored: bool) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, a DECIMAL(8,3), b DECIMAL(8,3), bits BIT(9), at TIMESTAMP(3), raw BLOB, j JSON)")
    sql(
        "INSERT INTO t VALUES (1, 1.255, 2, 5, NOW(3), REPEAT('x', 3000), '[1]')",
        "UPDATE t SET a = 3, b = 4",
        f"ALTER TABLE t {change}",
    )
    tab.open("data", db=db, table="t", row='["1"]')
    tab.click("Restore", tab.page.locator(".versions > li").last)
    if restored:
        tab.click("Restore", tab.dialog)
        tab.sees("Restored the row.")
        assert sql("SELECT a = 1.255 FROM t") == ((1,),)
    else:
        tab.sees("has been renamed or changed since this version")


def test_json_is_exported_as_json(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (j JSON, s TEXT)", "INSERT INTO t VALUES ('[12345678901234567890]', '5')")
    tab.open("data", db=db, table="t").click("Export")
    tab.dialog.get_by_label("Format").select_option("jsonl")
    with tab.page.expect_download() as download:
        tab.click("Download")
    assert Path(download.value.path()).read_text() == '{"j":[12345678901234567890],"s":"5"}\n'


def test_versions_keep_their_values_across_a_change_of_type(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP NULL, f FLOAT, n INT, s VARCHAR(9))")
    sql("INSERT INTO t VALUES (1, '2024-01-01 12:00', 123456.78, 65, 'a')")
    sql("ALTER TABLE t MODIFY at TIMESTAMP(6) NULL, MODIFY f DECIMAL(10,2), MODIFY n BIT(8), MODIFY s VARBINARY(9)")
    sql("UPDATE t SET n = 66, s = x'cafe'")
    tab.open("data", db=db, table="t", row='["1"]')
    versions = tab.page.locator(".versions > li")
    for text in ("2024-01-01 12:00:00", "123456.78"):
        tab.sees(text, versions.last)
    for text in ("66", "0xcafe"):
        tab.sees(text, versions.first)


def test_compare_lists_a_duplicate_that_was_deleted_before_the_key_existed(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (mail VARCHAR(9), name VARCHAR(9))", "INSERT INTO t VALUES ('a', 'Old'), ('a', 'New'), ('b', 'Bob')")
    ((before,),) = sql("SELECT CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 AS SIGNED)")
    sql("DELETE FROM t WHERE name = 'Old'", "ALTER TABLE t ADD PRIMARY KEY (mail)")
    tab.open("data", db=db, table="t", at=str(before), to="now")
    expect(tab.page.locator(".diff > li")).to_have_count(1)
    tab.sees("Old", tab.page.locator(".diff > li"))


def test_row_history_warns_of_a_reused_name(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 1)")
    tab.open("history", db=db, table="t").page.locator(".commit > button[aria-expanded]").first.click()
    tab.page.get_by_role("link", name="Row history").click()
    expect(tab.page.locator(".versions > li")).to_have_count(1)
    expect(tab.page.get_by_text("is not among these versions")).to_have_count(0)
    sql("RENAME TABLE t TO former", "CREATE TABLE t LIKE former", "INSERT INTO t VALUES (1, 500)")
    tab.page.reload()
    tab.sees("is not among these versions")


def test_a_new_row_cannot_be_edited_while_it_is_committed(tab: Tab, db: str, sql: Sql, server: Server) -> None:
    sql("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 1)")
    tab.open("data", db=db, table="t").edit(0, 1, "10")
    tab.click("Add row")
    tab.dialog.get_by_label("v").last.fill("77")
    tab.click("Stage")
    with server.connect(database=db) as holder:
        holder.cursor().execute("BEGIN")
        holder.cursor().execute("SELECT * FROM t WHERE id = 1 FOR UPDATE")
        tab.page.keyboard.press("Control+s")
        tab.sees("Committing…")
        tab.edit(0, 1, "78")
        tab.sees("has been sent already")
    expect(tab.page.locator(".staged")).to_have_count(0)
    assert sql("SELECT v FROM t ORDER BY id") == ((10,), (77,))


def test_an_export_ignores_the_servers_select_limit(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_300", "SET GLOBAL sql_select_limit = 100")
    try:
        tab.open("data", db=db, table="t").click("Export")
        with tab.page.expect_download() as download:
            tab.click("Download")
    finally:
        sql("SET GLOBAL sql_select_limit = DEFAULT")
    assert len(Path(download.value.path()).read_text().split()) == 301


def test_a_filter_keeps_and_shows_pasted_line_breaks(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (s TEXT)", "INSERT INTO t VALUES ('a\nb'), ('a b'), ('ab')")
    tab.open("data", db=db, table="t").sees("3 rows")
    tab.page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    tab.page.evaluate("text => navigator.clipboard.writeText(text)", "a\nb")
    tab.click("Filter")
    tab.dialog.get_by_label("Value").clear()
    tab.dialog.get_by_label("Value").press("Control+v")
    tab.click("Apply")
    expect(tab.page.get_by_role("gridcell")).to_have_text(["a↵b"])
    expect(tab.page.locator(".filter")).to_contain_text("a↵b")


def test_pasted_lines_and_a_key_of_zero_are_stored(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, s TEXT)", "INSERT INTO t VALUES (1, 'old')")
    tab.open("data", db=db, table="t").sees("old")
    tab.page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    tab.page.evaluate("text => navigator.clipboard.writeText(text)", "a\nb")
    tab.cell(0, 1).dblclick()
    tab.page.locator(".grid-row input").press("Control+v")
    tab.click("Add row")
    tab.dialog.get_by_label("id").first.fill("0")
    tab.click("Stage")
    tab.commit()
    assert sql("SELECT * FROM t ORDER BY id") == ((0, None), (1, "a\nb"))


def test_a_grant_joins_the_existing_one_on_a_name_with_an_underscore(tab: Tab, sql: Sql) -> None:
    sql("CREATE DATABASE my_shop", "CREATE USER clerk", "GRANT SELECT ON my_shop.* TO clerk")
    tab.open("access", db="my_shop", account="clerk@%").click("INSERT my_shop.*: not granted")
    tab.click("Grant", tab.dialog)
    tab.sees("GRANT SELECT, INSERT ON `my_shop`.*")


@pytest.mark.parametrize(
    ("steps", "rows"),
    [
        (["ALTER TABLE t MODIFY id VARCHAR(9)", "INSERT INTO t VALUES ('01', '5')"], (("01", "5"), ("1", "7"))),
        (["RENAME TABLE t TO u", "DELETE FROM u", "INSERT INTO u VALUES (1, '7')", "RENAME TABLE u TO t"], ((1, "7"),)),
        (["ALTER TABLE t MODIFY v VARCHAR(3)", "ALTER TABLE t MODIFY v INT"], ((1, 7),)),
    ],
)
def test_a_restore_stores_its_preview(tab: Tab, db: str, sql: Sql, steps: list[str], rows: Any) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, v ENUM('5', '7'))", "INSERT INTO t VALUES (1, '7')", *steps, "UPDATE t SET v = '5'")
    tab.open("data", db=db, table="t", row='["1"]').click("Restore", tab.page.locator(".versions"))
    tab.click("Restore", tab.dialog)
    tab.sees("Restored the row.")
    assert sql("SELECT * FROM t ORDER BY id") == rows


def test_a_restore_that_would_store_an_enums_position_is_refused(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, v ENUM('5', '7'))", "INSERT INTO t VALUES (1, '7')", "UPDATE t SET v = '5'")
    sql("ALTER TABLE t MODIFY v VARCHAR(3)", "ALTER TABLE t MODIFY v INT")
    tab.open("data", db=db, table="t", row='["1"]').click("Restore", tab.page.locator(".versions > li").last)
    tab.click("Restore", tab.dialog)
    tab.sees("has been renamed or changed since this version")
    assert sql("SELECT v FROM t") == ((5,),)


def test_a_binary_filter_matches_whole_bytes(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (b VARBINARY(2) PRIMARY KEY)", "INSERT INTO t VALUES (X'5c61'), (X'c65c')")
    for operator, value, found in (("contains", "c6", "0xc65c"), ("starts with", "5C", "0x5c61")):
        tab.open("data", db=db, table="t", where=f'[["b", "{operator}", "{value}"]]')
        expect(tab.page.get_by_role("gridcell")).to_have_text([f"2 B {found}"])


def test_compare_cancels_equal_rows_of_a_large_table_without_a_key(tab: Tab, db: str, sql: Sql) -> None:
    fill = "INSERT INTO t SELECT seq, 'a', 0.1, POINT(1, 2), '[]', 1, 'x' FROM seq_"
    sql("CREATE TABLE t (n INT, s CHAR(1), f FLOAT, p POINT, j JSON, b BIT, e ENUM('x'))", fill + "1_to_600")
    ((before,),) = sql("SELECT CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 AS SIGNED)")
    sql("DELETE FROM t", fill + "600_to_2", "UPDATE t SET s = 'A' WHERE n = 500")
    expect(tab.open("data", db=db, table="t", at=str(before), to="now").page.locator(".diff .mark")).to_have_text(["−", "−", "+"])


def test_each_editor_tab_keeps_its_database(tab: Tab, db: str) -> None:
    tab.open("sql", db="information_schema").run(f"USE {db}")
    tab.sees("0 rows affected")
    tab.click("New query")
    tab.sees("Results appear here.")
    tab.run("USE mysql")
    tab.sees("0 rows affected")
    tab.page.get_by_role("link", name=f"USE {db}").click()
    expect(tab.page.get_by_role("textbox", name="SQL editor")).to_have_text(f"USE {db}")
    tab.run("SELECT DATABASE()")
    expect(tab.cell(0, 0)).to_have_text(db)
    tab.run(f"DROP DATABASE {db}")
    tab.sees("0 rows affected")
    tab.run("SELECT DATABASE()")
    expect(tab.cell(0, 0)).to_have_text("NULL")


def test_an_old_version_is_not_rounded_to_a_later_float_type(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, a FLOAT, b INT)", "INSERT INTO t VALUES (1, 1.234, 16777217)")
    sql("ALTER TABLE t MODIFY a FLOAT(5,1), MODIFY b FLOAT")
    versions = tab.open("data", db=db, table="t", row='["1"]').page.locator(".versions > li")
    for text in ("1.234", "16777217"):
        tab.sees(text, versions.last)


def test_a_new_row_can_have_the_empty_enum_member(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (e ENUM('x', '') DEFAULT 'x')")
    tab.open("data", db=db, table="t").click("Add row")
    tab.dialog.locator("select").select_option(label="''")
    tab.click("Stage")
    tab.commit()
    assert sql("SELECT e FROM t") == (("",),)


def test_a_filter_finds_a_float_before_and_after_it_gets_a_scale(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (v FLOAT)", "INSERT INTO t VALUES (19.99), (20)")
    ((before,),) = sql("SELECT CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 AS SIGNED)")
    sql("ALTER TABLE t MODIFY v FLOAT(7,2)")
    for time in ({"at": str(before)}, {}):
        tab.open("data", db=db, table="t", where='[["v", "=", "19.99"]]', **time)
        expect(tab.page.get_by_role("gridcell")).to_have_text(["19.99"])


def test_an_edit_without_a_key_follows_its_row_through_a_sort(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (a INT) SINGLE", "INSERT INTO t VALUES (2), (1), (2)")
    tab.open("data", db=db, table="t").edit(0, 0, "7")
    tab.page.get_by_role("columnheader").get_by_role("button").click()
    expect(tab.page.get_by_role("gridcell")).to_have_text(["1", "7", "2"])
    tab.commit()
    assert sql("SELECT a FROM t ORDER BY a") == ((1,), (2,), (7,))


def test_a_cell_can_be_set_back_to_the_value_before_another_clients_change(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY, a TEXT, b INT)", r"INSERT INTO t VALUES (1, 'a\r\nb\nc', 1)")
    tab.open("data", db=db, table="t").edit(0, 1, "A\nb\nC")
    sql("UPDATE t SET b = 5")
    expect(tab.cell(0, 2)).to_have_text("5")
    tab.edit(0, 2, "1")
    tab.click("Commit")
    tab.click("Keep my change")
    tab.click("Commit", tab.dialog)
    expect(tab.page.locator(".staged")).to_have_count(0)
    assert sql("SELECT a, b FROM t") == (("A\r\nb\nC", 1),)


def test_the_selection_stays_with_its_row(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t VALUES (1), (2), (3)")
    tab.open("data", db=db, table="t").cell(1, 0).click()
    selected = tab.page.get_by_role("gridcell", selected=True)
    for deleted, expected in ((1, ["2"]), (2, [])):
        sql(f"DELETE FROM t WHERE id = {deleted}")
        expect(tab.cell(0, 0)).to_have_text(str(deleted + 1))
        expect(selected).to_have_text(expected)


def test_an_account_with_policies_misses_no_rows_and_no_refusal(tab: Tab, db: str, sql: Sql) -> None:
    sql("CREATE TABLE t (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_450", "ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    sql(*[f"CREATE POLICY p{each} ON t FOR {each} USING (TRUE)" for each in ("SELECT", "UPDATE")])
    sql(f"CREATE USER {db} IDENTIFIED BY 'pw'", f"GRANT SELECT, UPDATE, DELETE ON t TO {db}")
    tab.page.goto("about:blank")
    tab.page.context.clear_cookies()
    tab.log_in(db, "pw").open("data", db=db, table="t", sort="id").sees("450 rows")
    sql("DELETE FROM t WHERE id <= 3")
    tab.page.get_by_role("grid").evaluate("grid => grid.scrollTop = 195 * 28")
    expect(tab.cell(200, 0)).to_have_text("204")
    expect(tab.cell(199, 0)).to_have_text("203")
    tab.cell(200, 0).click()
    tab.click("Delete row")
    tab.click("Review")
    tab.click("Commit", tab.dialog)
    tab.sees("A row policy forbids")
    tab.click("Back")
    sql("ALTER TABLE t ADD later INT")
    tab.click("Export")
    tab.click("Download")
    tab.sees("Download it again")
