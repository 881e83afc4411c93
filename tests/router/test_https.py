"""SQL over HTTPS on a query node behaves as on a standalone server."""

from __future__ import annotations

import json
from typing import Any

import pytest

from fauna.cluster.topology import State
from tests.router.cluster import Cluster
from tests.router.https import request


def ask(group: Cluster, sql: str, *params: object, user: str = "root") -> tuple[int, list[Any]]:
    return request(group, "POST", "/query", json.dumps({"sql": sql, "params": params, "database": "relay"}).encode(), user)


def test_health(group: Cluster) -> None:
    assert request(group, "GET", "/health") == (200, [{"status": "ok"}])
    assert request(group, "GET", "/changes")[0] == 501


def test_rows_come_as_from_a_server(group: Cluster) -> None:
    ask(group, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20), price DECIMAL(9,2), doc JSON, b BLOB, "
               "at DATETIME, f FLOAT, u BIGINT UNSIGNED, e ENUM('x', 'y'), t TEXT)")  # fmt: skip
    values = ("O'Brien; --", 4.5, '{"a": [1, 2.5]}', {"base64": "AP8="}, "2026-11-01 12:00:00", 0.1, 1 << 63, "y", "é")
    status, [told] = ask(group, "INSERT INTO t VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?)", *values)
    assert (status, told["done"]["affected_rows"], told["done"]["insert_id"]) == (200, 1, 1)
    status, [head, row, done] = ask(group, "SELECT * FROM t WHERE id = ?", 1)
    types = ["int", "varchar", "decimal", "json", "blob", "datetime", "float", "bigint", "enum", "text"]
    assert [column["type"] for column in head["columns"]] == types
    assert row == [1, "O'Brien; --", "4.50", {"a": [1, 2.5]}, "AP8=", "2026-11-01 12:00:00", 0.1, 1 << 63, "y", "é"]
    assert done == {"done": {"rows": 1, "warnings": 0, "more": False}}


def test_what_the_node_answers_itself_and_what_it_refuses(group: Cluster) -> None:
    assert ask(group, "SELECT CURRENT_USER()")[1][1] == ["root@%"]
    assert ask(group, "SET @a = 1")[0] == 200
    status, [problem] = ask(group, "SELECT * FROM nowhere")
    assert (status, problem["error"]["errno"]) == (404, 1146)
    assert ask(group, "SHOW BINARY LOGS")[1][0]["error"]["errno"] == 1235


@pytest.mark.parametrize("statement", ["SELECT a FROM secret", "DELETE FROM secret"])
def test_rights_hold(group: Cluster, statement: str) -> None:
    for each in ("CREATE TABLE secret (a INT)", "CREATE OR REPLACE USER joe IDENTIFIED BY 'x'", "CREATE TABLE open_ (a INT)",
                 "GRANT SELECT ON relay.open_ TO joe"):  # fmt: skip
        assert ask(group, each)[0] == 200
    assert ask(group, "SELECT a FROM open_", user="joe")[0] == 200
    status, [problem] = ask(group, statement, user="joe")
    assert (status, problem["error"]["errno"]) == (403, 1142)


def test_expressions_of_long_text_bits_and_points(group: Cluster) -> None:
    ask(group, "CREATE TABLE t (b BIT(10), x TEXT, j JSON)")
    ask(group, """INSERT INTO t VALUES (513, 'a', '{"a": 1}')""")
    status, [_, row, _] = ask(group, "SELECT b, MAX(b), UPPER(x), JSON_EXTRACT(j, '$.a'), @unset, ST_AsText(POINT(1, 2)) FROM t")
    assert (status, row) == (200, [513, 513, "A", 1, None, "POINT(1 2)"])
    assert ask(group, "SELECT POINT(0, 0)")[1][1] == ["AAAAAAEBAAAAAAAAAAAAAAAAAAAAAAAAAA=="]


@pytest.mark.parametrize("setting", ["sql_select_limit = 0", "character_set_connection = utf16"])
def test_internal_queries_do_not_depend_on_the_clients_settings(group: Cluster, setting: str) -> None:
    ask(group, "CREATE TABLE t SELECT 7 AS a")
    group.publish(State.OPEN, with_replica=True)
    try:
        with group.node.connect(database="relay") as client, client.cursor() as cursor:
            cursor.execute(f"SET read_from = 'replica', {setting}")
            cursor.execute("UPDATE t SET a = 8")
            assert [cursor.execute(f"SELECT {value} FROM t WHERE a = 8 LIMIT 1") for value in ("a", "@unset")] == [1, 1]
            for change in ("time_zone = _ascii'+05:00'", "time_zone = SYSTEM", "sql_mode = ANSI", "lc_time_names = de_DE"):
                cursor.execute(f"SET {change}")
                assert cursor.execute("SELECT a FROM t LIMIT 1") == 1
    finally:
        group.publish(State.OPEN)


def test_a_session_whose_first_query_goes_to_a_replica(group: Cluster) -> None:
    ask(group, "CREATE TABLE t SELECT 7 AS a")
    group.publish(State.OPEN, with_replica=True)
    group.node.query("SET GLOBAL read_from = 'replica'")
    try:
        assert ask(group, "SELECT a FROM t")[1][1] == [7]
    finally:
        group.node.query("SET GLOBAL read_from = 'primary'")
        group.publish(State.OPEN)


@pytest.mark.parametrize(
    "sql",
    ["SELECT b FROM t UNION ALL SELECT b FROM t", "SELECT MAX(b) FROM t GROUP BY id", "SELECT * FROM v", "SELECT b + 0 FROM t",
     "SELECT * FROM (SELECT (SELECT b FROM t) c FROM t) x", "DELETE FROM t RETURNING COALESCE(b)"],
)  # fmt: skip
def test_bits_that_resemble_digits(group: Cluster, sql: str) -> None:
    for each in (
        "CREATE TABLE t (id INT, b BIT(8))",
        "INSERT INTO t VALUES (1, 53)",
        "CREATE VIEW v AS SELECT COALESCE(b) FROM t",
    ):
        ask(group, each)
    assert ask(group, sql)[1][1] == [53]


def test_an_error_after_the_first_result_is_counted(group: Cluster) -> None:
    ask(group, "CREATE PROCEDURE late() BEGIN SELECT 1; SIGNAL SQLSTATE '45000'; END")
    errors = "SELECT COALESCE(SUM(errors), 0) FROM fauna.statements"
    [[before]] = group.node.query(errors)
    assert ask(group, "CALL late()")[1][-1]["error"]["errno"] == 1644
    assert group.node.query(errors) == ((before + 1,),)
