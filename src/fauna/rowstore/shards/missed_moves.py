"""Detection of a row that a locking search misses because another transaction moves it, or its unique value, to another shard.

Below REPEATABLE READ a search locks no gaps. It visits the shards in ascending order, so a row can move from a shard that it has
yet to visit to one that it has left. The mover raises the table's move counter after it has inserted the row and before it
commits. If the search has missed the row, the counter has therefore changed between its start and its end.
"""

from __future__ import annotations

from collections.abc import Sequence

from fauna.catalog.literals import quote_name
from fauna.catalog.placement import placement_of, spread_unique_keys
from fauna.catalog.schema import Column, Table
from fauna.rowstore.shards.counters import Counters


def keeps_key_when_moved(table: Table) -> bool:
    """Tell whether a row can change shards under the same primary key. MariaDB too can miss a row that gets a new one."""
    placement, key = placement_of(table), table.primary_key
    names = {part.column.lower() for part in key.parts} if key is not None else set()
    return placement.kind == "HASH" and any(column.name.lower() not in names for column in placement.columns)


def spread_unique_columns(table: Table) -> list[Column]:
    """Return the columns of the unique keys whose values can pass from a row on one shard to a row on another."""
    return [table.by_name[part.column.lower()] for index in spread_unique_keys(table) for part in index.parts]


def _may_set(statement: str, columns: Sequence[Column]) -> bool:
    return statement.startswith("UPDATE") and any(
        each.generated or f"{quote_name(each.name)} = " in statement for each in columns
    )


class Moves:
    """The moves of one transaction. It may have moved a row once it has deleted on one shard and inserted on a lower one.

    That covers UPDATE, cascades, REPLACE, and a DELETE with an INSERT.  An UPDATE of a unique value counts as both.

    uncounted  the tables whose counters it must raise before its statement ends
    """

    def __init__(self, counters: Counters) -> None:
        self.uncounted: set[int] = set()
        self._counters = counters
        self._highest_delete: dict[int, int] = {}  # the shard, by table
        self._lowest_insert: dict[int, int] = {}

    def note(self, table: Table, shard: int, statements: Sequence[str]) -> None:
        """Note the statements that a branch has run."""
        unique = spread_unique_columns(table)
        if not (unique or keeps_key_when_moved(table)):
            return
        updates = any(_may_set(each, unique) for each in statements)
        inserts, deletes = (updates or any(each.startswith(verb) for each in statements) for verb in ("INSERT", "DELETE"))
        if inserts:
            self._lowest_insert[table.id] = min(shard, self._lowest_insert.get(table.id, shard))
        if deletes:
            self._highest_delete[table.id] = max(shard, self._highest_delete.get(table.id, shard))
        is_target = inserts and shard < self._highest_delete.get(table.id, shard)
        if is_target or deletes and shard > self._lowest_insert.get(table.id, shard):
            self.uncounted.add(table.id)

    def count(self) -> None:
        for table_id in self.uncounted:
            self._counters.count_move(table_id)
        self.uncounted.clear()


class Search:
    """The locking scans of one statement."""

    def __init__(self, counters: Counters) -> None:
        self._counters = counters
        self._moves: dict[int, int] = {}  # by table, its counter before the first scan
        self._shards: dict[tuple[int, str], set[int]] = {}  # by table and query
        self._found: set[tuple[int, str]] = set()

    def before_scan(self, table: Table, query: str, shard: int) -> None:
        if table.id not in self._moves:
            self._moves[table.id] = self._counters.moves(table.id)
        self._shards.setdefault((table.id, query), set()).add(shard)

    def found_only_row(self, table: Table, query: str) -> None:
        """Note that a lookup by a unique key has its row, so that it has missed none."""
        self._found.add((table.id, query))

    def may_have_missed(self) -> bool:
        searched: dict[int, set[int]] = {}
        for scan, shards in self._shards.items():
            if scan not in self._found:
                searched.setdefault(scan[0], set()).update(shards)
        return any(len(shards) > 1 and self._counters.moves(table) != self._moves[table] for table, shards in searched.items())
