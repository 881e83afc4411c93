"""The publication of the catalog to each shard's ledgers, under the DDL lock.

A failure here never fails DDL. Each shard stores the digest of what it has been sent, so any query node can make up for it.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import logging
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final

from fauna.catalog.mariadb import SHARED
from fauna.catalog.schema import Catalog
from fauna.catalog.sqlite import store
from fauna.cluster.chain import schema
from fauna.cluster.chain.stamp import CommitStamp
from fauna.errors import NO_SUCH_TABLE, FaunaError, SqlError
from fauna.router.backend.connection import BackendClosed
from fauna.router.shards.groups import ShardGroup, ShardGroups
from fauna.rowstore.server import COMMIT, Effect, Server, ask
from fauna.session.state import State

log = logging.getLogger("fauna")
_STATE: Final = f"SELECT digest, phase FROM {schema.CATALOG}"


class Publisher:
    """The publisher. `await_copies` waits briefly for the ledgers to copy the tables that a statement has rewritten."""

    def __init__(self, shards: ShardGroups) -> None:
        self.await_copies: Callable[[], None] = lambda: None
        self._shards = shards
        self._session: State | None = None  # whose DDL statement is running
        self._digests: list[tuple[Catalog, str]] = []  # of the last two catalogs
        self._is_finished = True

    def _groups(self, count: int) -> list[ShardGroup]:
        return [each for each in self._shards.groups[:count] if each.pool.keeps_chain and each.pool.is_connected]

    def _known_digest(self, catalog: Catalog) -> str:
        return next((digest for each, digest in self._digests if each is catalog), "")

    def _digest(self, catalog: Catalog) -> str:
        found = self._known_digest(catalog)
        if not found:
            found = hashlib.sha256(json.dumps(sorted(store.changed_entries(Catalog(), catalog))).encode()).hexdigest()
            self._digests = [(catalog, found), *self._digests[:1]]
        return found

    async def is_outdated(self) -> bool:
        """Tell whether some shard lacks the loaded catalog. This takes no lock, so `publish` checks again."""
        catalog = self._shards.cache.loaded.catalog
        for group in self._groups(self._shards.count):
            digest = self._known_digest(catalog) or await asyncio.to_thread(self._digest, catalog)
            try:
                if list(await group.control.ask(_STATE)) != [(digest, "")]:
                    return True
            except (BackendClosed, FaunaError) as problem:
                if isinstance(problem, SqlError) and problem.errno == NO_SUCH_TABLE:
                    return True
        return False

    @contextmanager
    def defining(self, session: State | None) -> Iterator[None]:
        """Run a DDL statement, which calls `publish` if it changes anything."""
        self._session = session
        try:
            self.publish(phase=schema.DEFINING)
            yield
        finally:
            if not self._is_finished and not self._shards.cache.loaded.header.intent:
                self.publish()
            self._session = None

    def publish(self, after: Catalog | None = None, before: Catalog | None = None, *, phase: str = "", count: int = 0) -> None:
        """Send the loaded catalog or its successor, to at least `count` shards. Shard 0 is first, as change streams require."""
        before, self._is_finished = before or self._shards.cache.loaded.catalog, not phase
        after = after or before
        for group in self._groups(max(count, before.slots.shards, after.slots.shards)):
            try:
                with self._shards.admin_connection(group.shard) as server:
                    self._send(server, group.shard, before, after, phase)
            except (BackendClosed, FaunaError) as problem:
                if phase == schema.MOVING:  # the ledgers would take moved rows for changes
                    raise
                log.warning("The ledgers of shard %d get the catalog later: %s", group.shard, problem)

    def _send(self, server: Server, shard: int, before: Catalog, after: Catalog, phase: str) -> None:
        known, digest = _state_of(server) or _create_tables(server), self._digest(after)
        if known == [digest, phase] and phase != schema.DEFINING:
            return
        is_whole = known[0] not in (self._digest(before), digest)
        entries = [] if known[0] == digest else store.changed_entries(Catalog() if is_whole else before, after)
        message: dict[str, Any] = {"phase": phase, "is_whole": is_whole, "entries": entries, "rules": schema.RULES}
        start = "IF(start = '', @@gtid_binlog_pos, start)"
        update = f"UPDATE {schema.CATALOG} SET start = {start}, digest = '{digest}', phase = '{phase}'"
        if not ask(server, "START TRANSACTION", f"{_STATE} WHERE digest = '{known[0]}' FOR UPDATE", update, effect=Effect.WRITES)[
            1
        ].rows:
            raise FaunaError("the history was restarted with a new chain during this request")
        for statement in schema.sending(message):
            ask(server, statement, effect=Effect.WRITES)
        ask(server, self._stamp(shard).savepoint(), COMMIT, effect=Effect.COMMITS)

    def _stamp(self, shard: int) -> CommitStamp:
        now_us, session = time.time_ns() // 1000, self._session
        if session is None:
            return CommitStamp(now_us)
        tag = session.stamped_commits.next_tag(0) if session.remote is not None and shard == 0 else ""  # it has the DDL event
        return CommitStamp(now_us, f"{session.client.user}@{session.client.host}", tag=tag)


def _state_of(server: Server) -> list[str]:
    try:
        return [(value or b"").decode() for row in ask(server, f"{_STATE} LOCK IN SHARE MODE")[0].rows for value in row]
    except SqlError as problem:
        if problem.errno != NO_SUCH_TABLE:
            raise
        return []


def _create_tables(server: Server) -> list[str]:
    present_names = {f"{SHARED}.{(row[0] or b'').decode()}" for row in ask(server, f"SHOW TABLES IN {SHARED}")[0].rows}
    creates = [
        f"CREATE TABLE IF NOT EXISTS {name} {text}" for name, text in schema.DEFINITIONS.items() if name not in present_names
    ]
    inserts = [f"INSERT IGNORE INTO {name} VALUES {row}" for name, row in schema.FIRST_ROWS.items()]
    ask(server, *creates, *inserts, effect=Effect.AUTOCOMMITS)
    return _state_of(server)
