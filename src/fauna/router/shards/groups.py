"""A query node's connections to the replica groups of its cluster."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import logging
import ssl
from collections.abc import Callable, Coroutine, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, Final

from fauna import background
from fauna.catalog.mariadb import SHARED
from fauna.cluster.admin import group_of
from fauna.cluster.topology import SHARDS_MAX, shard_count
from fauna.coordinator.protocol import Coordinator
from fauna.errors import NO_SUCH_TABLE, FaunaError, SqlError, error
from fauna.router.backend.connection import BackendClosed
from fauna.router.backend.discovery import Primary
from fauna.router.backend.pool import Pool
from fauna.router.backend.reachability import Reachability
from fauna.router.backend.settings import NAMES, UTF8MB4
from fauna.router.loop_bridge import Call, LoopBridge, LoopSteps
from fauna.router.metadata.catalog_cache import CatalogCache
from fauna.router.metadata.catalog_store import CatalogStore
from fauna.router.metadata.connection import ControlConnection
from fauna.router.metadata.ddl_connection import DdlConnection
from fauna.router.metadata.kills import Kills
from fauna.router.row_link import Link, Target
from fauna.rowstore.shards import schema
from fauna.rowstore.shards.connections import Coordination
from fauna.rowstore.steps import Steps
from fauna.rowstore.xa.mode import GENERATION_IF_ON
from fauna.session.instance.instance import Instance
from fauna.session.instance.process_list import Sessions

log = logging.getLogger("fauna")
SHARED_MAX: Final = 64
WAIT_S: Final = 30.0
_IDLE_LINKS_MAX: Final = 16
_MAINTENANCE_S: Final = 1.0
_DECISIONS_S: Final = 0.1
_ANNOUNCE_S: Final = 1.0
_SWEEPER: Final = f"'{SHARED}.sweeper'"
_IS_SWEEPER: Final = f"SELECT 1 FROM DUAL WHERE IF(IS_USED_LOCK({_SWEEPER}) <=> CONNECTION_ID(), 1, GET_LOCK({_SWEEPER}, 0))"
# The idle timeout frees the barrier of a query node that has stalled.
_SYSTEM_SESSION: Final = {
    NAMES: UTF8MB4, "autocommit": "autocommit=1", "transaction_isolation": "tx_isolation='READ-UNCOMMITTED'",
    "innodb_snapshot_isolation": "innodb_snapshot_isolation=0", "idle_transaction_timeout": "idle_transaction_timeout=60",
}  # fmt: skip


class ShardGroup:
    """The connections to one shard's replica group, and their background work.  It is created on the event loop."""

    def __init__(
        self, coordinator: Coordinator, shard: int, node: str, tls: ssl.SSLContext | None, sessions: Sessions,
        is_sharded: Callable[[], bool],
    ) -> None:  # fmt: skip
        self.shard = shard
        self.primary = Primary(coordinator, shard)
        self.pool = pool = Pool(self.primary, node, tls, SHARED_MAX, WAIT_S)
        self.control = ControlConnection(pool)
        self.ddl = DdlConnection(pool, self.control)
        self.target = Target(
            LoopBridge(), pool, Kills(self.control, sessions), lambda: shard if is_sharded() else None,
            lambda: self.control.packet_bytes_max,
        )  # fmt: skip
        self.idle: list[Link] = []
        self.is_tended = False
        self._reachability = Reachability(coordinator, self.primary, node, tls, lambda: pool.is_connected)
        self._tasks: list[asyncio.Task[None]] = []

    async def start(self) -> None:
        await self.primary.start()
        for work in (self._reachability.run(), self.pool.close_former_primary(), self.pool.reclaim_idle()):
            self.run(work)

    def run(self, work: Coroutine[Any, Any, None]) -> None:
        self._tasks.append(background.start_task(work, f"{getattr(work, '__qualname__', '')} of shard {self.shard}"))

    async def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        self.ddl.close()
        self.control.close()
        await self.pool.close()
        await self.primary.close()


class ShardGroups:
    """The `rowstore.shards.node.Shards` of a query node.  `groups` also has the shards that are being added."""

    def __init__(self, coordinator: Coordinator, node: str, tls: ssl.SSLContext | None, instance: Instance) -> None:
        self.groups: list[ShardGroup] = []
        self.coordination = Coordination(self)
        self.tls = tls
        self.bridge = LoopBridge()
        self.cache: CatalogCache
        self.troubled = asyncio.Event()  # set by any pool's `on_trouble`
        self._coordinator = coordinator
        self._instance = instance
        self._group = partial(ShardGroup, coordinator, node=node, tls=tls, sessions=instance.sessions)
        self._connecting = asyncio.Lock()
        self._threads = ThreadPoolExecutor(2 * SHARDS_MAX + 1, "fauna-shards")  # created on demand
        self._in_use = 1

    def cluster_id(self) -> str:
        """Return the id that the cluster got when it was founded.  This blocks."""
        return group_of(self._coordinator).cluster

    def available(self) -> int:
        """Return the number of replica groups that the cluster has, whether or not they have rows.  This blocks."""
        return shard_count(self._coordinator)

    async def connect(self, count: int) -> None:
        """Start following the groups of the first `count` shards."""
        async with self._connecting:
            for shard in range(len(self.groups), count):
                group = self._group(shard, is_sharded=lambda: self.count > 1)
                group.pool.on_trouble = self.troubled.set
                await group.start()
                if shard:
                    group.pool.catalog.reload = lambda: self.cache.reload()
                    group.pool.catalog.loaded = self.groups[0].pool.catalog.loaded
                self.groups.append(group)

    async def before_load(self) -> None:
        """Load the XA mode of a new catalog version."""
        try:
            rows = await self.groups[0].control.ask(GENERATION_IF_ON)
        except SqlError as problem:
            if problem.errno != NO_SUCH_TABLE:
                raise
            rows = ()
        mode = self.coordination.xa.mode
        if rows:
            self.coordination.recovery.generations[0] = int(rows[0][0] or 0)
        if mode.is_on != bool(rows):
            mode.is_on = bool(rows)
            self._instance.storage.catalogs.rise()  # relay threads must stop forwarding writes

    async def on_load(self, version: int) -> None:
        """Announce a version to the other shards, whose proxies then refuse the statements that were routed without it.

        Waiting for a shard that cannot be told gives every query node the time to poll."""
        self.coordination.counters.forget()
        for group in self.groups[1:]:
            group.pool.catalog.loaded = version
        count, before, self._in_use = self.count, self._in_use, self.count
        while count < before and len(self.groups) > count:
            await self.groups.pop().close()
        for group in [group for group in self.groups[:count] if self._needs_maintenance and not group.is_tended]:
            group.is_tended = True
            group.run(self._maintain(group))
            group.run(self._hold_xa(group))
            if group.shard == 0:
                group.run(self._sweep(group))
        raising = [group.pool.catalog.raise_to(version) for group in self.groups[1:count]]
        await asyncio.gather(*[asyncio.wait_for(each, _ANNOUNCE_S) for each in raising], return_exceptions=True)

    async def create_tables(self, count: int, definitions: Mapping[str, str] = schema.DEFINITIONS) -> None:
        """Create the internal tables on the first `count` shards, where they are missing."""
        await self.connect(count)
        for group in self.groups[:count]:
            await CatalogStore(group.control).create()
            await group.target.kills.create()
            present_names = {f"{SHARED}.{name}" for [name] in await group.control.ask(f"SHOW TABLES IN {SHARED}")}
            for name in definitions.keys() - present_names:
                await group.control.ask(f"CREATE TABLE IF NOT EXISTS {name} {definitions[name]}")
            for name, row in schema.FIRST_ROWS.items():
                if not await group.control.ask(f"SELECT 1 FROM {name}"):
                    await group.control.ask(f"INSERT IGNORE INTO {name} VALUES {row}")

    async def close(self) -> None:
        for group in self.groups:
            await group.close()
        self._threads.shutdown(wait=False)

    # ── for row stores ──

    @property
    def count(self) -> int:
        return self._instance.storage.catalog.slots.shards

    @property
    def version(self) -> int:
        return self.cache.loaded.header.version

    def dedicated(self, shard: int) -> Link:
        if shard >= len(self.groups):
            raise error("SHARD_DOWN", shard, "It has been removed")
        try:
            return self.groups[shard].idle.pop()
        except IndexError:
            return Link(self.groups[shard].target, _SYSTEM_SESSION)

    @contextlib.contextmanager
    def admin_connection(self, shard: int) -> Iterator[Link]:
        link, idle = self.dedicated(shard), self.groups[shard].idle
        try:
            yield link
        except BaseException:
            link.close()
            raise
        link.on_wait = None
        if link.backend.has_transaction or len(idle) >= _IDLE_LINKS_MAX:
            link.close()
        else:
            idle.append(link)

    def signal(self) -> Call[Any]:
        return Call(self.bridge.loop)

    def in_background(self, steps: Steps[None]) -> None:
        self.bridge.soon(LoopSteps(self.bridge.loop, steps, lambda rest, blocks: rest()).advance)

    def create_xa_tables(self) -> None:
        try:
            self.bridge.wait_for(partial(self.create_tables, 1, schema.DEFINITIONS | schema.XA_DEFINITIONS))
        except BackendClosed as problem:
            raise error("NO_PRIMARY", problem) from None

    def announce(self) -> None:
        self.cache.refresh()

    def is_up(self, shard: int) -> bool:
        return shard < len(self.groups) and self.groups[shard].pool.is_connected

    def catch_up(self, version: int) -> None:
        if version > self.version:
            self.cache.refresh()

    # ── background work ──

    def in_thread(self, work: Callable[[], None]) -> asyncio.Future[None]:
        """Run work that may wait for a shard, and so must not occupy the few threads that load the topology and the catalog."""
        return self.bridge.loop.run_in_executor(self._threads, work)

    @property
    def _needs_maintenance(self) -> bool:
        return self.count > 1 or self.coordination.xa.mode.is_on

    async def _hold_xa(self, group: ShardGroup) -> None:
        """Keep this node's prepared XA branches on the shard alive, and end those that are decided, until cancelled."""
        xa = self.coordination.xa
        for work in itertools.cycle([xa.keep_alive, *[xa.end_decided] * 9]):
            await asyncio.sleep(_DECISIONS_S if xa.mode.is_on else _MAINTENANCE_S)
            if xa.holds_any(group.shard):
                with contextlib.suppress(FaunaError):  # `_maintain` reports a shard that is down
                    await self.in_thread(partial(work, group.shard))

    async def _maintain(self, group: ShardGroup) -> None:
        """Complete the shard's orphans, until cancelled.  This also keeps a connection open."""
        failing = False
        while True:
            try:
                if self._needs_maintenance:
                    await group.control.ask("DO 0")  # waits for a primary without occupying a thread
                    await self.in_thread(partial(self._recover, group.shard))
                failing = False
            except (BackendClosed, FaunaError) as problem:
                log.log(
                    logging.DEBUG if failing else logging.WARNING, "Recovery on shard %d has to wait: %s", group.shard, problem
                )
                failing = True
            await group.primary.changed(_MAINTENANCE_S)

    async def _sweep(self, first: ShardGroup) -> None:
        """Delete old decisions while this node is the cluster's sweeper, until cancelled.  It resigns if it lacks a shard."""
        while True:
            await asyncio.sleep(_MAINTENANCE_S)
            with contextlib.suppress(BackendClosed, FaunaError):  # `_maintain` reports a shard that is down
                if not (self._needs_maintenance and all(map(self.is_up, range(self.count)))):
                    await first.control.ask(f"DO RELEASE_LOCK({_SWEEPER})")
                elif await first.control.ask(_IS_SWEEPER):
                    await self.in_thread(self.coordination.recovery.sweep)

    def _recover(self, shard: int) -> None:
        self.coordination.recovery.complete_all(shard)
        if shard == 0 and self.coordination.xa.mode.is_on:
            self.coordination.xa.sweep()
