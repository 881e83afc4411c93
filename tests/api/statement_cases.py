"""Statements, cursors, sessions and cancellation. `test_statements` and `test_cluster` run these with their own `api`."""

from __future__ import annotations

import pytest

from tests.api.client import Client, reply_on
from tests.harness.local_cluster import until

DIGITS = "(SELECT 0 n " + " ".join(f"UNION ALL SELECT {n}" for n in range(1, 10)) + ")"
ENDLESS = ", ".join(f"{DIGITS} {alias}" for alias in "abcdefghijkl")
EXACT = {
    "BIGINT": "-9223372036854775807",
    "BIGINT UNSIGNED": "18446744073709551615",
    "DECIMAL(65,30)": "12345678901234567890123456789012345.000000000000000000000000000010",
    "DECIMAL(10,2)": "9.50",
    "DOUBLE": "0.30000000000000004",
    "FLOAT": "0.1",
    "INT(5) UNSIGNED ZEROFILL": "00042",
    "DATETIME(6)": "2026-03-29 02:30:00.000010",
    "TIMESTAMP(3) NULL": "2026-10-25 01:30:00.120",
    "TIME(2)": "-838:59:59.00",
    "DATE": "0001-01-01",
    "YEAR": "1901",
    "JSON": '{"n": 12345678901234567890.10,  "s": "\\u00e9\\\\"}',
    "VARCHAR(40)": "<b>' \" \\ \0 😀 ",
    "ENUM('a','b')": "b",
    "TEXT": "",
    "BLOB": {"hex": "00ff27005c80"},
    "BINARY(3)": {"hex": "610000"},
    "BIT(10)": {"hex": "0201"},
}


@pytest.fixture
def db(api: Client, name: str) -> str:
    api.query(f"CREATE DATABASE {name}")
    api.query("CREATE TABLE t (id INT PRIMARY KEY, v INT)", database=name)
    api.query("INSERT INTO t VALUES (1, 10), (2, 20)", database=name)
    return name


def is_running(api: Client, text: str) -> bool:
    return any((row[7] or "").startswith(text[:80]) for row in api.rows("SHOW FULL PROCESSLIST"))


def test_values_are_exact_text_and_survive_an_edit_of_another_cell(api: Client, db: str) -> None:
    columns = ", ".join(f"c{n} {sql_type}" for n, sql_type in enumerate(EXACT))
    api.query(f"CREATE TABLE e (id INT PRIMARY KEY, v INT, {columns})", database=db)
    api.query(f"INSERT INTO e VALUES (1, NULL{', ?' * len(EXACT)})", *EXACT.values(), database=db)
    assert api.query("UPDATE e SET v = ? WHERE id = ?", None, 1, database=db)["results"][0]["matched_rows"] == 1
    [result] = api.query("SELECT * FROM e", database=db)["results"]
    assert result["rows"] == [["1", None, *(value["hex"] if isinstance(value, dict) else value for value in EXACT.values())]]
    assert [column["binary"] for column in result["columns"][2:]] == [isinstance(value, dict) for value in EXACT.values()]
    assert result["columns"][0] == {
        "name": "id", "type": "int", "binary": False, "numeric": True, "nullable": False, "database": db, "table": "e", "column": "id",
    }  # fmt: skip


def test_json_numbers_in_parameters_keep_their_digits(api: Client) -> None:
    body = b'{"sql": "SELECT ?, ?, ?", "params": [18446744073709551615, 0.10000000000000000001, true]}'
    assert api.ok("POST", "/api/query", body)["results"][0]["rows"] == [["18446744073709551615", "0.10000000000000000001", "1"]]


def test_an_error_has_a_status_unless_it_is_wanted_inline(api: Client, db: str) -> None:
    assert api.ask("POST", "/api/query", {"sql": f"SELECT * FROM {db}.missing"}).refusal == (404, 1146)
    assert api.ask("POST", "/api/query", {"sql": "SELECT 1; SELECT 2"}).refusal == (400, 1064)
    assert api.ask("POST", "/api/query", {"sql": "SELECT ?, ?", "params": [1]}).refusal == (400, 1210)
    assert api.errno("INSERT INTO t VALUES (1, 1)", database=db) == 1062


@pytest.mark.parametrize("page_rows", [7000, 10_000])
def test_a_cursor_returns_every_row_once(api: Client, page_rows: int) -> None:
    number = "a.n * 1000 + b.n * 100 + c.n * 10 + d.n"
    sql = f"SELECT {number}, REPEAT('x', 300) FROM {DIGITS} a, {DIGITS} b, {DIGITS} c, {DIGITS} d ORDER BY 1"
    pages = [api.query(sql, rows=page_rows)]
    while pages[-1]["cursor"]:
        pages.append(api.ok("POST", f"/api/cursors/{pages[-1]['cursor']}", {"rows": page_rows}))
    assert [row[0] for page in pages for row in page["results"][0]["rows"]] == [str(n) for n in range(10_000)]
    assert [page["results"][0]["continued"] for page in pages] == ([False, True] if page_rows < 10_000 else [False])


def test_a_cursor_ends_when_closed_or_replaced(api: Client, db: str) -> None:
    session = api.session(database=db)
    sql = f"SELECT REPEAT('x', 200) FROM t, {ENDLESS}"
    for more in ({"database": db}, {"session": session}):
        cursor = api.query(sql, rows=1, **more)["cursor"]
        api.ok("DELETE", f"/api/cursors/{cursor}")
        assert api.ask("POST", f"/api/cursors/{cursor}").refusal == (404, 2006)
    cursor = api.query(sql, rows=1, session=session)["cursor"]
    assert api.rows("SELECT COUNT(*) FROM t", session=session) == [["2"]]
    assert api.ask("POST", f"/api/cursors/{cursor}").refusal == (404, 2006)


def test_a_procedure_has_several_results(api: Client, db: str) -> None:
    api.query("CREATE PROCEDURE p() BEGIN SELECT id FROM t ORDER BY id; SELECT 'b'; END", database=db)
    first = api.query("CALL p()", database=db, rows=1)
    rest = api.ok("POST", f"/api/cursors/{first['cursor']}")
    assert [each["rows"] for each in first["results"] + rest["results"]] == [[["1"]], [["2"]], [["b"]], []]


def test_a_transaction_spans_the_requests_of_a_session(api: Client, db: str) -> None:
    session = api.session(database=db)
    assert api.query("BEGIN", session=session)["in_transaction"]
    assert api.query("UPDATE t SET v = 11 WHERE id = 1", session=session)["in_transaction"]
    assert api.rows(f"SELECT v FROM {db}.t WHERE id = 1") == [["10"]]
    assert not api.query("COMMIT", session=session)["in_transaction"]
    assert api.query("USE information_schema", session=session)["database"] == "information_schema"
    for sql in ("BEGIN", f"DELETE FROM {db}.t"):
        api.query(sql, session=session)
    api.ok("DELETE", f"/api/sessions/{session}")
    assert api.rows(f"SELECT v FROM {db}.t ORDER BY id") == [["11"], ["20"]]
    assert api.ask("POST", "/api/query", {"sql": "SELECT 1", "session": session}).refusal == (404, 2006)


def test_a_batch_stops_at_its_first_error_and_an_open_transaction_is_reported(api: Client, db: str) -> None:
    def batch(*statements: str) -> dict:
        body = {"statements": [{"sql": each} for each in statements], "database": db, "rows": 1, "inline_errors": True}
        return api.ok("POST", "/api/batch", body)

    page = batch("BEGIN", "SELECT id FROM t ORDER BY id", "DELETE FROM t WHERE id = 2", "INSERT INTO t VALUES (1, 0)", "COMMIT")
    assert [(each["statement"], each["rows"], each["truncated"]) for each in page["results"]] == [
        (0, [], False), (1, [["1"]], True), (2, [], False),
    ]  # fmt: skip
    assert (page["error"]["errno"], page["failed_statement"]) == (1062, 3)
    assert batch("SET completion_type = 1", "BEGIN", "COMMIT")["error"] is None
    assert "rolled back" in batch("BEGIN", "DELETE FROM t")["error"]["message"]
    page = batch("SELECT IF(seq = 9000, (SELECT id FROM t WHERE id < seq), 1) FROM seq_1_to_9000", "DELETE FROM t")
    assert (page["error"]["errno"], page["failed_statement"]) == (1242, 0)
    assert api.rows(f"SELECT COUNT(*) FROM {db}.t") == [["2"]]


@pytest.mark.parametrize(
    ids=["lock", "work"],
    argnames="waits",
    argvalues=["UPDATE t SET v = 12 WHERE id = 1", f"SELECT SUM(MD5(a.n + l.n + v)) FROM t, {ENDLESS}"],
)
def test_cancel_ends_the_statement_and_keeps_the_session(api: Client, db: str, waits: str) -> None:
    holder, session = api.session(database=db), api.session(database=db)
    for sql in ("BEGIN", "UPDATE t SET v = 11 WHERE id = 1"):
        api.query(sql, session=holder)
    waiting = api.send("POST", "/api/query", {"sql": waits, "session": session})
    until(lambda: is_running(api, waits), "the statement did not begin")
    assert api.ask("POST", "/api/query", {"sql": "SELECT 1", "session": session}).refusal == (409, 2014)
    api.ok("POST", f"/api/sessions/{session}/cancel")
    assert reply_on(waiting).refusal == (400, 1317)
    waiting.close()
    assert api.rows("SELECT v FROM t WHERE id = 1", session=session) == [["10"]]
    for each in (holder, session):
        api.ok("DELETE", f"/api/sessions/{each}")


def test_cancel_between_two_pages_ends_the_cursor(api: Client, db: str) -> None:
    session = api.session(database=db)
    cursor = api.query("SELECT 1 UNION SELECT 2", session=session, rows=1)["cursor"]
    api.ok("POST", f"/api/sessions/{session}/cancel")
    assert api.ask("POST", f"/api/cursors/{cursor}", {}).refusal == (400, 1317)
    assert api.rows("SELECT 3", session=session) == [["3"]]
    api.ok("DELETE", f"/api/sessions/{session}")


def test_parameters_have_the_connections_collation(api: Client) -> None:
    session = api.session()
    api.query("SET NAMES utf8mb4 COLLATE utf8mb4_bin", session=session)
    assert api.rows("SELECT ? = ?", "a", "A", session=session) == [["0"]]
    api.ok("DELETE", f"/api/sessions/{session}")


def test_a_disconnect_cancels_the_statement(api: Client, name: str) -> None:
    sql = f"SELECT SLEEP(600) AS {name}"
    waiting = api.send("POST", "/api/query", {"sql": sql})
    until(lambda: is_running(api, sql), "the statement did not begin")
    waiting.close()
    until(lambda: not is_running(api, sql), "the statement goes on")


def test_a_closed_tab_ends_its_statement_and_its_transaction(api: Client, db: str) -> None:
    with api.events() as events:
        session = api.session(database=db, stream=events.next("hello")["stream"])
        for sql in ("BEGIN", "UPDATE t SET v = 0"):
            api.query(sql, session=session)
        waiting = api.send("POST", "/api/query", {"sql": f"SELECT SLEEP(600) AS {db}", "session": session})
        until(lambda: is_running(api, f"SELECT SLEEP(600) AS {db}"), "the statement did not begin")
    reply_on(waiting)
    waiting.close()
    assert api.rows(f"SELECT v FROM {db}.t ORDER BY id FOR UPDATE") == [["10"], ["20"]]


def test_kill_ends_a_session(api: Client, db: str) -> None:
    opened = api.ok("POST", "/api/sessions", {"database": db})
    for sql in ("BEGIN", "UPDATE t SET v = 0"):
        api.query(sql, session=opened["id"])
    api.query(f"KILL {opened['connection_id']}")
    assert api.rows(f"SELECT v FROM {db}.t ORDER BY id FOR UPDATE") == [["10"], ["20"]]
    assert api.ask("POST", "/api/query", {"sql": "COMMIT", "session": opened["id"]}).json["error"]["errno"] in (1927, 2006, 2013)


def test_an_upload_is_imported_completely_or_not_at_all(api: Client, db: str) -> None:
    lines = "".join(f"{n};Zoë {n};{n},50\n" for n in range(1, 6001))
    report = api.ok("POST", f"/api/import?database={db}&table=people&primary_key=id", f"id;name;due\n{lines}".encode())
    assert (report["tables"][0]["name"], report["tables"][0]["rows"]) == ("people", 6000)
    assert api.rows(f"SELECT * FROM {db}.people WHERE id = 7") == [["7", "Zoë 7", "7.50"]]
    refused = api.ask("POST", f"/api/import?database={db}&table=t&add=true&name=more.csv", b"id,v\n3,30\n1,0\n")
    assert 400 <= refused.status < 500 and "Duplicate" in refused.json["error"]["message"]
    assert api.rows(f"SELECT COUNT(*) FROM {db}.t") == [["2"]]


def test_the_last_page_has_the_warnings_and_the_modes_of_the_session(api: Client, db: str) -> None:
    session = api.session(database=db)
    page = api.query("SELECT id + '1x' FROM t", session=session, rows=1)
    assert (page["conditions"], page["autocommit"], page["backslash_escapes"]) == ([], True, True)
    conditions = api.ok("POST", f"/api/cursors/{page['cursor']}")["conditions"]
    assert {(each["level"], each["errno"]) for each in conditions} == {("Warning", 1292)}
    assert [each["errno"] for each in api.query("INSERT IGNORE INTO t VALUES (1, 1)", session=session)["conditions"]] == [1062]
    page = api.query("SET autocommit = 0, sql_mode = 'NO_BACKSLASH_ESCAPES'", session=session)
    assert (page["conditions"], page["autocommit"], page["backslash_escapes"]) == ([], False, False)
    api.ok("DELETE", f"/api/sessions/{session}")


def test_a_procedure_runs_to_its_end_when_its_cursor_is_closed(api: Client, db: str) -> None:
    api.query("CREATE PROCEDURE late() BEGIN SELECT * FROM t; INSERT INTO t VALUES (9, 9); END", database=db)
    api.ok("DELETE", f"/api/cursors/{api.query('CALL late()', database=db, rows=1)['cursor']}")
    again = api.ask("DELETE", f"/api/cursors/{api.query('CALL late()', database=db, rows=1)['cursor']}")
    assert again.json["error"]["errno"] == 1062


def test_the_state_is_current_after_a_result_set_or_an_error(api: Client, db: str) -> None:
    session = api.session(database=db)
    api.query("SET autocommit = 0", session=session)
    assert api.query("INSERT INTO t VALUES (7, 7) RETURNING id", session=session)["in_transaction"]
    assert not api.query("CREATE TABLE t (n INT)", session=session, inline_errors=True)["in_transaction"]
    api.query("UPDATE t SET v = 0", session=session)
    assert api.rows("SELECT ROW_COUNT(), ?", 1.5e-50, session=session) == [["3", "1.5e-50"]]
    api.ok("DELETE", f"/api/sessions/{session}")


def test_a_parameter_is_not_part_of_the_text(api: Client, db: str) -> None:
    result = api.query("SELECT ? 'x', ? FROM t WHERE id = ?", "a", "b", 1, database=db)["results"][0]
    assert ([each["name"] for each in result["columns"]], result["rows"]) == (["x", "?"], [["a", "b"]])
    assert api.rows(f"SELECT id FROM {db}.t WHERE id = 0--? AND id < 9", 1) == [["1"]]
    result = api.query("SELECT (SELECT 1 FROM t LIMIT 1) AS one, ? FROM t", "a", database=db)["results"][0]
    assert result["columns"][1]["name"] == "?"


def test_counts_and_warnings_last_until_the_next_request(api: Client, db: str) -> None:
    session = api.session(database=db)
    api.query("CREATE PROCEDURE counts() SELECT ROW_COUNT(), FOUND_ROWS()", session=session)
    api.query("SELECT SQL_CALC_FOUND_ROWS * FROM t LIMIT 1", session=session)
    assert api.rows("CALL counts()", session=session) == [["-1", "2"]]
    assert len(api.query("UPDATE IGNORE t SET v = CONCAT(v + 1, 'x')", session=session)["conditions"]) == 2
    assert api.rows("CALL counts()", session=session)[0][0] == "2"
    api.query("DO 1 / 0", session=session)
    assert api.rows("SHOW WARNINGS", session=session)[0][1] == "1365"
    api.ok("DELETE", f"/api/sessions/{session}")


def test_a_repeated_request_does_not_run_twice(api: Client, db: str) -> None:
    session = api.session(database=db)
    body = {"sql": "UPDATE t SET v = v + 1", "session": session, "sequence": 7}
    assert [api.ask("POST", "/api/query", body).status for _ in range(2)] == [200, 409]
    assert api.rows("SELECT SUM(v) FROM t", session=session, sequence=8) == [["32"]]
    api.ok("DELETE", f"/api/sessions/{session}")
