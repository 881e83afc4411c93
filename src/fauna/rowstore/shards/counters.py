"""AUTO_INCREMENT values and hidden row ids of a sharded cluster, from counter rows on shard 0.

A counter changes in a transaction of its own, so values rise across query nodes, and a rollback leaves a gap. A table's row is
created on first use from the counters that MariaDB keeps on each shard, and DDL on the table deletes it.

The row with the negated id of a table is its move counter; see `missed_moves`.
"""

from __future__ import annotations

import threading
from typing import Final

from fauna.catalog.literals import quote_text
from fauna.catalog.schema import Table
from fauna.execute.auto_increment import limit_of
from fauna.rowstore.layout import FIRST_ROW_ID
from fauna.rowstore.server import COMMIT, Effect, ask
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.schema import COUNTERS

_ROW_IDS: Final = 0  # no table has this id
_ROW_IDS_AT_ONCE: Final = 65_536


def counter_on_shards(shards: Shards, table: Table) -> int:
    """Return the highest AUTO_INCREMENT counter that a shard has for the table."""
    name = f"TABLE_SCHEMA = {quote_text(table.schema)} AND TABLE_NAME = {quote_text(table.name)}"
    found = [1]
    for shard in range(shards.count):
        with shards.admin_connection(shard) as server:
            (reply,) = ask(server, f"SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE {name}")
        found += [int(number or 0) for (number,) in reply.rows]
    return max(found)


class Counters:
    """A query node's access to the counters. Any thread may use it."""

    def __init__(self, shards: Shards) -> None:
        self._shards = shards
        self._seen: dict[int, int] = {}  # by table id, a value that the counter has reached
        self._row_ids = iter(range(0))
        self._row_ids_lock = threading.Lock()

    def forget(self) -> None:
        """Forget all values, because DDL may have lowered a counter."""
        self._seen = {}

    def reserve(self, table: Table, count: int, lowest: int, step: int, offset: int) -> int:
        """Reserve `count` values from `lowest` on that are `step` apart, and return the first."""
        assert table.auto_column is not None
        start = f"GREATEST(next, {lowest})"
        first = f"{start} + MOD(MOD({offset if offset <= step else 1} - {start}, {step}) + {step}, {step})"
        return self._change(table, first, f"LEAST({first} + {(count - 1) * step}, {limit_of(table.auto_column)}) + 1")

    def raise_past(self, table: Table, value: int) -> None:
        """Make sure that a value which a row has brought is not generated later."""
        if not self.is_past(table, value):
            self._change(table, str(value), str(value + 1))

    def is_past(self, table: Table, value: int) -> bool:
        """Tell whether the counter is known to be above a value. This does not block."""
        return value < self._seen.get(table.id, 1)

    def _change(self, table: Table, first: str, following: str) -> int:
        seen = self._seen
        while (found := self._advance(table.id, first, following)) is None:
            self._create(table.id, counter_on_shards(self._shards, table))
        seen[table.id] = found[1]
        return found[0]

    def _advance(self, counter: int, first: str, following: str) -> tuple[int, int] | None:
        """Return the value of `first` and the new counter, or None if the counter has no row. A repetition leaves a gap."""
        row = f"FROM {COUNTERS} WHERE id = {counter}"
        statements = (
            "START TRANSACTION",
            f"SELECT {first}, GREATEST(next, {following}) {row} FOR UPDATE",
            f"UPDATE {COUNTERS} SET next = GREATEST(next, {following}) WHERE id = {counter}",
            COMMIT,
        )
        with self._shards.admin_connection(0) as server:
            rows = ask(server, *statements, effect=Effect.WRITES)[1].rows
        return (int(rows[0][0] or 0), int(rows[0][1] or 0)) if rows else None

    def _create(self, counter: int, start: int) -> None:
        with self._shards.admin_connection(0) as server:
            ask(server, f"INSERT IGNORE INTO {COUNTERS} VALUES ({counter}, {start})", effect=Effect.WRITES)

    def moves(self, table_id: int) -> int:
        """Return the number of statements that may have moved a row of the table to a lower shard."""
        with self._shards.admin_connection(0) as server:
            rows = ask(server, f"SELECT next FROM {COUNTERS} WHERE id = {-table_id}")[0].rows
        return int(rows[0][0] or 0) if rows else 0

    def count_move(self, table_id: int) -> None:
        statement = f"INSERT INTO {COUNTERS} VALUES ({-table_id}, 1) ON DUPLICATE KEY UPDATE next = next + 1"
        with self._shards.admin_connection(0) as server:
            ask(server, statement, effect=Effect.WRITES)

    def row_id(self) -> int:
        """Return a hidden row id that no other row has. The ids of one query node rise."""
        with self._row_ids_lock:
            while (number := next(self._row_ids, None)) is None:
                found = self._advance(_ROW_IDS, "next", f"next + {_ROW_IDS_AT_ONCE}")
                if found is None:
                    self._create(_ROW_IDS, FIRST_ROW_ID)
                else:
                    self._row_ids = iter(range(*found))
            return number
