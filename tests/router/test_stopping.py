"""KILL and time limits stop the statement that they are meant for, wherever it runs, and no other."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from fauna import database
from fauna.cluster.proxy.kill import killed_by
from fauna.cluster.topology import State
from fauna.errors import SqlError
from fauna.router.backend.connection import CLIENT_DEPRECATE_EOF, BackendConnection
from fauna.router.backend.pool import Pool
from fauna.router.backend.replicas import kill_read
from fauna.router.backend.replies import rows_of
from fauna.router.backend.session import READ, BackendSession
from tests.harness.server import PASSWORD
from tests.harness.statements import run
from tests.router.cluster import Cluster
from tests.router.fixed_primary import FixedPrimary
from tests.router.relaying import runs_there

LONG = "SELECT SLEEP(20) FROM one"


@pytest.fixture
def one(group: Cluster, client: pymysql.Connection) -> Iterator[pymysql.Connection]:
    group.publish(State.OPEN, with_replica=True)
    run(client, "SET autocommit = 1", "CREATE TABLE one (id INT PRIMARY KEY)", "INSERT INTO one VALUES (1)")
    yield client
    group.publish(State.OPEN)


def errno_of(client: pymysql.Connection, text: str) -> int:
    with pytest.raises(pymysql.MySQLError) as raised:
        run(client, text)
    return raised.value.args[0]


def with_pool(group: Cluster, check: Callable[[Pool], Awaitable[None]]) -> None:
    async def main() -> None:
        pool = Pool(FixedPrimary(group), "test", None, 1, 10)
        await check(pool)
        await pool.close()

    asyncio.run(main())


@pytest.mark.parametrize("next_user", ["the same session", "another session", "the successor of an ended session"])
def test_a_late_kill_reaches_no_later_statement(group: Cluster, next_user: str) -> None:
    async def check(pool: Pool) -> None:
        victim, other = BackendSession(pool, CLIENT_DEPRECATE_EOF), BackendSession(pool, CLIENT_DEPRECATE_EOF)
        await victim.whole(b"\x03DO 0", READ)
        backend, arrived = victim.backend, asyncio.Event()

        async def kill(_: BackendConnection) -> None:
            await arrived.wait()

        running = asyncio.create_task(victim.whole(b"\x03DO 1", READ))
        stopping = asyncio.create_task(victim.stop(kill))
        await running
        if "ended" in next_user:
            victim.end()
        user = victim if "same" in next_user else other
        following = asyncio.create_task(user.whole(b"\x03SELECT 'mine'", READ))
        await asyncio.wait([following], timeout=0.1)
        assert not (following.done() and user.backend is backend)
        arrived.set()
        await stopping
        assert rows_of(await following, True) == [("mine",)]

    with_pool(group, check)


def test_a_statement_that_waits_for_a_connection_is_not_sent(group: Cluster) -> None:
    async def check(pool: Pool) -> None:
        session = BackendSession(pool, CLIENT_DEPRECATE_EOF)
        pool.hold()
        waiting = asyncio.create_task(session.whole(b"\x03SET @ran = 1", READ))
        await asyncio.sleep(0)
        await session.stop(lambda _: pytest.fail("nothing has been sent"))
        pool.proceed()
        with pytest.raises(SqlError) as raised:
            await waiting
        assert raised.value.errno == 1317
        assert rows_of(await session.whole(b"\x03SELECT @ran", READ), True) == [(None,)]

    with_pool(group, check)


@pytest.mark.parametrize("kill", ["KILL QUERY", "KILL"])
@pytest.mark.parametrize("read_from", ["primary", "replica"])
def test_kill_stops_a_read(group: Cluster, one: pymysql.Connection, read_from: str, kill: str) -> None:
    run(one, f"SET read_from = '{read_from}'")
    with ThreadPoolExecutor(1) as thread:
        reading = thread.submit(errno_of, one, LONG)
        runs_there(group, LONG)
        group.node.query(f"{kill} {one.thread_id()}")
        assert reading.result() == 1317
    if kill == "KILL QUERY":
        assert run(one, "SELECT id FROM one") == ((1,),)


def test_the_proxy_of_a_replica_commits_nothing_for_a_kill() -> None:
    assert killed_by(kill_read(7).encode()) is None


@pytest.mark.parametrize("read_from", ["primary", "replica"])
def test_max_execution_time_limits_queries_only(one: pymysql.Connection, read_from: str) -> None:
    run(one, f"SET read_from = '{read_from}', max_execution_time = 50, max_statement_time = 100")
    assert errno_of(one, LONG) == 1969
    run(one, "UPDATE one SET id = 2 + SLEEP(0.1)", "SET max_execution_time = 100000, max_statement_time = 0.05")
    assert errno_of(one, LONG) == 1969
    run(one, "SET max_execution_time = 0, max_statement_time = 0")
    assert run(one, "SELECT id, SLEEP(0.1) FROM one") == ((2, 0),)


@pytest.mark.parametrize("first_ms", [0, 50, 100_000])
def test_a_prepared_query_has_the_limit_of_its_execution(group: Cluster, one: pymysql.Connection, first_ms: int) -> None:
    text = "SELECT SLEEP(%s) AS slept FROM one"
    with database.connect(host="127.0.0.1", port=group.node.port, user="root", password=PASSWORD, database="relay") as db:
        db.execute(f"SET max_execution_time = {first_ms}")
        with contextlib.suppress(database.Error):
            db.query(text, (0.0,))
        db.execute("SET max_execution_time = 50")
        with pytest.raises(database.Error) as raised:
            db.query(text, (20.0,))
        assert raised.value.args[0] == 1969
        db.execute("SET max_execution_time = 0")
        assert db.query(text, (0.1,))[0].slept == 0


def test_a_timeout_in_do_ends_a_procedure(one: pymysql.Connection) -> None:
    run(one, "CREATE PROCEDURE p() BEGIN DO SLEEP(20); SET @went_on = 1; END", "SET max_statement_time = 0.05")
    assert errno_of(one, "CALL p()") == 1969
    assert run(one, "SET max_statement_time = 0", "SELECT @went_on") == ((None,),)


def test_a_bit_column_is_compared_with_a_negative_number(group: Cluster, one: pymysql.Connection) -> None:
    run(one, "CREATE TABLE t (id INT PRIMARY KEY, k BIT(8), KEY (k))", "INSERT INTO t VALUES (1, 1), (2, 97)")
    run(one, "CREATE POLICY p ON t USING (k LIKE '1%')", "ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    run(one, "CREATE OR REPLACE USER ann IDENTIFIED BY 'pw'", "GRANT SELECT ON relay.* TO ann")
    with group.node.connect(user="ann", password="pw", database="relay", autocommit=True) as ann:
        assert run(ann, "SELECT id FROM t WHERE k = -1") == ()
