"""SHOW STATUS counters, per session and global."""

from __future__ import annotations

import socket
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pymysql
import pytest

from tests.drivers.status_counters import READ_BY_TOOLS, gained, status
from tests.harness import Server
from tests.harness.local_cluster import until


@pytest.fixture
def cursor(server: Server) -> Any:
    with server.database("counted"), server.connect(database="counted") as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE t (id INT PRIMARY KEY, v INT)")
        yield cursor


def test_what_tools_read_is_there(cursor: Any) -> None:
    assert set(status(cursor, "GLOBAL")) >= READ_BY_TOOLS
    cursor.execute("SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'UPTIME'")
    assert int(cursor.fetchone()[0]) >= 0


def test_statements_and_rows(cursor: Any) -> None:
    before = status(cursor)
    cursor.execute("INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
    cursor.execute("INSERT INTO t VALUES (4, 4)")
    cursor.execute("REPLACE INTO t VALUES (4, 5)")
    cursor.execute("SELECT * FROM t")
    cursor.execute("SELECT COUNT(*) FROM t")
    cursor.execute("BEGIN")
    cursor.execute("UPDATE t SET v = 9 WHERE id < 3")
    cursor.execute("DELETE FROM t WHERE id = 3")
    cursor.execute("COMMIT")
    cursor.execute("BEGIN")
    cursor.execute("ROLLBACK")
    after = status(cursor)
    commands = ("Com_insert", "Com_replace", "Com_select", "Com_update", "Com_delete", "Com_begin", "Com_commit", "Com_rollback")
    assert gained(before, after, *commands) == [2, 1, 2, 1, 1, 2, 1, 1]
    assert gained(before, after, "Handler_update") == [3]


def test_changes_of_several_tables(cursor: Any) -> None:
    before = status(cursor)
    for sql in (
        "UPDATE t JOIN t AS u USING (id) SET t.v = 1", "DELETE t FROM t JOIN seq_1_to_2 ON id = seq", "DELETE t FROM t",
        "UPDATE t SET v = 1 ORDER BY v LIMIT 1", "DELETE FROM t LIMIT 1",
    ):  # fmt: skip
        cursor.execute(sql)
    assert gained(before, status(cursor), "Com_update_multi", "Com_delete_multi", "Com_update", "Com_delete") == [1, 2, 1, 1]


def test_a_sessions_questions_and_bytes_are_its_own(server: Server, cursor: Any) -> None:
    before = status(cursor)
    server.query(f"SELECT '{'x' * 500_000}' AS x")
    for _ in range(100):
        cursor.execute("SELECT v FROM t WHERE id = 1")
    questions, received, sent = gained(before, status(cursor), "Questions", "Bytes_received", "Bytes_sent")
    assert questions == 101 and 3_000 < received < 10_000 and 3_000 < sent < 100_000


def test_rows_of_all_sessions(server: Server, cursor: Any) -> None:
    """Also of one that is over."""
    before = status(cursor, "GLOBAL")
    with server.connect(database="counted", autocommit=True) as other, other.cursor() as writing:
        writing.execute("INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
        writing.execute("UPDATE t SET v = v + 1")
        writing.execute("DELETE FROM t WHERE id > 1")
    after = status(cursor, "GLOBAL")
    rows = ("Handler_write", "Handler_update", "Handler_delete")
    assert gained(before, after, *rows) == [3, 3, 2]


def test_slow_queries(cursor: Any) -> None:
    before = status(cursor)
    cursor.execute("SET long_query_time = 1")  # more than a busy machine holds up the short ones
    cursor.execute("SELECT SLEEP(1.1)")
    cursor.execute("SELECT 1")
    assert gained(before, status(cursor), "Slow_queries") == [1]
    cursor.execute("SET long_query_time = 60")
    before = status(cursor)
    cursor.execute("SELECT SLEEP(0.1)")
    assert gained(before, status(cursor), "Slow_queries") == [0]


def test_clients_that_went_without_a_word(server: Server, cursor: Any) -> None:
    before = status(cursor, "GLOBAL")
    connection = server.connect()
    assert isinstance(connection, pymysql.Connection)
    connection._sock.shutdown(socket.SHUT_RDWR)  # type: ignore[attr-defined]
    connection._force_close()  # type: ignore[no-untyped-call]
    server.connect().close()
    until(lambda: status(cursor, "GLOBAL")["Aborted_clients"] != before["Aborted_clients"], "it is not missed")
    assert gained(before, status(cursor, "GLOBAL"), "Aborted_clients", "Connections") == [1, 2]


def test_flush_status_resets_the_counters(cursor: Any) -> None:
    cursor.execute("SELECT 1")
    on_server = int(status(cursor, "GLOBAL")["Com_select"])
    cursor.execute("FLUSH STATUS")
    assert status(cursor)["Com_select"] == "0"
    assert int(status(cursor, "GLOBAL")["Com_select"]) >= on_server


def test_waits_for_rows_and_deadlocks(server: Server, cursor: Any) -> None:
    cursor.execute("INSERT INTO t VALUES (1, 1), (2, 2)")
    before = status(cursor, "GLOBAL")
    with (
        server.connect(database="counted", autocommit=False) as one,
        server.connect(database="counted", autocommit=False) as other,
        ThreadPoolExecutor(1) as thread,
    ):
        one.query("UPDATE t SET v = 10 WHERE id = 1")
        other.query("UPDATE t SET v = 20 WHERE id = 2")
        waiting = thread.submit(other.query, "UPDATE t SET v = 20 WHERE id = 1")
        while status(cursor, "GLOBAL")["Innodb_row_lock_current_waits"] != "1":
            assert not waiting.done()
        with pytest.raises(pymysql.MySQLError, match="1213"):
            one.query("UPDATE t SET v = 10 WHERE id = 2")
        waiting.result()
    after = status(cursor, "GLOBAL")
    assert gained(before, after, "Innodb_deadlocks", "Innodb_row_lock_current_waits") == [1, 0]
    assert gained(before, after, "Innodb_row_lock_waits")[0] >= 1
