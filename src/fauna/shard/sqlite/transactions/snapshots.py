"""Snapshots, and the recent commits that they must not see.

A snapshot is only a position in the order of commits. Commits are remembered while an older snapshot is open, so that its
queries can recognize their rows and undo them. Beyond a limit the oldest ones move to a temporary file.
"""

from __future__ import annotations

from array import array
from bisect import bisect_right
from collections import deque
from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, Final

from fauna.catalog.slot_map import SlotMap
from fauna.shard.sqlite.transactions.changes import Change, Changes
from fauna.shard.sqlite.transactions.locks import Table

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import EngineParts

_ROWS_MAX: Final = 100_000
_BYTES_MAX: Final = 64 << 20


class Snapshot:
    """The state of all shards after the commit at `position`, until `close`.

    slots      the slot map of that state
    is_pinned  it can be read only in its own views, because a file has changed in a way that cannot be undone
    unreadable  the tables of DDL that has replaced one which it had read
    has_views  a shard may hold a view for it
    """

    __slots__ = ("_engine", "has_views", "is_pinned", "position", "slots", "unreadable")

    def __init__(self, engine: EngineParts, position: int, slots: SlotMap) -> None:
        self._engine = engine
        self.position = position
        self.slots = slots
        self.unreadable: Collection[str] = ()
        self.is_pinned = self.has_views = False

    def close(self) -> None:
        engine = self._engine
        with engine.mutex:
            engine.snapshots.pop(self, None)
            if engine.recent.commits:
                engine.recent.trim(next(iter(engine.snapshots)).position if engine.snapshots else engine.position)
        if self.has_views:
            for shard in engine.shards:
                shard.views.take_from(self)


class _Remembered:
    """The changes of one or more consecutive commits. `ends` has the number of changes up to each of the `positions`."""

    __slots__ = ("changes", "ends", "positions", "size", "tables")

    def __init__(self, changes: Changes, tables: Collection[Table], position: int) -> None:
        self.changes = changes
        self.tables = tables
        self.positions: list[int] | array[int] = [position]
        self.ends: list[int] | array[int] = [len(changes)]
        self.size = 0 if changes.is_large else changes.size + 256 * len(changes)  # in memory

    def index(self, position: int) -> int:
        at = bisect_right(self.positions, position)
        return self.ends[at - 1] if at else 0


class RecentCommits:
    """The commits after the oldest snapshot. `add` and `trim` require the mutex."""

    def __init__(self, engine: EngineParts) -> None:
        self._mutex = engine.mutex
        self.commits: deque[_Remembered] = deque()
        self._archives: deque[_Remembered] = deque()  # older ones, in temporary files
        self._size = 0

    def add(self, changes: Changes, tables: Collection[Table], position: int) -> None:
        """Remember a commit. The caller adds it to `Table.recent`."""
        self.commits.append(remembered := _Remembered(changes, tables, position))
        self._size += remembered.size

    def trim(self, position: int) -> None:
        """Forget the commits up to this position."""
        for commits in (self._archives, self.commits):
            while commits and commits[0].positions[-1] <= position:
                gone = commits.popleft()
                self._size -= gone.size
                for table in gone.tables:
                    recent = table.recent
                    while recent and recent[0][0] <= position:
                        recent.popleft()

    def backward(self, after: int, last: int, tables: frozenset[Table]) -> Iterator[list[Change]]:
        """Yield the changes of these tables in the commits after one position and up to another, latest first."""
        with self._mutex:
            commits = [*self._archives, *self.commits]
        for each in reversed(commits):
            if last <= after:
                return
            if each.positions[0] <= last:
                if not tables.isdisjoint(each.tables):
                    yield from each.changes.chunks(each.index(after), each.index(last), backward=True, of=tables)
                last = each.positions[0] - 1

    def archive(self) -> None:
        """Move the oldest commits out of memory, if there are too many. Their tables then count as changed in unknown rows."""
        while self._size > _BYTES_MAX or len(self.commits) > _ROWS_MAX:
            with self._mutex:
                if len(self.commits) < 2:
                    return
                oldest, archives = self.commits.popleft(), self._archives
                self._size -= oldest.size
                oldest.size, position = 0, oldest.positions[0]
                for table in oldest.tables:
                    names = frozenset({table.name})
                    while table.recent and table.recent[0][0] <= position:
                        changed = table.recent.popleft()[1]
                        names |= changed if isinstance(changed, frozenset) else frozenset()
                    table.recent.appendleft((position, names))
                if oldest.changes.is_large:
                    archives.append(oldest)
                    continue
                if not archives or not isinstance(archives[-1].ends, array):
                    archives.append(archive := _Remembered(Changes(), frozenset(), 0))
                    archive.positions, archive.ends = array("q"), array("q")
                archive = archives[-1]
                must_spill = archive.changes.add(oldest.changes.tail)
                archive.ends.append(len(archive.changes))
                archive.positions.append(position)
                archive.tables = frozenset(archive.tables).union(oldest.tables)
            if must_spill:
                archive.changes.spill()
