"""AUTO_INCREMENT values and hidden row ids of a sharded cluster, from counter rows on shard 0.

A counter changes in a transaction of its own, so values rise across query nodes, and a rollback leaves a gap. A table's row is
created on first use from the counters that MariaDB keeps on each shard, and DDL on the table deletes it.

The statements of a node that need values at the same time share one change. Each joins before the change is sent, so values still
follow all that were generated before the statement began.

The row with the negated id of a table is its move counter; see `missed_moves`.
"""

from __future__ import annotations

import threading
from dataclasses import dataclass
from typing import Final

from fauna.catalog.literals import quote_text
from fauna.catalog.schema import Table
from fauna.execute.auto_increment import limit_of
from fauna.rowstore.layout import FIRST_ROW_ID
from fauna.rowstore.server import Effect, ask
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.schema import COUNTERS
from fauna.sqltypes import UINT64_MAX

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


@dataclass(slots=True)
class _Group:
    """The reservations that share one change of a counter. `first` stays None if that change fails."""

    count: int = 0
    first: int | None = None


class Counters:
    """A query node's access to the counters. Any thread may use it."""

    def __init__(self, shards: Shards) -> None:
        self._shards = shards
        self._seen: dict[int, int] = {}  # by table id, a value that the counter has reached
        self._open: dict[tuple[int, int, int, int], _Group] = {}  # not yet sent, by table id, lowest value, step and offset
        self._turns: dict[int, threading.Lock] = {}  # by table id
        self._groups_lock = threading.Lock()
        self._row_ids = iter(range(0))
        self._row_ids_lock = threading.Lock()

    def forget(self) -> None:
        """Forget all values, because DDL may have lowered a counter."""
        self._seen, self._turns = {}, {}

    def reserve(self, table: Table, count: int, lowest: int, step: int, offset: int) -> int:
        """Reserve `count` values from `lowest` on that are `step` apart, and return the first."""
        key = table.id, 1 if self.is_past(table, lowest - 1) else lowest, step, offset
        while True:
            with self._groups_lock:
                group, turn = self._open.setdefault(key, _Group()), self._turns.setdefault(table.id, threading.Lock())
                before, group.count = group.count, group.count + count
            with turn:
                with self._groups_lock:
                    leads = self._open.get(key) is group and self._open.pop(key) is group
                if leads:
                    group.first = self._reserve(table, group.count, *key[1:])
            if group.first is not None:
                return group.first + before * step

    def _reserve(self, table: Table, count: int, lowest: int, step: int, offset: int) -> int:
        assert table.auto_column is not None
        start = f"GREATEST(next, {lowest})"
        first = f"{start} + MOD(MOD({offset if offset <= step else 1} - {start}, {step}) + {step}, {step})"
        limit, span, seen = limit_of(table.auto_column), (count - 1) * step, self._seen
        found = self._change(table, first, f"LEAST({first} + {span}, {limit}) + 1")
        seen[table.id] = min(found + span, limit) + 1
        return found

    def raise_past(self, table: Table, value: int) -> None:
        """Make sure that a value which a row has brought is not generated later."""
        if not self.is_past(table, value):
            seen = self._seen
            seen[table.id] = max(min(self._change(table, "next", str(value + 1)), UINT64_MAX), value + 1)

    def is_past(self, table: Table, value: int) -> bool:
        """Tell whether the counter is known to be above a value. This does not block."""
        return value < self._seen.get(table.id, 1)

    def _change(self, table: Table, first: str, following: str) -> int:
        while not (found := self._advance(table.id, first, following)):
            self._create(table.id, counter_on_shards(self._shards, table))
        return found

    def _advance(self, counter: int, first: str, following: str) -> int:
        """Raise a counter in one statement. Return the value of `first` before that, or 0 if the counter has no row.

        A repetition leaves a gap. The reply holds 64 bits, so, as in MariaDB, the highest value counts as exhausted."""
        reporting = f"0 * LAST_INSERT_ID(CAST(LEAST({first}, {UINT64_MAX}) AS UNSIGNED))"
        statement = f"UPDATE {COUNTERS} SET next = GREATEST(next, {following}) + {reporting} WHERE id = {counter}"
        with self._shards.admin_connection(0) as server:
            found = ask(server, statement, effect=Effect.WRITES)[0].insert_id
        return found + (found == UINT64_MAX)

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

    def ready_row_id(self) -> int | None:
        """Do what `row_id` does, or return None if that would wait."""
        if not self._row_ids_lock.acquire(blocking=False):
            return None
        try:
            return next(self._row_ids, None)
        finally:
            self._row_ids_lock.release()

    def row_id(self) -> int:
        """Return a hidden row id that no other row has. The ids of one query node rise."""
        with self._row_ids_lock:
            while (number := next(self._row_ids, None)) is None:
                found = self._advance(_ROW_IDS, "next", f"next + {_ROW_IDS_AT_ONCE}")
                if not found:
                    self._create(_ROW_IDS, FIRST_ROW_ID)
                else:
                    self._row_ids = iter(range(found, found + _ROW_IDS_AT_ONCE))
            return number
