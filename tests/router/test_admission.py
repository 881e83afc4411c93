"""Admission control at a query node: the queue for backend connections, error 1040, the throttle and the packet limit."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import replace

import pymysql
import pytest

from fauna.cluster.failover.fence import NOT_DONE
from fauna.errors import SqlError
from fauna.router.backend.connection import CLIENT_DEPRECATE_EOF, BackendConnection, BackendRefused
from fauna.router.backend.pool import Pool
from fauna.router.backend.replies import rows_of
from fauna.router.backend.response_parser import PREPARED
from fauna.router.backend.session import COMMIT, READ, WRITE, BackendSession, Command
from fauna.router.backend.session_state import Prepared
from fauna.router.metadata.connection import ControlConnection
from fauna.wire.framing import frame
from tests.harness.statements import run
from tests.router.cluster import Cluster
from tests.router.fixed_primary import FixedPrimary

ROOM = 16


@pytest.fixture
def small(group: Cluster) -> Iterator[Cluster]:
    """Provide a server that has room for few more connections."""
    ((before,),) = group.server.query("SELECT @@max_connections")
    ((_, connected),) = group.server.query("SHOW STATUS LIKE 'Threads_connected'")
    used = int(connected) + ROOM
    group.server.query(f"SET GLOBAL max_connections = {used + min(32, used // 3)}")
    yield group
    group.server.query(f"SET GLOBAL max_connections = {before}")


def on_pools(group: Cluster, check: Callable[..., Awaitable[None]], count: int = 1, wait_s: float = 1.0) -> None:
    """Run `check` with the pools of `count` query nodes."""

    async def main() -> None:
        pools = [Pool(FixedPrimary(group), f"test{number}", None, 4, wait_s) for number in range(count)]
        try:
            await check(*pools)
        finally:
            for pool in pools:
                await pool.close()

    asyncio.run(main())


def session_of(pool: Pool) -> BackendSession:
    session = BackendSession(pool, CLIENT_DEPRECATE_EOF)
    session.remembered.database = "relay"
    return session


async def ask(session: BackendSession, text: str, command: Command = READ) -> list:
    return list(rows_of(await session.whole(b"\x03" + text.encode(), command), True))


def test_transactions_beyond_the_servers_room_wait_and_then_get_1040(small: Cluster) -> None:
    async def check(first: Pool, second: Pool) -> None:
        held = []
        with pytest.raises(SqlError, match="not executed") as refused:
            for number in range(10 * ROOM):
                session = session_of((first, second)[number % 2])
                await ask(session, "BEGIN")
                held.append(session)
        assert refused.value.errno == 1040 and len(held) >= ROOM // 2
        control = ControlConnection(second)
        assert await control.ask("SELECT 1") == [("1",)]
        control.close()
        queued = asyncio.create_task(ask(session_of(first), "SELECT DATABASE()"))
        await asyncio.sleep(0.3)
        assert not queued.done()
        await ask(held[0], "COMMIT", COMMIT)
        assert await queued == [("relay",)]

    on_pools(small, check, count=2)


@pytest.mark.parametrize("errno", [1040, 1203])
def test_the_servers_own_refusal_is_1040(group: Cluster, monkeypatch: pytest.MonkeyPatch, errno: int) -> None:
    async def refuse(*_: object) -> None:
        raise BackendRefused(errno, "08S01", "cannot log in to this node's MariaDB server")

    async def check(pool: Pool) -> None:
        session = session_of(pool)
        monkeypatch.setattr(BackendConnection, "connect", refuse)
        with pytest.raises(SqlError) as refused:
            await ask(session, "SELECT 1")
        assert refused.value.errno == 1040
        monkeypatch.undo()
        assert await ask(session, "SELECT DATABASE()") == [("relay",)]

    on_pools(group, check, wait_s=0.5)


def test_prepared_statements_do_not_pin_connections(small: Cluster) -> None:
    async def check(pool: Pool) -> None:
        sessions = [session_of(pool) for _ in range(6 * ROOM)]
        for number, session in enumerate(sessions):
            command = b"\x16SELECT 'client %d.'" % number
            there = int.from_bytes((await session.whole(command, Command(PREPARED)))[5:9], "little")
            session.remembered.prepared[1] = Prepared(1, there, command, 0, "relay")
        replies = await asyncio.gather(*[session.whole(b"\x17\1\0\0\0\0\1\0\0\0", READ) for session in sessions])
        assert all(reply.count(b"client %d." % number) == 2 for number, reply in enumerate(replies))  # the name and the value

    on_pools(small, check, wait_s=20)


def test_long_statements_do_not_starve_short_ones(group: Cluster) -> None:
    async def check(pool: Pool) -> None:
        holder = session_of(pool)
        holder.remembered.lost["lock"] = None
        await ask(holder, "DO GET_LOCK('starving', 0)")
        blocked = asyncio.gather(*[ask(session_of(pool), "DO GET_LOCK('starving', 30), RELEASE_ALL_LOCKS()") for _ in range(6)])
        await asyncio.sleep(0.05)
        assert await ask(session_of(pool), "SELECT 1") == [("1",)]
        await ask(holder, "DO RELEASE_ALL_LOCKS()")
        await blocked

    on_pools(group, check, wait_s=10)


def test_a_throttled_writer_pauses_between_transactions_and_a_reader_does_not(group: Cluster) -> None:
    async def check(pool: Pool) -> None:
        session = session_of(pool)
        await ask(session, "DO SLEEP(0.05)", WRITE)
        pool._primary.group = replace(pool._primary.group, throttle=16)
        began_s = time.monotonic()
        await ask(session, "BEGIN")
        assert pool.throttle.pause_s(session.pace) > 0
        await ask(session, "DO 0", WRITE)
        assert time.monotonic() - began_s > 0.7
        assert pool.throttle.pause_s(session.pace) == 0  # it holds locks now
        assert pool.throttle.pause_s(session_of(pool).pace) > 0

    on_pools(group, check)


def test_a_transaction_that_is_lost_while_its_statement_waits_is_reported(group: Cluster) -> None:
    async def check(pool: Pool) -> None:
        session = session_of(pool)
        await ask(session, "CREATE TABLE t (a INT)")
        await ask(session, "BEGIN")
        pool.hold()
        waiting = asyncio.create_task(ask(session, "INSERT INTO t VALUES (1)", WRITE))
        await asyncio.sleep(0.01)
        session.backend.abandon()
        await asyncio.sleep(0.01)
        pool.proceed()
        with pytest.raises(SqlError) as lost:
            await waiting
        assert lost.value.errno == 1213
        await asyncio.sleep(0.1)
        assert await ask(session, "SELECT COUNT(*) FROM t") == [("0",)]

    on_pools(group, check, wait_s=10)


@pytest.mark.parametrize("refused", [b"\x02relay", b"\x1f", b"\x03SET @a=1", b"\x03SELECT 'control'"])
def test_the_proxys_internal_refusal_reaches_no_client(group: Cluster, monkeypatch: pytest.MonkeyPatch, refused: bytes) -> None:
    connect, pending = BackendConnection.connect, [refused]

    class RefusingOnce:
        """A transport that replaces one command."""

        def __init__(self, transport: asyncio.Transport) -> None:
            self._transport = transport

        def __getattr__(self, name: str) -> object:
            return getattr(self._transport, name)

        def write(self, packet: bytes) -> None:
            if pending and packet[4:].startswith(refused):
                pending.clear()
                packet = frame(b"\x03SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = %d" % NOT_DONE, 0)
            self._transport.write(packet)

    async def connect_refusing(*arguments, **options) -> BackendConnection:
        backend = await connect(*arguments, **options)
        backend.transport = RefusingOnce(backend.transport)
        return backend

    async def check(pool: Pool) -> None:
        session, control = session_of(pool), ControlConnection(pool)
        session.remembered.settings["a"] = "@a=1"
        assert await ask(session, "SELECT DATABASE(), @a") == [("relay", "1")]
        assert await control.ask("SELECT 'control'") == [("control",)]
        assert not pending
        control.close()

    monkeypatch.setattr(BackendConnection, "connect", connect_refusing)
    on_pools(group, check, wait_s=10)


def test_an_unsolicited_packet_does_not_end_a_transaction_silently(group: Cluster) -> None:
    async def check(pool: Pool) -> None:
        session = session_of(pool)
        await ask(session, "BEGIN")
        session.backend.data_received(b"\1\0\0\1\xff")
        with pytest.raises(SqlError) as lost:
            await ask(session, "COMMIT", COMMIT)
        assert lost.value.errno == 1213

    on_pools(group, check)


def test_max_allowed_packet_cannot_exceed_the_primarys(group: Cluster, client: pymysql.Connection) -> None:
    ((limit,),) = group.server.query("SELECT @@max_allowed_packet")
    with pytest.raises(pymysql.MySQLError, match="mariadb.cnf") as refused:
        run(client, f"SET GLOBAL max_allowed_packet = {2 * limit}")
    assert refused.value.args[0] == 1235
    assert group.node.query("SELECT @@max_allowed_packet") == ((limit,),)
    group.server.query(f"SET GLOBAL max_allowed_packet = {1 << 20}")
    try:
        group.slam()
        time.sleep(0.1)
        group.open_again()
        ends_s = time.monotonic() + 20
        while group.node.query("SELECT @@max_allowed_packet") != ((1 << 20,),):
            assert time.monotonic() < ends_s
            time.sleep(0.05)
    finally:
        group.server.query(f"SET GLOBAL max_allowed_packet = {limit}")
        group.slam()
        time.sleep(0.1)
        group.open_again()
    while group.node.query("SELECT @@max_allowed_packet") != ((limit,),):
        assert time.monotonic() < ends_s
        time.sleep(0.05)
