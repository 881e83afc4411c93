"""Windows: the transactions between two ticks, which wait in memory, or in a temporary file, until they can be sealed.

A tick keeps its row locked until a replica has acknowledged it. The next tick therefore proves that no failover can undo it.
"""

from __future__ import annotations

import pickle
import tempfile
import time
from array import array
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any, Final, cast

from fauna.binlog.cursor import BinlogError
from fauna.binlog.events import Annotation, Begin, Commit, Event, Rows
from fauna.binlog.gtid import Position
from fauna.binlog.query import Query
from fauna.binlog.rows import RowDecoder
from fauna.binlog.table_map import TableMap
from fauna.bounded_cache import BoundedCache
from fauna.catalog.mariadb import SHARED
from fauna.catalog.schema import is_reserved
from fauna.cluster.chain.schema import SKEW_US_MAX
from fauna.cluster.chain.stamp import CommitStamp, stamps_in

_IN_MEMORY_BYTES: Final = 4 << 20
_ITEM_BYTES: Final = 256  # the memory of an item besides its data
_GROUPS_MAX: Final = 50_000  # then a heartbeat ends the window, because the primary's ledger does not tick
_UNSTAMPED_US: Final = 30_000_000  # how far apart the commits of one transaction's shards may be
_READ: Final = frozenset({"chain_clock", "chain_messages", "pulse", "redo", "decisions"})

Item = Rows | Query | bytes


@dataclass(slots=True)
class Group:
    """A transaction or a DDL statement, with the range of its items in the window.

    size        about how many bytes these have
    is_partial  it is one shard's part of a transaction, whether or not its stamp says so
    completes   the gtrid of the prepared branch that it commits, if any
    """

    number: int
    start: int
    end: int = 0
    size: int = 0
    stamp: CommitStamp = field(default_factory=CommitStamp)
    is_partial: bool = False
    completes: bytes = b""
    before: Position = field(default_factory=Position)
    after: Position = field(default_factory=Position)

    def gap(self, time_us: int) -> tuple[int, int] | None:
        """Return the period in which other shards may disagree on whether it has committed, if it gets this time here."""
        if self.stamp.gtrid:
            return (self.stamp.time_us, time_us) if time_us != self.stamp.time_us else None
        return (time_us - _UNSTAMPED_US, time_us + _UNSTAMPED_US) if self.is_partial else None


class Window:
    """A window. An item is a row event, a DDL statement, or a part of a message.

    position, closed_us, ended_by  the end: the position, the closed time, and the table whose row was written
    pulses                         the time of each heartbeat, and the position before it
    prepared                       the gtrids whose redo rows got a stamp
    """

    def __init__(self, directory: Path) -> None:
        self.groups: list[Group] = []
        self.pulses: list[tuple[int, Position]] = []
        self.prepared: set[bytes] = set()
        self.position, self.closed_us, self.ended_by = Position(), 0, ""
        self._directory = directory
        self._items: list[Item] = []
        self._bytes = 0
        self._file: IO[bytes] | None = None  # has the items that follow, once they are too large
        self._offsets = array("q")

    def close(self) -> None:
        self._items.clear()
        if self._file is not None:
            self._file.close()

    @property
    def count(self) -> int:
        return len(self._items) + len(self._offsets)

    def add(self, item: Item, size: int) -> None:
        self._bytes += size
        if self._bytes <= _IN_MEMORY_BYTES:
            self._items.append(item)
            return
        file = self._file = self._file or tempfile.TemporaryFile(dir=self._directory)
        self._offsets.append(file.tell())
        pickle.dump(item, file)

    def cut_back(self, count: int) -> None:
        del self._offsets[max(count - len(self._items), 0) :]
        del self._items[count:]

    def items(self, group: Group) -> Iterator[Item]:
        yield from self._items[group.start : group.end]
        for place in range(max(group.start - len(self._items), 0), group.end - len(self._items)):
            assert self._file is not None
            self._file.seek(self._offsets[place])
            yield pickle.load(self._file)  # from this process's own unnamed file


class WindowReader:
    """The reader of the events that follow the end of a window.

    latest_us  when the latest transaction was read
    prepared   the stamps of transactions on several shards by gtrid, while they have redo rows
    """

    def __init__(self, position: Position, directory: Path) -> None:
        self.position, self.latest_us = position, 0
        self._directory = directory
        self._open = Window(directory)
        self._ended: list[Window] = []
        self._begin: Begin | None = None
        self._group = Group(0, 0)
        self._internal: list[tuple[str, str, tuple[Any, ...]]] = []
        self._savepoints: dict[bytes, int] = {}
        self.prepared: dict[bytes, CommitStamp] = {}
        self._pulse_us = 0
        self._decoders: BoundedCache[TableMap, RowDecoder] = BoundedCache(64)

    @property
    def has_pending(self) -> bool:
        """Whether transactions wait for a tick. Any thread may ask."""
        return any(window.groups for window in (self._open, *self._ended))

    def close(self) -> None:
        for window in (self._open, *self._ended):
            window.close()

    def read(self, event: Event) -> list[Window]:
        """Take the next event, and return the windows that can be sealed now."""
        if isinstance(event, Rows):
            self._take_rows(event)
        elif isinstance(event, Annotation):
            self._take_stamps(event.text)
        elif isinstance(event, Begin):
            if event.is_xa:
                raise BinlogError("the binlog has an XA transaction that bypassed the query nodes")
            self._begin, self._group = event, Group(event.gtid.number, self._open.count)
            self._internal, self._savepoints = [], {}
        elif isinstance(event, Commit) or isinstance(event, Query) and self._take_query(event):
            return self._end_group()
        return []

    def remaining(self, now_us: int) -> list[Window]:
        """Return the windows that no tick has confirmed, at the end of a binlog. The last one closes no time."""
        self._limit_stamps(now_us)
        self._open.position = self.position
        return [*self._ended, self._open]

    def _limit_stamps(self, now_us: int) -> None:
        for each in self._open.groups:
            if not each.stamp.gtrid and each.stamp.time_us > now_us + SKEW_US_MAX > SKEW_US_MAX:
                each.stamp = each.stamp._replace(time_us=now_us)

    def _add(self, item: Item, size: int) -> None:
        self._group.size += size + _ITEM_BYTES
        self._open.add(item, size + _ITEM_BYTES)

    def _take_stamps(self, statement: bytes) -> None:
        for stamp in stamps_in(statement) if statement.startswith((b"/*", b"SAVEPOINT")) else ():
            if stamp.gtrid or not self._group.stamp.gtrid:
                self._group.stamp = stamp

    def _take_rows(self, event: Rows) -> None:
        table = event.table
        if table.database != SHARED:
            if not is_reserved(table.database) or (table.database, table.name) == ("fauna", "audit"):
                self._add(event, len(event.images))
        elif table.name in _READ:
            decoder = self._decoders.get(table) or self._decoders.put(table, RowDecoder(table, None))
            rows = list(decoder.images(event))
            for row in rows[1::2] if event.operation == "UPDATE" else rows:
                self._internal.append(
                    (
                        table.name,
                        event.operation,
                        () if table.name == "chain_messages" else row[:2] if table.name == "redo" else row,
                    )
                )
                if (table.name, event.operation) == ("chain_messages", "INSERT"):
                    part = cast(bytes, row[1])
                    self._add(part, len(part))

    def _take_query(self, query: Query) -> bool:
        """Return whether the statement ends its group."""
        text, window = query.text, self._open
        if text.startswith(b"SAVEPOINT "):
            self._take_stamps(text)
            self._savepoints[text.removeprefix(b"SAVEPOINT ").strip(b'`"').lower()] = window.count
        elif text.startswith(b"ROLLBACK"):
            window.cut_back(self._savepoints.get(text.removeprefix(b"ROLLBACK TO ").strip(b'`"').lower(), self._group.start))
        elif text not in (b"BEGIN", b"COMMIT"):
            self._add(query, len(text))
        return text in (b"COMMIT", b"ROLLBACK") or self._begin is not None and self._begin.standalone

    def _end_group(self) -> list[Window]:
        assert self._begin is not None
        group, window, ready = self._group, self._open, []
        group.before, group.after, group.end = self.position, self.position.after(self._begin.gtid), window.count
        self.position = group.after
        for table, operation, row in self._internal:
            if table == "chain_clock":
                self._limit_stamps(row[2])
                ready += self._end_window(table, row[1])
            elif table == "pulse":
                self._pulse_us = row[1] // 1000
                window.pulses.append((self._pulse_us, group.before))
                ready += self._end_window(table, 0) if len(window.groups) + len(window.pulses) > _GROUPS_MAX else []
            else:
                self._follow_commit(group, table, operation, row)
        if group.end > group.start:
            self.latest_us = time.time_ns() // 1000
            if not group.stamp.gtrid and group.stamp.time_us < self._pulse_us - SKEW_US_MAX:  # also without a stamp
                group.stamp = group.stamp._replace(time_us=self._pulse_us)
            window.groups.append(group)
        return ready

    def _follow_commit(self, group: Group, table: str, operation: str, row: tuple[Any, ...]) -> None:
        """Keep track of commits across shards. A branch that recovery repeats has the stamp of its redo rows."""
        if table == "chain_messages":  # a copy may hold rows that an orphan no longer locks
            self.prepared = {gtrid: stamp._replace(after=group.number) for gtrid, stamp in self.prepared.items()}
            return
        group.is_partial = True
        if (table, operation) == ("redo", "INSERT") and group.stamp.gtrid:
            self.prepared[row[0]] = group.stamp
            self._open.prepared.add(row[0])
        elif (table, operation, row[1:]) == ("redo", "DELETE", (0,)):
            prepared, group.completes = self.prepared.pop(row[0], group.stamp), row[0]
            group.stamp = group.stamp if group.stamp.gtrid else prepared

    def _end_window(self, table: str, closed_us: int) -> list[Window]:
        """End the open window unless an orphan may still commit in it, and return the windows that this commit confirms."""
        count = max([place + 1 for place, each in enumerate(self._ended) if each.ended_by == table], default=0)
        ready, self._ended = self._ended[:count], self._ended[count:]
        if not self.prepared:
            window, self._open, self._pulse_us = self._open, Window(self._directory), 0
            window.position, window.closed_us, window.ended_by = self.position, closed_us, table
            self._ended.append(window)
        return ready
