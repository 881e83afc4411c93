"""A server's audit trail: contents, read access, tampering, and durability after a kill."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import apsw
import pymysql
import pytest

from tests.harness import Server, faunadb

SECRET = "geheim-4711"


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with faunadb.start("--server-audit-logging", "on") as started:
        started.query("CREATE DATABASE shop")
        yield started


def records(server: Server, condition: str, columns: str = "event, object, outcome", *, enough: int = 1) -> list[tuple[Any, ...]]:
    """Wait for enough matching records and return them; logins and reads are recorded asynchronously."""
    deadline = time.monotonic() + 20
    while True:
        found = list(server.query(f"SELECT {columns} FROM fauna.audit WHERE {condition} ORDER BY id"))
        if len(found) >= enough or time.monotonic() > deadline:
            return found
        time.sleep(0.1)


def refused(server: Server, **options: Any) -> int:
    with pytest.raises(pymysql.MySQLError) as problem:
        server.connect(**options)
    return int(problem.value.args[0])


def test_log_ins_and_failures(server: Server) -> None:
    server.query("CREATE USER ann@'%%' IDENTIFIED BY %s", (SECRET,))
    server.query("SELECT 1", user="ann", password=SECRET)
    assert refused(server, user="ann", password="wrong") == refused(server, user="nobody", password="x") == 1045
    came = records(server, "user = 'ann'", "event, host, connection > 0, outcome", enough=3)
    assert sorted(came) == [
        ("CONNECT", "localhost", 1, "OK"), ("DISCONNECT", "localhost", 1, "OK"), ("FAILED_CONNECT", "localhost", 0, "ERROR 1045"),
    ]  # fmt: skip
    assert records(server, "user = 'nobody'") == [("FAILED_CONNECT", "", "ERROR 1045")]


def test_definitions_and_rights_are_sealed_with_what_they_do(server: Server) -> None:
    server.query("CREATE TABLE shop.t (a INT PRIMARY KEY)")
    server.query("GRANT SELECT ON shop.t TO ann@'%%'", ())
    found = records(server, "object IN ('shop.t', 'ann@%') AND event LIKE 'QUERY%'", "event, object, outcome, id")
    assert [each[:3] for each in found][-2:] == [("QUERY_DDL", "shop.t", "OK"), ("QUERY_DCL", "ann@%", "OK")]
    for *_, number in found[-2:]:
        block = server.query(
            "SELECT user, changes FROM fauna.blocks WHERE time >= (SELECT time FROM fauna.audit WHERE id = %s) LIMIT 1", (number,)
        )
        assert block[0][0] == "root@localhost" and block[0][1] > 1


def test_by_rule_statements_and_no_secret(server: Server) -> None:
    server.query("CREATE TABLE shop.users (id INT PRIMARY KEY, password VARCHAR(99) HASHED)")
    server.query("CREATE TABLE shop.other (id INT PRIMARY KEY, word VARCHAR(99))")
    server.query("SET GLOBAL server_audit_events = 'CONNECT,QUERY_DDL,QUERY_DCL,QUERY_DML', server_audit_incl_tables = 'shop.*'")
    try:
        with contextlib.closing(server.connect(database="shop", autocommit=False)) as connection, connection.cursor() as cursor:
            cursor.execute("INSERT INTO users VALUES (1, %s)", (SECRET,))
            cursor.execute("INSERT INTO other VALUES (1, 'plain')")
            cursor.execute("SELECT id FROM users WHERE id = 1 AND password = %s", (SECRET,))
            connection.commit()
            cursor.execute("UPDATE other SET word = 'undone'")
            connection.rollback()
            with pytest.raises(pymysql.MySQLError):
                cursor.execute("INSERT INTO other VALUES (1, 'twice')")
        found = records(server, "event = 'QUERY_DML'", "object, statement, outcome", enough=5)
        assert sorted(found) == [
            ("shop.other", "INSERT INTO other VALUES (1, 'plain')", "OK"),
            ("shop.other", "INSERT INTO other VALUES (1, 'twice')", "ERROR 1062"),
            ("shop.other", "UPDATE other SET word = 'undone'", "ROLLED BACK"),
            ("shop.users", "INSERT INTO users VALUES ('<secret>', '<secret>')", "OK"),
            ("shop.users", "SELECT id FROM users WHERE id = '<secret>' AND password = '<secret>'", "OK"),
        ]
    finally:
        server.query("SET GLOBAL server_audit_events = DEFAULT, server_audit_incl_tables = ''")
    assert server.query("SELECT COUNT(*) FROM fauna.audit WHERE statement LIKE %s", (f"%{SECRET}%",)) == ((0,),)


def test_who_may_read_and_nobody_writes(server: Server) -> None:
    server.query("CREATE USER auditor@'%%' IDENTIFIED BY 'aB3-auditor', clerk@'%%' IDENTIFIED BY 'aB3-clerk'", ())
    server.query("GRANT SELECT ON fauna.audit TO auditor@'%%'", ())
    server.query("GRANT ALL ON shop.* TO clerk@'%%'", ())
    assert server.query("SELECT COUNT(*) > 0 FROM fauna.audit", user="auditor", password="aB3-auditor") == ((1,),)
    with pytest.raises(pymysql.MySQLError, match="1142"):
        server.query("SELECT COUNT(*) FROM fauna.audit", user="clerk", password="aB3-clerk")
    denied = records(server, "user = 'clerk' AND outcome = 'ERROR 1142'", "statement")
    assert denied == [("SELECT COUNT(*) FROM fauna.audit",)]
    for text in (
        "DELETE FROM fauna.audit", "UPDATE fauna.audit SET user = 'x'", "TRUNCATE fauna.audit", "DROP TABLE fauna.audit",
        "INSERT INTO fauna.audit SELECT * FROM fauna.audit", "RENAME TABLE fauna.audit TO shop.audit", "DROP DATABASE fauna",
        "ALTER TABLE fauna.audit DROP COLUMN user", "FLASHBACK TABLE fauna.audit TO TIMESTAMP '2020-01-01'",
        "CREATE TABLE shop.child (id BIGINT PRIMARY KEY, FOREIGN KEY (id) REFERENCES fauna.audit (id))",
    ):  # fmt: skip
        with pytest.raises(pymysql.MySQLError, match="1044|1005"):
            server.query(text)


def test_a_changed_record_is_found_and_named_and_a_kill_loses_no_change() -> None:
    with faunadb.start("--server-audit-logging", "on", "--server-audit-events", "") as server:
        server.query("CREATE DATABASE shop")
        server.query("CREATE TABLE shop.t (a INT PRIMARY KEY)")
        with contextlib.closing(server.connect()) as connection, connection.cursor() as cursor:
            for n in range(20):
                cursor.execute("INSERT INTO shop.t VALUES (%s)", (n,))
            server.kill()
        server.restart()
        assert server.query("SELECT COUNT(*) FROM shop.t") == ((20,),)
        found = "SELECT COUNT(*) FROM fauna.audit WHERE statement LIKE 'INSERT INTO shop.t%%' AND outcome = 'OK'"
        assert server.query(found, ()) == ((20,),)
        (number, physical) = (
            server.query("SELECT id FROM fauna.audit WHERE statement = 'INSERT INTO shop.t VALUES (7)'")[0][0],
            "",
        )
        assert server.stop() == 0
        assert verified(server.directory) == []
        with contextlib.closing(apsw.Connection(str(server.directory / "shard-0.db"))) as file:
            for (name,) in file.execute("SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB 't[0-9]*'").fetchall():
                if len(file.execute(f"PRAGMA table_info({name})").fetchall()) == 10:
                    physical = name
            file.execute(f"UPDATE {physical} SET c3 = 'somebody else' WHERE c1 = ?", (number,))
        problems = verified(server.directory)
        assert [each["table"] for each in problems] == ["fauna.audit"] and str(number) in problems[0]["key"]


def verified(data: Path) -> list[dict[str, Any]]:
    """Return the findings of `faunadb verify`."""
    line = [sys.executable, "-m", "fauna", "verify", "--data", str(data), "--json"]
    done = subprocess.run(line, capture_output=True, text=True, check=False, env=faunadb.environment())
    found: list[dict[str, Any]] = json.loads(done.stdout)["findings"]
    return found
