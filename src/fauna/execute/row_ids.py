"""Hidden row ids of sharded tables, assigned by the instance so that they are unique across shards.

The engine by itself would number the rows of each file from 1.
"""

from __future__ import annotations

import threading

from fauna.catalog.schema import Table
from fauna.txn.storage import Storage


class RowIds:
    """The in-memory allocator of row ids, by table id. Ids that a transaction does not use become gaps."""

    def __init__(self, storage: Storage) -> None:
        self._storage = storage
        self._lock = threading.Lock()
        self._next: dict[int, int] = {}

    def next(self, table: Table) -> int:
        """Return an id that no row of the table has and no other call returns."""
        with self._lock:
            # Read once, before any id has been assigned, so no uncommitted row can have one.
            number = self._next.get(table.id) or self._highest(table) + 1
            self._next[table.id] = number + 1
            return number

    def take_for_rows(self, table: Table, of: Table) -> int | None:
        """Reserve enough ids for the rows of `of`, interleaved across shards.  Return the first, or None if it has no rows."""
        most = max(self._asked(f"SELECT count(*) FROM {of.physical}"))
        with self._lock:
            first = self._next.get(table.id) or self._highest(table) + 1
            self._next[table.id] = first + (most + 1) * len(self._storage.shards)
        return first if most else None

    def advance_past(self, table: Table, other: Table) -> None:
        """Advance the next id past those of `other`, whose rows move to `table` and keep their ids."""
        with self._lock:
            self._next[table.id] = max(self._next.get(table.id, 0), self._highest(table) + 1, self._highest(other) + 1)

    def seen(self, table: Table, number: int) -> None:
        """Advance the next id past one that a restored row has."""
        with self._lock:
            self._next[table.id] = max(self._next.get(table.id) or self._highest(table) + 1, number + 1)

    def _highest(self, table: Table) -> int:
        return max(self._asked(f"SELECT coalesce(max(_rowid_), 0) FROM {table.physical}"))

    def _asked(self, sql: str) -> list[int]:
        """Run a query that gives one number on each shard."""
        gate, shards = self._storage.gate, self._storage.shards
        if gate is not None:  # the catalog has a rebuilt table before every shard shows it
            gate.pass_through(inline=False)
        return [int(row[0]) for shard in shards for row in list(shard.autocommit_query(sql, (), inline=False))]  # type: ignore[arg-type]
