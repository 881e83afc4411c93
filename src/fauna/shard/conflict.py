"""Conflict detection: pure functions that decide whether a transaction's snapshot may move forward.

    reads     what the transaction has read: per table, rowid ranges or the whole table
    changed   what others have committed since its snapshot: per table, rowids or the whole table

At its first write the transaction holds the write lock, so others cannot commit. There are three outcomes:

    MOVE    nothing that it read has changed: it continues at the latest state, as if it had begun now
    MIX     (REPEATABLE READ) something has changed: reads stay at the old snapshot, writes go to the latest state, and a row
            that others changed must not be written (first committer wins)
    ABORT   (SERIALIZABLE) something has changed: error 1213

    T1: SELECT v FROM t WHERE id = 1      reads {t: [1, 1]}
    T2: UPDATE t SET v = 0 WHERE id = 2   changed {t: {2}}
    T1: UPDATE t SET v = 1 WHERE id = 1   MOVE: 2 is not in [1, 1]
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Mapping
from enum import Enum
from typing import Final

from fauna.shard.shard import Isolation, TableAccess

# Rowids changed per table; None: any row may have been (bulk changes, DDL).
Changed = Mapping[str, set[int] | None]

# More ranges than this count as the whole table. That keeps the check cheap; it may cause false conflicts, but misses none.
RANGES_MAX: Final = 64
TABLES_MAX: Final = 256

_LOWEST: Final = -(1 << 63)
_HIGHEST: Final = (1 << 63) - 1


class ReadSet:
    """The read set of a transaction. It is bounded, and may overestimate but never underestimates."""

    __slots__ = ("_everything", "_tables")

    def __init__(self) -> None:
        self._tables: dict[str, list[tuple[int, int]] | None] = {}
        self._everything = False

    def add(self, access: TableAccess) -> None:
        if self._everything:
            return
        table = access.table
        if access.low is None and access.high is None:
            self._tables[table] = None
        else:
            low, high = _range_of(access)
            ranges = self._tables.setdefault(table, [])
            if ranges is not None and (low, high) not in ranges:
                ranges.append((low, high))
                if len(ranges) > RANGES_MAX:
                    self._tables[table] = _merged(ranges)
        if len(self._tables) > TABLES_MAX:
            self.add_everything()

    def copy(self) -> ReadSet:
        made = ReadSet()
        made._tables = {table: None if ranges is None else list(ranges) for table, ranges in self._tables.items()}
        made._everything = self._everything
        return made

    def add_everything(self) -> None:
        self._everything = True
        self._tables.clear()

    def tables(self) -> list[str] | None:
        """Return the tables that were read, or None if any table may have been."""
        return None if self._everything else list(self._tables)

    def touched_by(self, changed: Changed) -> bool:
        """Return whether a change may overlap the read set."""
        if self._everything:
            return bool(changed)
        for table, rowids in changed.items():
            if table not in self._tables:
                continue
            ranges = self._tables[table]
            if ranges is None or rowids is None or _any_inside(ranges, rowids):
                return True
        return False

    def __bool__(self) -> bool:
        return self._everything or bool(self._tables)


def _merged(ranges: list[tuple[int, int]]) -> list[tuple[int, int]] | None:
    """Merge ranges. Return None (the whole table) if too many remain."""
    merged: list[tuple[int, int]] = []
    for low, high in sorted(ranges):
        if merged and low <= merged[-1][1] + 1:
            merged[-1] = (merged[-1][0], max(high, merged[-1][1]))
        else:
            merged.append((low, high))
    return merged if len(merged) <= RANGES_MAX // 2 else None


def _any_inside(ranges: list[tuple[int, int]], rowids: set[int]) -> bool:
    if len(rowids) <= 8:
        return any(low <= rowid <= high for rowid in rowids for low, high in ranges)
    ordered = sorted(rowids)
    for low, high in ranges:
        position = bisect_left(ordered, low)
        if position < len(ordered) and ordered[position] <= high:
            return True
    return False


class SnapshotFate(Enum):
    MOVE = "move"
    MIX = "mix"
    ABORT = "abort"


def decide(isolation: Isolation, reads: ReadSet, changed: Changed | None) -> SnapshotFate:
    """Decide the fate of a snapshot at its transaction's first write. `changed` is None if it is no longer known."""
    if changed is None:
        return SnapshotFate.ABORT
    if not reads.touched_by(changed):
        return SnapshotFate.MOVE
    return SnapshotFate.ABORT if isolation is Isolation.SERIALIZABLE else SnapshotFate.MIX


class Place(Enum):
    """The state from which a mixed-mode transaction must read."""

    SNAPSHOT = "snapshot"  # the old snapshot: the transaction has written none of the tables
    LATEST = "latest"  # the write connection: others have changed none of the tables
    BOTH = "both"  # its own writes over the old snapshot: neither connection has that state


def overlaps(access: TableAccess, changed: Changed) -> bool:
    """Return whether a changed row may lie in the range that a query reads."""
    if access.table not in changed:
        return False
    rowids = changed[access.table]
    if rowids is None:
        return True
    low, high = _range_of(access)
    return low in rowids if low == high else any(low <= rowid <= high for rowid in rowids)


def _range_of(access: TableAccess) -> tuple[int, int]:
    return _LOWEST if access.low is None else access.low, _HIGHEST if access.high is None else access.high


def place_of(tables: Iterable[str], written: Iterable[str], changed: Changed) -> Place:
    """Choose where to read `tables`, given those `written` by this transaction and `changed` by others since its snapshot.

    A query that names no table is internal (a counter, or a value of a row to be written) and runs at the latest state.
    """
    tables = set(tables)
    if not tables:
        return Place.LATEST
    if tables.isdisjoint(written):
        return Place.SNAPSHOT
    if tables.isdisjoint(changed):
        return Place.LATEST
    return Place.BOTH


def is_changed(table: str, rowid: int, changed: Changed) -> bool:
    """Return whether others may have changed this row."""
    if table not in changed:
        return False
    rowids = changed[table]
    return rowids is None or rowid in rowids


def merge(parts: Iterable[Changed]) -> dict[str, set[int] | None]:
    """Return the union of the changes of several commits."""
    merged: dict[str, set[int] | None] = {}
    for part in parts:
        for table, rowids in part.items():
            so_far = merged.get(table, set())
            merged[table] = None if so_far is None or rowids is None else so_far | rowids
    return merged
