"""A query node's copy of the stored catalog, which is loaded incrementally and installed as `Storage.catalog`."""

from __future__ import annotations

import asyncio
import contextlib
import json
import threading
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple, Protocol

from fauna.catalog.schema import Catalog
from fauna.catalog.sqlite import store
from fauna.errors import error
from fauna.router.backend.catalog_version import CatalogVersion
from fauna.router.backend.connection import BackendClosed
from fauna.router.metadata.accounts import GroupAccounts
from fauna.router.metadata.catalog_store import CatalogStore, Header, Reservation
from fauna.session.instance.instance import Instance


class Loaded(NamedTuple):
    """One version of the stored catalog."""

    header: Header = Header()
    catalog: Catalog = Catalog()

    @property
    def draft(self) -> Catalog:
        """Return the catalog on which DDL is planned."""
        return replace(self.catalog, version=self.header.version, next_id=self.header.next_id)


class Follower(Protocol):
    """The connections to the other shards; see `router.shards.groups.ShardGroups`."""

    async def connect(self, count: int) -> None: ...
    async def before_load(self) -> None: ...
    async def on_load(self, version: int) -> None: ...


class CatalogCache:
    """The cache.

    changing  the relations that a running DDL statement alters, by database and name
    follower  the other shards, which are prepared for each new version and then told of it
    """

    def __init__(
        self, instance: Instance, stored: CatalogStore, accounts: GroupAccounts, at_proxy: CatalogVersion, follower: Follower
    ) -> None:
        self.loaded = Loaded()
        self.changing: frozenset[tuple[str, str]] = frozenset()
        self.follower = follower
        self._instance = instance
        self._stored = stored
        self._accounts = accounts
        self._at_proxy = at_proxy
        self._announced = -1
        self._loop = asyncio.get_running_loop()
        self._one = asyncio.Lock()
        self._polling = threading.Lock()
        self._installed = threading.Event()
        self._owners: set[int] = set()
        self._reserving = threading.Lock()
        at_proxy.reload = self.reload

    async def reload(self) -> None:
        """Load the changes of definitions and accounts, and have the proxy refuse commands that were routed without them."""
        async with self._one:
            known = self.loaded.header
            header, entries = await self._stored.read(known.version if known.format else -1)
            if header.version > known.version:
                self._instance.secrets.forget()  # shredding raises the version too
                await self._accounts.reload()
                catalog = await asyncio.to_thread(self._with_entries, header, entries) if entries else None
                if catalog is not None:
                    await self.follower.connect(catalog.slots.shards)
                await self.follower.before_load()
                self._install(header, catalog)
                self._at_proxy.set_loaded(header.version)
                await self.follower.on_load(header.version)
            if header.version > self._announced:
                await self._at_proxy.raise_to(header.version)
                self._announced = header.version

    def await_change(self, wait_s: float) -> None:
        """Wait up to `wait_s` for the next version.  One of the waiting threads polls, because the poller is slower."""
        if self._polling.acquire(blocking=False):
            try:
                if not self.refresh():
                    time.sleep(wait_s)
            finally:
                self._polling.release()
        else:
            self._installed.wait(wait_s)

    def refresh(self) -> bool:
        """Call `reload` from another thread; return whether there were changes."""
        before = self.loaded
        for is_last in (False, False, True):
            try:
                asyncio.run_coroutine_threadsafe(self.reload(), self._loop).result()
                break
            except BackendClosed as problem:  # the next attempt waits for the new primary
                if is_last:
                    raise error("NO_PRIMARY", problem) from None
        return self.loaded is not before

    @contextlib.contextmanager
    def owning(self, owner: int) -> Iterator[None]:
        """Run a statement of this node that may store a reservation.  Its session's own one binds this node meanwhile."""
        self._owners.add(owner)
        try:
            yield
        finally:
            with self._reserving:
                self._owners.remove(owner)
                self._reserve(self.loaded)

    def foreign_reservations(self) -> list[Reservation]:
        """Return the stored reservations that belong to no running statement of this node."""
        return self._foreign(self.loaded)

    def _foreign(self, loaded: Loaded) -> list[Reservation]:
        return [each for each in loaded.header.reservations if each.owner not in self._owners]

    def _reserve(self, *versions: Loaded) -> None:
        """Have this node's sessions wait for the tables that others have reserved in any of these versions."""
        tables = [loaded.catalog.table_by_id(each.table_id) for loaded in versions for each in self._foreign(loaded)]
        self._instance.table_locks.reserve_for_others({(table.schema, table.name) for table in tables if table is not None})

    def _with_entries(self, header: Header, entries: Sequence[store.Entry]) -> Catalog:
        known = self.loaded.header
        if known.format and known.version >= header.pruned:
            return store.with_entries(self.loaded.catalog, entries)
        return store.load((0, 0), [(kind, db, name, text) for kind, db, name, text in entries if text is not None])

    def _install(self, header: Header, catalog: Catalog | None) -> None:
        known = self.loaded
        if catalog is None and known.header.version < header.pruned:
            catalog = Catalog()
        changing = frozenset([(database, name) for database, name in json.loads(header.changing)])
        renews = catalog is not None or changing != self.changing
        shared = catalog if catalog is not None else known.catalog
        loaded = Loaded(header, shared)
        with self._reserving:
            self._reserve(known, loaded)  # no session may see a table without its reservation
            if renews:
                self._instance.storage.change_catalog(lambda local: _as_local(shared, local))
                self._instance.event_runs.changed()
            self.changing = changing  # a worker thread that sees the DDL statement ended must see its result
            self.loaded = loaded
            self._reserve(loaded)
        installed, self._installed = self._installed, threading.Event()
        installed.set()


def _as_local(shared: Catalog, local: Catalog) -> Catalog:
    """Give the catalog the node's own version: plans are cached by it, and temporary tables raise it too."""
    return replace(shared, version=local.version + 1, next_id=local.next_id, on_cluster=True)
