"""Statement digests, the slow log, JSON logs, health checks and metrics of a standalone server."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from typing import Any

import pymysql
import pytest

from fauna import native
from fauna.wire import protocol
from tests.harness import Server, faunadb
from tests.harness.local_cluster import until
from tests.harness.monitoring import health, scrape
from tests.native.batches import execute, prepare, send
from tests.native.conversation import Client

SELECTS = 'faunadb_statement_duration_seconds_count{kind="select"}'


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with faunadb.start("--shards", "1", "--log-format", "json", "--slow-query-log") as started:
        started.query("CREATE DATABASE d")
        started.query("CREATE TABLE d.t (id INT PRIMARY KEY, s VARCHAR(20))")
        started.query("INSERT INTO d.t VALUES (1, 'a'), (2, 'b')")
        yield started


def digest(server: Server, text: str) -> dict[str, Any]:
    [row] = server.query("SELECT * FROM fauna.statements WHERE statement = %s", (text,), cursorclass=pymysql.cursors.DictCursor)
    return row


def test_every_way_of_running_a_statement_counts_in_one_digest(server: Server) -> None:
    port = faunadb.http_port(server)
    before = scrape(port)[SELECTS]
    with Client(server, protocol.CLIENT_DEPRECATE_EOF) as client:
        number = prepare(client, "SELECT s FROM d.t WHERE id = ?")
        for key in range(200):
            execute(client, number, key)
        for key in range(200):
            send(client, f"SELECT s FROM d.t WHERE id = {key}")
        send(client, "SELECT s  FROM d.t /* a comment */ WHERE id = 'one';")
    assert scrape(port)[SELECTS] == before + 401
    row = digest(server, "SELECT s FROM d.t WHERE id = ?")
    assert (row["database"], row["count"], row["errors"]) == (None, 401, 0)
    assert 0 < row["p50_ms"] <= row["p95_ms"] <= row["p99_ms"] <= row["max_ms"] <= row["total_ms"]
    if native.HAS_SOCKET_THREADS:
        assert int(server.query("SHOW GLOBAL STATUS LIKE 'Fauna_reader_thread_selects'")[0][1]) > 100


def test_a_server_reports_its_free_disk_space(server: Server) -> None:
    assert scrape(faunadb.http_port(server))["faunadb_node_disk_free_bytes"] > 1 << 20


def test_lock_waits_and_streamed_rows_are_timed(server: Server) -> None:
    with server.connect() as holder:
        holder.query("BEGIN")
        holder.query("UPDATE d.t SET s = 'held' WHERE id = 1")
        release = threading.Timer(0.6, holder.rollback)
        release.start()
        server.query("DELETE FROM d.t WHERE id = 1 AND s = 'held' OR id = 1")
        release.join()
    waited = digest(server, "DELETE FROM d.t WHERE id = ? AND s = ? OR id = ?")
    assert waited["count"] == 1 and waited["max_ms"] > 100
    server.query("SELECT SLEEP(IF(seq = 3000, 0.1, 0)), REPEAT('x', 500) FROM d.seq_1_to_3000")
    assert digest(server, "SELECT SLEEP(IF(seq = ?, ?, ?)), REPEAT(?, ?) FROM d.seq_1_to_3000")["max_ms"] >= 100


def test_errors_count_and_no_secret_is_kept(server: Server) -> None:
    with server.connect(client_flag=protocol.CLIENT_MULTI_STATEMENTS) as connection:
        connection.query("SET long_query_time = 0")
        for text in ("INSERT INTO d.t VALUES (7, 'hunter2'), (2, NULL)", "CREATE USER bob IDENTIFIED BY hunter2"):
            with pytest.raises(pymysql.MySQLError):
                connection.query(text)
        connection.query("CREATE USER ann IDENTIFIED BY 'hunter2'; DO 'hunter2'")
        connection.next_result()
    assert digest(server, "INSERT INTO d.t VALUES (...)")["errors"] == 1
    assert digest(server, "(not valid SQL)")["errors"] == 1
    until(lambda: "DO ?" in "".join(server.output), "the slow log lacks a statement")
    slow = [entry for line in server.output if line.startswith("{") and (entry := json.loads(line))["logger"] == "fauna.slow"]
    assert [(each["statement"], each["errno"], each["user"]) for each in slow[1:]] == [
        ("INSERT INTO d.t VALUES (...)", 1062, "root"),
        ("(not valid SQL)", 1064, "root"),
        ("CREATE USER ann IDENTIFIED BY ?", 0, "root"),
        ("DO ?", 0, "root"),
    ]
    assert "hunter2" not in str([server.output, server.query("SELECT * FROM fauna.statements")])


@pytest.mark.parametrize("mode", ["ANSI_QUOTES", "NO_BACKSLASH_ESCAPES"])
def test_a_change_of_quoting_exposes_no_literal(server: Server, mode: str) -> None:
    with server.connect() as connection:
        connection.query(rf"""SET sql_mode = '{mode}', @{mode} = "hunter3", @b = 'O\'B', @c = 'hunter3', @d = 'O\'N'""")
        connection.query("SET sql_mode = 'ANSI_QUOTES'")
        connection.query('SELECT 1 FROM "d"."t"')
    assert digest(server, 'SELECT ? FROM "d"."t"')["count"]
    assert "hunter3" not in str(server.query("SELECT * FROM fauna.statements"))


def test_the_slow_log_can_be_switched_off(server: Server) -> None:
    with server.connect() as connection:
        for text in ("SET long_query_time = 0", "SET GLOBAL slow_query_log = OFF", "DO PI()", "SET GLOBAL slow_query_log = ON"):
            connection.query(text)
    until(lambda: "slow_query_log = ON" in "".join(server.output), "the slow log stays off")
    assert "PI()" not in "".join(server.output)


def test_the_digests_need_select_and_process(server: Server) -> None:
    server.query("CREATE USER eve IDENTIFIED BY 'pw'")
    for granted, errno in (("USAGE ON *.*", 1142), ("SELECT ON fauna.statements", 1227)):
        server.query(f"GRANT {granted} TO eve")
        with pytest.raises(pymysql.MySQLError) as refused:
            server.query("SELECT * FROM fauna.statements", user="eve", password="pw")
        assert refused.value.args[0] == errno
    server.query("GRANT PROCESS ON *.* TO eve")
    assert server.query("SELECT * FROM fauna.statements", user="eve", password="pw")


def test_health_checks(server: Server) -> None:
    for path in ("/health", "/healthz", "/readyz"):
        assert health(faunadb.http_port(server), path) == (200, {"status": "ok"})
