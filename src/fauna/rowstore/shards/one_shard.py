"""A session's transaction on a cluster with one shard, which takes part in the commit protocol only in XA mode."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from fauna.catalog.schema import Catalog, Table
from fauna.ddl.mariadb.definitions import ROW_KEY_VALUE
from fauna.errors import SqlError, error
from fauna.rowstore.layout import Layout
from fauna.rowstore.server import Reply
from fauna.rowstore.shards.connections import ShardConnections
from fauna.rowstore.shards.logged import LoggedTransaction
from fauna.rowstore.shards.redo_log import RedoLog
from fauna.rowstore.statements import with_descendants
from fauna.shard.shard import Isolation
from fauna.sqltypes import Stored, Ticket


class OneShardTransaction(LoggedTransaction):
    """A transaction that checks for orphans if it has worked in XA mode. Only an XA transaction fills its redo log."""

    def __init__(self, store: ShardConnections, isolation: Isolation, lock_wait_timeout_s: float, *, alone: bool) -> None:
        super().__init__(store, isolation, lock_wait_timeout_s, alone=alone)
        self.shard, self.server, self.redo = 0, store.server_of(0), RedoLog()
        self._store = store
        self._is_xa = store.is_in_xa
        self._written: dict[int, Table] = {}
        self._generation: int | None = None  # before its first request in XA mode

    def _must_be_current(self, table: Table) -> None:
        super()._must_be_current(table)
        node = self._store.node
        if self._generation is None and node.xa.mode.is_on:
            self._generation = node.recovery.generations[0]

    def new_row_key(self, layout: Layout) -> Stored:
        """Ask MariaDB for a hidden row key, which the column's default would not repeat during recovery."""
        return self.fetch(layout, f"SELECT {ROW_KEY_VALUE} LIMIT 1")[0][0] if self._is_xa else None

    def send(self, layout: Layout, statements: Sequence[str], *, strict: bool) -> list[Reply]:
        replies = super().send(layout, statements, strict=strict)
        if self._is_xa:
            self.log(layout, statements, sum([reply.affected for reply in replies]), strict=strict)
            self._written[layout.table.id] = layout.table
        return replies

    def commit(self) -> Ticket:
        if self._generation is not None and self.begun and self.is_open:
            try:
                self.server.complete(self._store.node.recovery.checking({0: self._generation}, self.rollback))
            except SqlError:
                self.rollback()
                raise
        return super().commit()

    # ── XA PREPARE ──

    def writers(self) -> Sequence[LoggedTransaction]:
        return () if self.redo.is_empty else (self,)

    def tables(self) -> Collection[int]:
        return _with_related(self._store.catalog, self._written.values())

    def validate(self) -> None:
        """Check that the transaction has read the committed state, and that no DDL statement is waiting for its tables."""
        store, recovery = self._store, self._store.node.recovery
        generation = self._generation if self._generation is not None else recovery.generation(0)
        self.server.complete(recovery.checking({0: generation}, self.rollback))
        if any(map(store.is_changing, _with_related(store.catalog, self._written.values()).values())):
            raise error("ROLLED_BACK_ON_SHARDS", "a table that the transaction uses is being altered")
        self.control("DO 0")


def _with_related(catalog: Catalog, written: Collection[Table]) -> dict[int, Table]:
    """Return by id the written tables, and those that MariaDB may read or write for their foreign keys."""
    found = with_descendants(catalog, written)
    parents = [catalog.referenced_by(key) for table in found.values() for key in table.foreign_keys]
    return found | {parent.id: parent for parent in parents if isinstance(parent, Table)}
