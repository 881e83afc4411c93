"""Statement routing on a query node: forwarded unchanged, handled locally, or refused."""

from __future__ import annotations

from typing import Any

import pymysql
import pytest

from tests.harness.statements import run
from tests.router.cluster import Cluster


def test_rows_and_errors_are_the_servers(client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(20))", "INSERT INTO t VALUES (1, 'ü'), (2, NULL)")
    assert run(client, "SELECT * FROM t ORDER BY id") == ((1, "ü"), (2, None))
    with pytest.raises(pymysql.err.IntegrityError, match="Duplicate entry '1' for key 'PRIMARY'"):
        run(client, "INSERT INTO t VALUES (1, 'x')")
    assert run(client, "SELECT 1") == ((1,),)


def test_who_asks_is_known_here(group: Cluster, client: pymysql.Connection) -> None:
    [[number, user]] = run(client, "SELECT CONNECTION_ID(), USER()")
    assert (number, user) == (client.thread_id(), "root@localhost")


def test_what_is_set_is_set_there(client: pymysql.Connection) -> None:
    run(client, "SET @a = 5, @b = 'x', sql_mode = CONCAT(@@sql_mode, ',ANSI_QUOTES'), autocommit = 0")
    assert run(client, 'SELECT @a + 1, @b AS "b", @@autocommit') == ((6, "x", 0),)
    run(client, "CREATE TABLE t (a INT)", "INSERT INTO t VALUES (7)", "SET @c = (SELECT MAX(a) FROM t)")
    assert run(client, "SELECT @c") == ((7,),)


@pytest.mark.parametrize(
    "statement",
    [
        "SET sql_log_bin = 0", "SET SESSION server_id = 7", "SET gtid_seq_no = 1", "SET GLOBAL read_only = 0", "SHUTDOWN",
        "STOP SLAVE", "CHANGE MASTER TO master_host = 'x'", "RESET MASTER", "PURGE BINARY LOGS TO 'x'",
        "SELECT * FROM fauna.blocks", "SELECT * FROM t FOR SYSTEM_TIME AS OF NOW()", "FLASHBACK TABLE t TO TIMESTAMP NOW()",
        "INSTALL SONAME 'x'", "SELECT 1; SET sql_log_bin = 0",
    ],
)  # fmt: skip
def test_what_steers_the_servers_is_refused(client: pymysql.Connection, statement: str) -> None:
    with pytest.raises(pymysql.MySQLError) as refused:
        run(client, statement)
    assert refused.value.args[0] in (1235, 1193, 1064)
    assert run(client, "SELECT 1") == ((1,),)


def test_several_statements_in_a_text(group: Cluster) -> None:
    several = pymysql.constants.CLIENT.MULTI_STATEMENTS
    with group.node.connect(database="relay", client_flag=several) as client, client.cursor() as cursor:
        cursor.execute("CREATE TABLE t (a INT); INSERT INTO t VALUES (1), (2); SELECT a FROM t; SELECT 7")
        found = [cursor.fetchall()]
        while cursor.nextset():
            found.append(cursor.fetchall())
    assert [list(rows) for rows in found] == [[], [], [(1,), (2,)], [(7,)]]


def test_a_large_result_and_a_large_statement(client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (a LONGTEXT)")
    large = "ab'c" * 2_500_000
    with client.cursor() as cursor:
        cursor.execute("INSERT INTO t VALUES (%s)", (large,))
        cursor.execute("SELECT REPEAT(a, 2) FROM t UNION ALL SELECT 'x'")  # a row of more than one packet
        assert cursor.fetchall() == ((large * 2,), ("x",))


def test_a_file_is_loaded(group: Cluster, tmp_path: Any) -> None:
    path = tmp_path / "rows.csv"
    path.write_text("".join(f"{number}\tname {number}\n" for number in range(50_000)))
    with group.node.connect(database="relay", local_infile=True) as client:
        run(client, "CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(20))", f"LOAD DATA LOCAL INFILE '{path}' INTO TABLE t")
        assert run(client, "SELECT COUNT(*), MAX(name) FROM t") == ((50_000, "name 9999"),)


@pytest.mark.parametrize("command", [b"\x0e", b"\x1b\x01\x00"], ids=["COM_PING", "COM_SET_OPTION"])
def test_a_client_is_served_after_a_command_that_waits_for_the_server(client: pymysql.Connection, command: bytes) -> None:
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "BEGIN", "INSERT INTO t VALUES (1)")
    raw: Any = client
    raw._read_timeout = 10
    raw._execute_command(command[0], command[1:])
    raw._read_packet()
    assert run(client, "SELECT id FROM t") == ((1,),)


@pytest.mark.parametrize(
    ("column", "exact"),
    [
        ("FLOAT DEFAULT 1.2345678", 1.2345677614212036), ("FLOAT ZEROFILL DEFAULT 16777216", 16777216),
        ("FLOAT(9, 2) DEFAULT -1.25", -1.25), ("FLOAT DEFAULT 3.402823466e38", 3.4028234663852886e38),
    ],
)  # fmt: skip
def test_a_float_default_keeps_its_digits(client: pymysql.Connection, column: str, exact: float) -> None:
    assert run(client, f"CREATE TABLE t (f {column})", "INSERT INTO t VALUES ()", "SELECT f + 0e0 FROM t") == ((exact,),)


@pytest.mark.parametrize(
    ("literal", "stored"),
    [
        ("_latin1 x'e9'", "E9"), ("_latin1'é'", "C3A9"), ("_latin1 0x275c62", "275C62"), (r"_latin1'\n'", "0A"), ("_latin1'a'", "61"),
        ("_binary'é'", "C3A9"), ("_ucs2 x'0041'", "0041"), ("_utf8mb4 x'f09f9880275c'", "F09F9880275C"),
    ],
)  # fmt: skip
def test_a_literal_with_an_introducer_keeps_its_bytes_in_a_table(client: pymysql.Connection, literal: str, stored: str) -> None:
    value = f"CONCAT(s, HEX({literal}))"
    run(
        client,
        f"CREATE TABLE t (s TEXT, d TEXT DEFAULT ({value}), g TEXT AS ({value}) STORED, CHECK ({value} = '{stored}')) CHARSET utf8mb4",
    )
    assert run(client, "INSERT INTO t (s) VALUES ('')", "SELECT d, g FROM t") == ((stored, stored),)


def test_a_cast_in_a_view_keeps_its_collation(client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (s TEXT)", "INSERT INTO t VALUES ('a')")
    view = "CREATE VIEW v AS SELECT CAST(s AS CHAR CHARSET utf8mb4 COLLATE utf8mb4_bin) = 'A' FROM t"
    assert run(client, view, "SELECT * FROM v") == ((0,),)


def test_a_statement_without_tables_keeps_passed_through_warnings(client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (a INT PRIMARY KEY)", "INSERT INTO t VALUES (1)")
    assert run(client, "SELECT a / 0 FROM t", "SELECT 1", "SHOW WARNINGS") == (("Warning", 1365, "Division by 0"),)


def test_a_read_only_transaction_refuses_temporary_ddl_that_changes_nothing(client: pymysql.Connection) -> None:
    run(client, "CREATE TEMPORARY TABLE own (a INT)", "START TRANSACTION READ ONLY")
    for statement in (
        "DROP TEMPORARY TABLE IF EXISTS missing",
        "DROP TEMPORARY TABLE missing",
        "CREATE TEMPORARY TABLE IF NOT EXISTS own (a INT)",
    ):
        with pytest.raises(pymysql.MySQLError, match="1792"):
            run(client, statement)


# Every row of an INSERT counts for its route and its privileges, although a digest covers only the first.
def test_a_later_row_reads_a_user_variable(client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (v INT)", "SET @a = 7", "INSERT INTO t VALUES (1), (NULL)", "INSERT INTO t VALUES (2), (@a)")
    assert run(client, "SELECT v FROM t ORDER BY v") == ((None,), (1,), (2,), (7,))


@pytest.mark.parametrize(("value", "errno"), [("(SELECT v FROM hidden)", 1142), ("f()", 1370), ("NEXTVAL(s)", 1142)])
def test_a_later_row_needs_its_privileges(group: Cluster, client: pymysql.Connection, value: str, errno: int) -> None:
    run(client, "CREATE TABLE t (v INT)", "CREATE TABLE hidden AS SELECT 42 AS v", "CREATE SEQUENCE s")
    run(client, "CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 42")
    run(client, "CREATE OR REPLACE USER clerk IDENTIFIED BY 'pw'", "GRANT SELECT, INSERT ON relay.t TO clerk")
    with group.node.connect(user="clerk", password="pw", database="relay", autocommit=True) as clerk:
        run(clerk, "INSERT INTO t VALUES (1)")
        with pytest.raises(pymysql.MySQLError) as raised:
            run(clerk, f"INSERT INTO t VALUES (2), ({value})")
        assert raised.value.args[0] == errno
        assert run(clerk, "SELECT v FROM t") == ((1,),)
    run(client, "DROP USER clerk")
