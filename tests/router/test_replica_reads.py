"""A session with read_from = 'replica' gets the same answers as one that reads from the primary."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator

import pymysql
import pytest

from fauna.cluster.topology import State
from fauna.router.backend.connection import CLIENT_DEPRECATE_EOF
from fauna.router.backend.pool import Pool
from fauna.router.backend.replicas import Replicas
from fauna.router.backend.replies import rows_of
from fauna.router.backend.session import READ, BackendSession
from fauna.router.metadata.connection import ControlConnection
from tests.router.cluster import Cluster
from tests.router.fixed_primary import FixedPrimary

Check = Callable[[Replicas, BackendSession], Awaitable[None]]
SETUP = (
    "CREATE TABLE t (id INT PRIMARY KEY)",
    "INSERT INTO t VALUES (1), (2)",
    "CREATE TABLE l (id INT AUTO_INCREMENT PRIMARY KEY)",
    "CREATE PROCEDURE zone() SET time_zone = '+03:00'",
    "SET read_from = 'replica'",
    "SELECT * FROM t",
)
CASES = {
    "user variable": ("SET @x = 1; SELECT id FROM t WHERE id = @x; SET @x = 2; SELECT id FROM t WHERE id = @x", 2),
    "temporary table": ("CREATE TEMPORARY TABLE t (id INT); SELECT COUNT(*) FROM t", 0),
    "insert id": ("INSERT INTO l VALUES (); SELECT id FROM l WHERE id = LAST_INSERT_ID()", 1),
    "named lock": ("SELECT GET_LOCK('k', 0); SELECT RELEASE_LOCK('k')", 1),
    "procedure": ("CALL zone(); SELECT @@time_zone FROM t LIMIT 1", "+03:00"),
    "row count": ("DELETE FROM t; SELECT ROW_COUNT()", 2),
    "found rows": ("SELECT id FROM t; SELECT FOUND_ROWS()", 2),
    "counted rows": ("SELECT SQL_CALC_FOUND_ROWS id FROM t LIMIT 1; DO 1; SELECT FOUND_ROWS()", 2),
    "warning of a read": ("SELECT 1 / 0 FROM t LIMIT 1; SHOW COUNT(*) WARNINGS", 1),
    "warning of a write": ("INSERT IGNORE INTO t VALUES (1), (2); SHOW COUNT(*) WARNINGS", 2),
}


@pytest.fixture
def cursor(group: Cluster) -> Iterator:
    group.publish(State.OPEN, with_replica=True)
    with group.node.connect(database="relay", autocommit=True) as connection, connection.cursor() as cursor:
        for statement in SETUP:
            cursor.execute(statement)
        yield cursor
    group.publish(State.OPEN)


@pytest.mark.parametrize("name", CASES)
def test_session_state_is_respected(cursor, name: str) -> None:
    statements, expected = CASES[name]
    for statement in statements.split("; "):
        cursor.execute(statement)
    assert cursor.fetchall() == ((expected,),)


@pytest.mark.parametrize("begin", ["BEGIN", "START TRANSACTION READ ONLY", "START TRANSACTION WITH CONSISTENT SNAPSHOT"])
def test_a_lost_transaction_does_not_continue_on_a_replica(group: Cluster, cursor, begin: str) -> None:
    cursor.execute(begin)
    cursor.execute("SELECT * FROM t")
    group.slam()
    group.open_again()
    group.publish(State.OPEN, with_replica=True)
    group.node.query("SELECT * FROM relay.t")  # by now the query node has noticed the closed connections
    with pytest.raises(pymysql.OperationalError) as lost:
        cursor.execute("SELECT * FROM t")
    assert lost.value.args[0] == 1213
    assert cursor.execute("SELECT * FROM t") == 2


def test_only_a_plain_query_runs_on_another_connection(group: Cluster, cursor) -> None:
    texts = ("DELETE FROM t WHERE id = 77", "SELECT id FROM t WHERE id = 77 FOR UPDATE", "SELECT id FROM t WHERE id = 77")
    group.server.query("SET GLOBAL log_output = 'TABLE', GLOBAL general_log = 1")
    try:
        for text in texts:
            cursor.execute(text)
    finally:
        group.server.query("SET GLOBAL general_log = 0, GLOBAL log_output = DEFAULT")
    ran_on = dict(group.server.query("SELECT argument, thread_id FROM mysql.general_log"))
    write, locking, plain = [ran_on[text] for text in texts]
    assert write == locking != plain


@pytest.fixture
def with_replica(group: Cluster) -> Iterator[Callable[[Check], None]]:
    """Provide a runner for checks on a node with a replica."""
    group.publish(State.OPEN, with_replica=True)

    async def main(check: Check) -> None:
        primary = FixedPrimary(group)
        pool = Pool(primary, "test", None, 4, 10)
        control = ControlConnection(pool)
        replicas = Replicas(primary, pool, control, "test", None)
        await check(replicas, BackendSession(pool, CLIENT_DEPRECATE_EOF))
        control.close()
        await replicas.close()
        await pool.close()

    yield lambda check: asyncio.run(main(check))
    group.publish(State.OPEN)


def test_a_read_after_ddl_asks_for_the_new_position(group: Cluster, cursor) -> None:
    group.server.query("TRUNCATE mysql.general_log")
    group.server.query("SET GLOBAL log_output = 'TABLE', GLOBAL general_log = 1")
    try:
        for text in ("SELECT * FROM t", "TRUNCATE t", "SELECT * FROM t", "CREATE VIEW v AS SELECT * FROM t", "SELECT * FROM v"):
            cursor.execute(text)
    finally:
        group.server.query("SET GLOBAL general_log = 0, GLOBAL log_output = DEFAULT")
    assert group.server.query("SELECT COUNT(*) FROM mysql.general_log WHERE argument = 'SELECT @@gtid_binlog_pos'") == ((2,),)


def test_a_replica_that_lacks_the_last_write_never_serves(with_replica) -> None:
    async def check(replicas: Replicas, on_primary: BackendSession) -> None:
        reader = replicas.session(on_primary)
        assert await replicas.ready(reader)
        replicas._position = "0-1-999999999"
        assert [await replicas.ready(reader) for _ in range(3)] == [False] * 3

    with_replica(check)


def test_a_read_that_loses_its_replica_runs_on_the_primary(with_replica) -> None:
    async def check(replicas: Replicas, on_primary: BackendSession) -> None:
        reader = replicas.session(on_primary)
        assert await replicas.ready(reader)
        reading = asyncio.create_task(reader.whole(b"\x03SELECT CONNECTION_ID(), SLEEP(0.1)", READ))
        await asyncio.sleep(0)
        reader.backend.abandon()
        assert rows_of(await reading, True) == [(str(on_primary.backend.connection_id), "0")]

    with_replica(check)
