"""A session's transaction on a cluster with one shard, which takes part in the commit protocol only in XA mode."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from itertools import batched
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import SHARED
from fauna.catalog.schema import Catalog, ForeignKey, Table
from fauna.ddl.mariadb.definitions import ROW_KEY_VALUE
from fauna.errors import SqlError, error
from fauna.rowstore.cascades import unlocked_parents
from fauna.rowstore.layout import Layout
from fauna.rowstore.server import Effect, RawRow, Reply
from fauna.rowstore.shards.connections import ShardConnections
from fauna.rowstore.shards.logged import LoggedTransaction
from fauna.rowstore.shards.redo_log import RedoLog
from fauna.rowstore.statements import LOCKING_CLAUSES, SHARED_LOCK, with_descendants
from fauna.shard.shard import Isolation
from fauna.sqltypes import Stored, Ticket

_PARENTS_AT_ONCE: Final = 500
_READ_COMMITTED: Final = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"
_ALTERED: Final = (
    f"SELECT JSON_EXTRACT(work, '$.script.watched') FROM {SHARED}.catalog_intent "
    "WHERE JSON_VALUE(work, '$.script.main[0]') LIKE 'ALTER %TABLE %' LIMIT 1"
)


class OneShardTransaction(LoggedTransaction):
    """A transaction that checks for orphans if it has worked in XA mode. Only an XA transaction fills its redo log."""

    def __init__(self, store: ShardConnections, isolation: Isolation, lock_wait_timeout_s: float, *, alone: bool) -> None:
        super().__init__(store, isolation, lock_wait_timeout_s, alone=alone)
        self.shard, self.server, self.redo = 0, store.server_of(0), RedoLog()
        self._store = store
        self._is_xa = store.is_in_xa
        self._written: dict[int, Table] = {}
        self._older_tables: set[int] = set()  # changed by DDL, but not while the snapshot was taken
        self._parents: dict[ForeignKey, dict[str, None]] = {}  # the conditions for the parents of the written rows
        self._generation: int | None = None  # before its first request in XA mode

    def _must_be_current(self, table: Table) -> None:
        super()._must_be_current(table)
        node = self._store.node
        if self._generation is None and node.xa.mode.is_on:
            self._generation = node.recovery.generations[0]

    def fetch_for_query(self, layout: Layout, query: str) -> Sequence[RawRow]:
        """Raise error 1412 for a snapshot from during an ALTER TABLE, because what InnoDB builds online lacks old row versions.

        Such a snapshot still shows the statement's intent."""
        page, table = super().fetch_for_query(layout, query), layout.table
        if table.id in self._older_tables or self.reads_latest or query.endswith(LOCKING_CLAUSES):
            return page
        if self._store.may_be_newer_than_snapshot(table):
            for (watched,) in self.fetch(layout, _ALTERED):
                if [table.schema, table.name] in json.loads(watched or b"[]"):
                    raise error("TABLE_DEF_CHANGED")
            self._older_tables.add(table.id)
        return page

    def note_values(self, layout: Layout, values: Mapping[int, Stored]) -> None:
        store, table = self._store, layout.table
        for key in (
            () if store.holds_table_locks else unlocked_parents(store.catalog, table, store.settings["foreign_key_checks"])
        ):
            places = [layout.position(table.by_name[name.lower()]) for name in key.columns]
            given = [(name, at) for name, at in zip(key.ref_columns, places, strict=True) if at in values]
            if given and all(values[at] is not None for _, at in given):
                tests = [f"{quote_name(name)} = {layout.codecs[at].literal(values[at])}" for name, at in given]
                self._parents.setdefault(key, {})[" AND ".join(tests)] = None

    def _await_parents(self, layout: Layout) -> None:
        """Wait for the transactions that change the written rows' parents; see `rowstore.cascades`.

        Only committed parents are locked, so that a load of parents and children on several connections does not deadlock."""
        noted, self._parents = self._parents, {}
        is_isolated = self._store.settings["innodb_snapshot_isolation"]
        prefix = self.prefix(layout, (), strict=False, **({"innodb_snapshot_isolation": 0} if is_isolated else {}))
        for key, conditions in noted.items():
            rows = f"FROM {quote_name(key.ref_schema, key.ref_table)} WHERE"
            for batch in batched(conditions, _PARENTS_AT_ONCE, strict=False):
                probes = ", ".join([f"EXISTS (SELECT 1 {rows} {each})" for each in batch])
                with self._store.node.shards.admin_connection(0) as server:
                    probe = f"{self.prefix(layout, lock_wait_timeout=0)}SELECT {probes}"
                    reply = server.run([_READ_COMMITTED, probe], Effect.READS)[-1]
                if found := [each for at, each in enumerate(batch) if not reply.rows or reply.rows[0][at] == b"1"]:
                    self.run_on(layout, [f"SELECT COUNT(*) {rows} {' OR '.join(found)}{SHARED_LOCK}"], Effect.READS, prefix)

    def new_row_key(self, layout: Layout) -> Stored:
        """Ask MariaDB for a hidden row key, which the column's default would not repeat during recovery."""
        return self.fetch(layout, f"SELECT {ROW_KEY_VALUE} LIMIT 1")[0][0] if self._is_xa else None

    def send(self, layout: Layout, statements: Sequence[str], *, strict: bool) -> list[Reply]:
        replies = super().send(layout, statements, strict=strict)
        if self._is_xa:
            self.log(layout, statements, replies, strict=strict)
            self._written[layout.table.id] = layout.table
        if self._parents:
            self._await_parents(layout)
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
