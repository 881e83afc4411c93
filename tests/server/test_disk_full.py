"""A full disk: each statement answers or fails with 1021, the server goes on, and a start on it reads."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import pymysql
import pytest

from tests.harness import Server, faunadb
from tests.harness.monitoring import health

ROWS = 30
READS = (
    "SELECT COUNT(*) FROM t", "SELECT v FROM t ORDER BY v, id DESC LIMIT 2", "SELECT * FROM t WHERE id = 1 FOR UPDATE", "SHOW TABLES", "EXPLAIN SELECT * FROM t",
    "SELECT COUNT(*) FROM information_schema.COLUMNS", "CALL fauna.verify()", "CALL fauna.changes('start', 5, 0, NULL)", "SELECT COUNT(*) FROM fauna.transactions",
)  # fmt: skip
OF_THE_PAST = (
    "SELECT COUNT(*) FROM t FOR SYSTEM_TIME AS OF '{then}'", "SET STATEMENT system_versioning_asof = '{then}' FOR SELECT COUNT(*) FROM t", "CALL fauna.history('t', 1)",
    "SELECT COUNT(*) FROM t FOR SYSTEM_TIME AS OF NOW(6)", "FLASHBACK TABLE t TO TIMESTAMP '{then}'", "CALL fauna.prune()",
)  # fmt: skip
WRITES = (
    "INSERT INTO t VALUES (NULL, REPEAT('x', 60000))", "INSERT INTO t SELECT NULL, v FROM t", "UPDATE t SET v = CONCAT(v, REPEAT('y', 9000))",
    "REPLACE INTO t VALUES (1, REPEAT('z', 60000))", "INSERT INTO t VALUES (1, 'x') ON DUPLICATE KEY UPDATE v = REPEAT('q', 60000)",
    "CREATE TABLE n AS SELECT * FROM t", "ALTER TABLE t ADD c INT DEFAULT 5", "CREATE INDEX i ON t (v(200))", "CREATE VIEW w AS SELECT * FROM t", "CREATE PROCEDURE p() SELECT 1",
    "CREATE DATABASE other", "CREATE SEQUENCE s", "TRUNCATE TABLE u", "RENAME TABLE u TO u2", "SET PASSWORD = PASSWORD('another')", "CALL fauna.checkpoint()", "CALL fauna.shards_add(1)",
    "CREATE TEMPORARY TABLE tt AS SELECT * FROM t",
)  # fmt: skip


def fill(disk: Path) -> None:
    """Leave not a byte."""
    with (disk / "ballast").open("ab", buffering=0) as file:
        for size in (1 << 20, 4096, 1):
            with suppress(OSError):
                while True:
                    file.write(b"x" * size)


def answers(server: Server, statements: Iterable[str], disk: Path) -> dict[str, int]:
    """The error number of each, 0 when it has been answered."""
    found = {}
    with server.connect(database="test") as connection, connection.cursor() as cursor:
        for sql in statements:
            fill(disk)
            try:
                cursor.execute(sql)
                cursor.fetchall()
                found[sql] = 0
            except pymysql.MySQLError as problem:
                found[sql] = problem.args[0]
    return found


@pytest.mark.timeout(180)
@pytest.mark.parametrize("shards", [pytest.param(1, marks=pytest.mark.long), 4])
def test_statements_and_starts(small_disk: Path, shards: int) -> None:
    data = small_disk / "data"
    with faunadb.start("--shards", str(shards), data=data) as server:
        server.query("CREATE DATABASE test")
        with server.connect(database="test") as connection, connection.cursor() as cursor:
            cursor.execute("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT)")
            cursor.execute("CREATE TABLE u (id INT PRIMARY KEY)")
            cursor.executemany("INSERT INTO t VALUES (NULL, REPEAT('a', %s))", [(3000 + n,) for n in range(ROWS)])
            cursor.execute("SELECT NOW(6)")
            [(then,)] = cursor.fetchall()
            cursor.execute("UPDATE t SET v = 'b' WHERE id < 9")
        past = [sql.format(then=then) for sql in OF_THE_PAST]
        assert answers(server, READS, small_disk) == dict.fromkeys(READS, 0)
        assert set(answers(server, past, small_disk).values()) <= {0, 1021}
        assert answers(server, WRITES, small_disk) == dict.fromkeys(WRITES, 1021)
        assert server.query("SELECT COUNT(*) FROM t", database="test") == ((ROWS,),)
        fill(small_disk)
        assert health(faunadb.http_port(server)) == (
            503,
            {"status": "unavailable", "reason": "the disk is full, so writes are refused"},
        )
        assert health(faunadb.http_port(server), "/healthz")[0] == 200
        assert 1 <= sum("is full: writes fail" in line for line in server.output) <= 3
        for end in (server.kill, server.stop):
            fill(small_disk)
            end()
            fill(small_disk)
            server.restart()
            assert server.query("SELECT COUNT(*), SUM(v = 'b') FROM t", database="test") == ((ROWS, 8),)
            assert set(answers(server, past[:3], small_disk).values()) <= {0, 1021}
        (small_disk / "ballast").unlink()
        assert health(faunadb.http_port(server)) == (200, {"status": "ok"})
        server.query("INSERT INTO t VALUES (NULL, 'after')", database="test")
        assert server.query(past[0], database="test") == ((ROWS,),)
        server.stop()
        fill(small_disk)
        try:  # the logs have gone with the stop: there may be no room to make them
            server.restart()
            assert server.query("SELECT COUNT(*) FROM t", database="test") == ((ROWS + 1,),)
        except RuntimeError:
            assert len(server.output) == 1 and "is full" in server.output[0] and "free a few megabytes" in server.output[0]
        (small_disk / "ballast").unlink()
        server.restart()
        assert server.query("SELECT COUNT(*) FROM t", database="test") == ((ROWS + 1,),)


def test_a_transaction_that_is_lost_says_so(small_disk: Path) -> None:
    """A client that continues after the error knows what is stored."""
    with faunadb.start(data=small_disk / "data") as server:
        server.query("CREATE DATABASE test")
        with server.connect(database="test") as connection, connection.cursor() as cursor:
            cursor.execute("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v LONGTEXT)")
            cursor.executemany("INSERT INTO t VALUES (NULL, %s)", [("a" * 1000,)] * 60)
            cursor.execute("BEGIN")
            cursor.execute("UPDATE t SET v = CONCAT('b', v) WHERE id > 3")
            fill(small_disk)
            with pytest.raises(pymysql.MySQLError) as caught:
                cursor.execute("UPDATE t SET v = CONCAT(v, REPEAT('z', 900000))")
            (small_disk / "ballast").unlink()
            cursor.execute("SELECT @@in_transaction, SUM(v LIKE 'b%') FROM t")
            [(in_transaction, changed)] = cursor.fetchall()
            assert caught.value.args[0] == 1021
            assert ("whole transaction" in caught.value.args[1], in_transaction, changed) in ((True, 0, 0), (False, 1, 57))
