"""The background tasks of an idle query node, which wait for events instead of polling."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from fauna.catalog.schema import Catalog
from fauna.cluster.topology import State
from fauna.errors import SqlError
from fauna.router.backend.pool import Pool
from fauna.router.chain import services
from fauna.router.chain.publisher import Publisher
from fauna.server.monitors import QueryNodeMonitor
from fauna.web import write_pauses


async def _turns() -> None:
    """Let every task that does not wait for an event run many times."""
    for _ in range(50):
        await asyncio.sleep(0)


def test_health_is_checked_only_after_trouble(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(write_pauses, "POLL_INTERVAL_S", 0)

    async def run() -> None:
        primary: Any = SimpleNamespace(group=SimpleNamespace(state=State.OPEN, alone=False), changed=None)
        pool = Pool(primary, "query", None, 1, 1)
        shards: Any = SimpleNamespace(groups=[SimpleNamespace(shard=0, primary=primary, pool=pool)], count=1)
        shards.troubled = asyncio.Event()
        pool.on_trouble = shards.troubled.set
        monitor, checks = QueryNodeMonitor(shards, shards), []
        health = monitor.health
        monkeypatch.setattr(monitor, "health", lambda: checks.append(1) or health())
        pauses = write_pauses.WritePauses(monitor)
        following = asyncio.create_task(pauses.follow())
        await _turns()
        assert len(checks) == 2
        for change in (pool.hold, pool.proceed):
            change()
            await _turns()
        assert [pause.reason for pause in pauses.pauses] == ["the primary does not answer"]
        following.cancel()
        await pool.close()

    asyncio.run(run())


def test_ledgers_are_watched_only_after_a_use_of_the_chain(monkeypatch: pytest.MonkeyPatch) -> None:
    sleeps, polls = [], []

    async def run() -> None:
        async def counted(into: list[object], what: object) -> None:
            into.append(what)
            await asyncio.sleep(0)

        monkeypatch.setattr(services, "asyncio", SimpleNamespace(Event=asyncio.Event, sleep=lambda s: counted(sleeps, s)))
        groups: Any = SimpleNamespace(
            groups=[SimpleNamespace(pool=SimpleNamespace(keeps_chain=True))], count=0,
            bridge=SimpleNamespace(loop=asyncio.get_running_loop()), in_thread=lambda work: counted(polls, work),
        )  # fmt: skip
        monkeypatch.setattr(services.ChainServices, "__init__", lambda *_: None)
        instance: Any = SimpleNamespace(storage=SimpleNamespace(clock=None, growth=SimpleNamespace(is_awaited=False)))
        chain: Any = services.ClusterChain(instance, groups, None)
        chain.changes = SimpleNamespace(readers=())
        watching = asyncio.create_task(chain.watch())
        await _turns()
        assert (len(sleeps), polls) == (1, [])
        await asyncio.to_thread(chain.shards)
        await _turns()
        assert polls
        watching.cancel()

    asyncio.run(run())


def test_the_ledgers_catalog_is_checked_with_one_statement_on_the_event_loop() -> None:
    catalog, replies = Catalog(), []

    async def ask(_: str) -> object:
        if isinstance(reply := replies.pop(), Exception):
            raise reply
        return reply

    group = SimpleNamespace(pool=SimpleNamespace(keeps_chain=True, is_connected=True), control=SimpleNamespace(ask=ask))
    shards: Any = SimpleNamespace(groups=[group], count=1, cache=SimpleNamespace(loaded=SimpleNamespace(catalog=catalog)))
    publisher = Publisher(shards)
    digest = publisher._digest(catalog)
    for reply, is_outdated in (
        ([(digest, "")], False), ([(digest, "defining")], True), ([("", "")], True), ([], True),
        (SqlError(1146, "42S02", "no such table"), True), (SqlError(1205, "HY000", "lock wait timeout"), False),
    ):  # fmt: skip
        replies.append(reply)
        with pytest.raises(StopIteration) as done:
            publisher.is_outdated().send(None)
        assert done.value.value is is_outdated
