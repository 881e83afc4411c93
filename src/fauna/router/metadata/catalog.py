"""The cluster's catalog as a query node uses it: the wiring of storage, cache, DDL, recovery and migration."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Final

from fauna.catalog.schema import Catalog
from fauna.ddl.mariadb.script import Name
from fauna.ddl.planned import DdlPlan
from fauna.errors import FaunaError, SqlError, error
from fauna.parser import ast
from fauna.router.backend.connection import BackendClosed
from fauna.router.backend.pool import Pool
from fauna.router.chain.publisher import Publisher
from fauna.router.metadata.accounts import GroupAccounts
from fauna.router.metadata.catalog_cache import CatalogCache
from fauna.router.metadata.catalog_store import CatalogStore, Conflict
from fauna.router.metadata.column_keys import GroupKeys
from fauna.router.metadata.connection import ControlConnection
from fauna.router.metadata.ddl import ClusterDdl
from fauna.router.metadata.ddl_connection import DdlConnection
from fauna.router.metadata.ddl_waits import Patience
from fauna.router.metadata.event_runs import claim_run
from fauna.router.metadata.importing import importer
from fauna.router.metadata.mariadb_only import Planner
from fauna.router.metadata.reservations import Reservations
from fauna.router.metadata.table_statistics import TableFacts
from fauna.router.shards.groups import ShardGroups
from fauna.router.shards.intents import ShardedIntents, SlotChanges
from fauna.router.shards.table_statistics import ShardedFacts
from fauna.rowstore.shards.barrier import LOCK_WAIT_TIMEOUT
from fauna.session.ddl.cluster_catalog import Claim
from fauna.session.instance.instance import Instance
from fauna.session.rebuild.site import Site
from fauna.session.state import State
from fauna.upgrade.cluster_catalog import migrate

log = logging.getLogger("fauna")
_IMPORT_WAIT_S: Final = 3600.0  # for another query node's import
_REBUILD_PATIENCE_S: Final = 5.0  # a rebuild that gives way fails, because it cannot start again
_AWAIT_S: Final = 0.02
_MAINTENANCE_S: Final = 0.5
_MAINTENANCE_RETRY_S: Final = 5.0


class GroupCatalog:
    """The `ClusterCatalog` of a query node."""

    def __init__(self, instance: Instance, pool: Pool, accounts: GroupAccounts, shards: ShardGroups) -> None:
        self._shards = shards
        self._instance = instance
        self._control, self._for_statistics = ControlConnection(pool), ControlConnection(pool)
        self._ask = self._control.ask_from_thread
        self.stored = CatalogStore(self._control)
        self.cache = CatalogCache(instance, self.stored, accounts, pool.catalog, shards)
        shards.cache = self.cache
        accounts.announce = self.cache.refresh
        self._for_keys = ControlConnection(pool)
        self._keys = GroupKeys(self._for_keys, self.cache.refresh)
        self._connection = shards.groups[0].ddl
        self._intents = ShardedIntents(self.stored, self.cache, self._ask, self._adopt, shards)
        self._intents.publisher = self.publisher = Publisher(shards)
        self._ddl = ClusterDdl(self.cache, self._intents, shards, self._ask, self._intents.recover)
        connect = partial(DdlConnection, pool, self._control)
        self._reservations = Reservations(self.stored, self.cache, self._intents, self._control, connect)

    # ── for sessions ──

    @property
    def changing(self) -> frozenset[tuple[str, str]]:
        return self.cache.changing

    @property
    def may_build_indexes(self) -> bool:
        header = self.cache.loaded.header
        return bool(header.intent) and header.changing == "[]"

    def refresh(self) -> bool:
        return self.cache.refresh()

    def await_change(self, wait_s: float) -> None:
        self.cache.await_change(wait_s)

    def await_definition(self, name: tuple[str, str], wait_s: float, stop: Callable[[], SqlError | None]) -> None:
        deadline_s = time.monotonic() + wait_s
        while name in self.changing and self._has_taken_effect():
            if not self.cache.refresh():
                reason = stop() or (error("TABLE_DEF_CHANGED") if time.monotonic() > deadline_s else None)
                if reason is not None:
                    raise reason
                time.sleep(_AWAIT_S)

    def _has_taken_effect(self) -> bool:
        """Tell whether MariaDB has run the main step.  One that holds some of its tables and waits for another has not."""
        try:
            return self._intents.has_taken_effect()
        except BackendClosed:  # the caller's refresh waits for the new primary, which is then asked again
            return True
        except SqlError as problem:
            if problem.errno != LOCK_WAIT_TIMEOUT or self._shards.count > 1:
                raise
            return False

    def reserving(self) -> contextlib.AbstractContextManager[Claim]:
        return self._reservations.holding()

    def define(self, session: State, statement: ast.Statement, plan: Planner, claim: Claim | None = None) -> DdlPlan:
        return self._ddl.define(session, statement, plan, claim)

    @contextlib.contextmanager
    def rebuilding(self, session: State) -> Iterator[Site]:
        from fauna.router.metadata.rebuilding import ClusterSite

        wait_s, stop = int(session.variables.values["lock_wait_timeout"]), session.watch.stop_reason
        try:
            with self._connection.locked(wait_s, stop) as runner:
                self._intents.recover(runner)
                seen, stop = self.cache.loaded, Patience(self._shards, stop, at_least_s=_REBUILD_PATIENCE_S)
                try:
                    with self.publisher.defining(session), self._intents.underway(runner, seen, wait_s, stop) as underway:
                        yield (site := ClusterSite(session, self._shards, seen, underway))
                finally:
                    self.cache.refresh()
        except BackendClosed, Conflict:
            raise error("OUTCOME_UNKNOWN") from None
        site.await_history()

    def statistics(self) -> TableFacts | ShardedFacts:
        return TableFacts(self._for_statistics.ask_idempotent) if self._shards.count == 1 else ShardedFacts(self._shards)

    # ── start and background work ──

    def start(self) -> None:
        """Load the catalog, importing it first if there is none.  This blocks."""
        self._keys.create()
        self._instance.secrets.share(self._keys)
        self.cache.refresh()
        if not self.cache.loaded.header.format or self.cache.loaded.header.is_migrating:
            with self._connection.locked(_IMPORT_WAIT_S) as runner:
                migrate(self._instance, runner, self._ask, self.stored, self.cache, len(self._shards.groups))
        self._maintain()
        self._instance.cluster = self
        self._instance.event_runs.claim = partial(claim_run, self.cache, self._ask)

    async def run(self) -> None:
        """Settle interrupted DDL, and pass on another node's SET GLOBAL event_scheduler."""
        scheduler = None
        while True:
            if scheduler != (scheduler := self._instance.variables.values["event_scheduler"]):
                self._instance.event_runs.changed()
            header = self.cache.loaded.header
            is_outdated = await self.publisher.is_outdated()
            is_due = header.intent or is_outdated or await self._has_orphans()
            is_done = not is_due or await asyncio.to_thread(self._maintain)
            await asyncio.sleep(_MAINTENANCE_S if is_done else _MAINTENANCE_RETRY_S)

    async def _has_orphans(self) -> bool:
        try:
            return bool(self.cache.foreign_reservations() and await asyncio.to_thread(self._reservations.orphans))
        except BackendClosed, FaunaError:  # there is no primary
            return False

    def _maintain(self) -> bool:
        """Do that work unless a DDL statement is running; return False after a failure."""
        is_locked = False
        try:
            with self._connection.locked(0) as runner:
                is_locked = True
                self._intents.recover(runner)
                self._reservations.recover(runner)
                self.publisher.publish()
        except (BackendClosed, Conflict, FaunaError) as problem:
            if is_locked:
                log.warning("The stored catalog could not be brought up to date; this is tried again: %s", problem)
            return not is_locked
        return True

    @contextlib.contextmanager
    def changing_slots(self, wait_s: float) -> Iterator[SlotChanges]:
        """Hold the DDL lock, under which the slot map may change."""
        with self._connection.locked(wait_s) as runner:
            self._intents.recover(runner)
            yield SlotChanges(self._intents, runner)

    def _adopt(self, catalog: Catalog, names: Sequence[Name]) -> Catalog:
        with importer(self._instance, self._ask) as reader:
            return reader.adopt(catalog, names)

    def close(self) -> None:
        self._control.close()
        self._for_statistics.close()
        self._for_keys.close()
