"""The table `fauna.audit`.  It is sealed, verified, backed up and read like any table, but only the server writes it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import Any, Final, Protocol

from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.retention import limit_us, retention_of
from fauna.catalog.schema import Catalog, Table
from fauna.session.audit.record import Record
from fauna.session.server_ddl import LOCK_WAIT_S, run_locally
from fauna.shard.shard import Isolation, TransactionOptions, waited
from fauna.sql import fauna_schema
from fauna.sqltypes import Stored
from fauna.txn.storage import Storage

NAME: Final = "audit"
_DEFINITION: Final = """
CREATE TABLE IF NOT EXISTS fauna.audit (
    id BIGINT NOT NULL PRIMARY KEY, time DATETIME(6) NOT NULL, user VARCHAR(128) NOT NULL, host VARCHAR(255) NOT NULL,
    connection BIGINT NOT NULL, event VARCHAR(32) NOT NULL, object VARCHAR(1024) NOT NULL, statement LONGTEXT NOT NULL,
    outcome VARCHAR(32) NOT NULL, count BIGINT NOT NULL
) SYSTEM_VERSIONING_RETENTION = '{}'
"""
_RETENTION: Final = "ALTER TABLE fauna.audit SYSTEM_VERSIONING_RETENTION = '{}'"
_REMOVED_AT_ONCE: Final = 1_000
_TRIES_MAX: Final = 1_000
Row = tuple[Stored, ...]


def find(catalog: Catalog) -> Table | None:
    found = catalog.relation(fauna_schema.SCHEMA, NAME)
    return found if isinstance(found, Table) else None


def insertion(table: Table) -> str:
    """Return the INSERT statement for one record."""
    columns = ", ".join([column.physical for column in table.columns])
    return f"INSERT INTO {table.physical} ({columns}) VALUES ({', '.join('?' * len(table.columns))})"


def placed(catalog: Catalog, row: Row, shards: Collection[int], next_id: Callable[[], int]) -> tuple[int, Row] | None:
    """Return one of `shards`, and the row with an id that belongs there; None if the table has no rows on those shards."""
    from fauna.sql.distribute.place import shard_of, spread_of

    table = find(catalog)
    if table is None or spread_of(catalog, table) != "HASH":
        return (SINGLE_SHARD, row) if table is not None and SINGLE_SHARD in shards else None
    owner = shard_of(catalog, placement_of(table))
    for _ in range(_TRIES_MAX):
        shard = owner(row[:1])
        if shard in shards:
            return shard, row
        row = (next_id(), *row[1:])
    return None


def missing_ddl(catalog: Catalog, retention: str) -> str | None:
    """Return the statement that creates the table or updates its history retention, if one is needed."""
    kept, found = retention_of(retention), find(catalog)
    if found is None:
        return _DEFINITION.format(kept)
    return _RETENTION.format(kept) if found.retention != kept else None


def expired(table: Table) -> str:
    """Return the query for a small batch of the ids below a limit, so that deleting them does not block writers for long."""
    key = table.columns[0].physical
    return f"SELECT {key} FROM {table.physical} WHERE {key} < ?1 ORDER BY {key} LIMIT {_REMOVED_AT_ONCE}"


def deletion(table: Table) -> str:
    return f"DELETE FROM {table.physical} WHERE {table.columns[0].physical} = ?1"


class AuditTable(Protocol):
    """The place where a trail keeps its records."""

    def define(self, wait_s: float = LOCK_WAIT_S) -> None:
        """Create the table, or update its history retention to match.  Raise error 1205 if writers block it for `wait_s`."""
        ...

    def placed(self, row: Row, shards: Collection[int]) -> tuple[int, Row] | None:
        """Return one of `shards` that can store a record's row, and the row as stored there."""
        ...

    def write(self, records: Sequence[Record]) -> None:
        """Write the records durably, in one transaction per shard."""
        ...

    def remove_old(self) -> None: ...


class LocalAuditTable:
    """The `AuditTable` in a process's own storage."""

    def __init__(self, storage: Storage, retention: str) -> None:
        self._storage = storage
        self._retention = retention

    def define(self, wait_s: float = LOCK_WAIT_S) -> None:
        text = missing_ddl(self._storage.catalog, self._retention)
        if text is not None:
            run_locally(self._storage, text, wait_s)

    def placed(self, row: Row, shards: Collection[int]) -> tuple[int, Row] | None:
        return placed(self._storage.catalog, row, shards, self._storage.clock.next_us)

    def write(self, records: Sequence[Record]) -> None:
        self.define()
        storage, table = self._storage, find(self._storage.catalog)
        assert table is not None
        by_shard: dict[int, list[Row]] = {}
        for record in records:
            found = self.placed(record.row(), (SINGLE_SHARD,)) or self.placed(record.row(), range(len(storage.shards)))
            assert found is not None
            by_shard.setdefault(found[0], []).append(found[1])
        for shard, rows in by_shard.items():
            _change(storage, shard, insertion(table), rows)

    def remove_old(self) -> None:
        storage = self._storage
        table, limit = find(storage.catalog), limit_us(retention_of(self._retention), storage.clock.now_us())
        if table is None or not limit:
            return
        for shard, engine in enumerate(storage.shards):
            while found := list(engine.autocommit_query(expired(table), (limit,), inline=False)):
                _change(storage, shard, deletion(table), found)


def _change(storage: Storage, shard: int, sql: str, rows: Sequence[Sequence[Any]]) -> None:
    transaction = storage.engine.begin(TransactionOptions(Isolation.READ_COMMITTED, lock_wait_timeout_s=LOCK_WAIT_S))
    try:
        writer = transaction.writer(shard)
        waited(lambda: writer.write_many(sql, rows))
        transaction.commit().wait()
    except BaseException:
        transaction.rollback()
        raise
