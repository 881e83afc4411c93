"""Indexes of versions: for each table that needs one, every version of its rows with the times between which it was valid.

An index is built from the chain when a query needs it, in short transactions that a later query continues. Commits never wait
for that. If a table's changes were pruned, its versions begin with its state after the last pruned change, which is found by
undoing all later changes. That needs the present rows, so pruning builds the index first: it outlasts a DROP.
"""

from __future__ import annotations

import logging
import shutil
import threading
from collections import Counter
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import Any, Final

import apsw

from fauna.bounded_cache import BoundedCache
from fauna.catalog.sqlite.row_versions import CURRENT, Layout
from fauna.chain.encoding import PRUNED, Header, Malformed
from fauna.errors import FaunaError, error
from fauna.shard.full_disk import means_full
from fauna.shard.row_versions import Turn
from fauna.shard.sqlite.connection import LARGE_BYTES, Configure
from fauna.shard.sqlite.history.definitions import CATALOG, ENGINE, SET_BUILT, Definitions
from fauna.shard.sqlite.history.layouts import Layout as StoredLayout
from fauna.shard.sqlite.history.layouts import TableHistory, table_of
from fauna.shard.sqlite.history.reading import (
    DecodedChange,
    Pace,
    Reader,
    Readers,
    Stopped,
    changes_of,
    holding,
    translated,
    unpaced,
    until,
)
from fauna.shard.sqlite.history.rewinding import CannotRewind, Rewound
from fauna.shard.sqlite.history.version_writer import VersionWriter
from fauna.shard.sqlite.history.versions_file import VersionsFile, versions_file
from fauna.sqltypes import Stored

LATEST: Final = (1 << 63) - 1
_LOG: Final = logging.getLogger(__name__)
_CHANGES_AT_ONCE: Final = 5_000
_BYTES_AT_ONCE: Final = 8 << 20
_FORGOTTEN_AT_ONCE: Final = 10_000
_TIMES_CACHED: Final = 256
_RESERVED_BYTES: Final = 64 << 20  # of the disk, which an index leaves to commits

_Part = tuple[Header, list[DecodedChange], int]


class Versions:
    """The row versions of one shard. Thread-safe; one thread works on a table at a time.

    chain  connections to the shard's file
    asked  the tables whose indexes queries have read since the shard was opened
    """

    def __init__(self, shard_file: Path, configure: Configure) -> None:
        """Open the row versions. `configure` registers the functions and collations that definitions use."""
        self.path = versions_file(shard_file)
        self.file = VersionsFile(self.path, configure)
        self.chain = Readers(shard_file, configure)
        self.asked: set[str] = set()
        self._kept_up_to = 0
        self._heights: BoundedCache[int, int] = BoundedCache(_TIMES_CACHED)
        self._locks: dict[str, threading.Lock] = {}
        try:
            self.defined = Definitions(self.file, self.chain, configure)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        self.file.close()
        self.chain.close()

    # -- definitions

    def catch_up(self, height: int, *, stop: Callable[[], bool] = lambda: False) -> None:
        """Read the definitions up to `height`, polling `stop` between blocks."""
        with suppress(Stopped):
            self.defined.catch_up(height, until(stop))

    def layouts(self, name: str) -> Sequence[StoredLayout]:
        """Return a table's layouts as far as the definitions are known, oldest first."""
        return self.defined.history(name).layouts

    def layout_named(self, version_table: str) -> StoredLayout | None:
        return next((each for each in self.layouts(table_of(version_table)) if each.table == version_table), None)

    def lost_until(self, name: str) -> int:
        """Return the time before which the table's history expired or cannot be rebuilt, or 0 if none is lost."""
        return self.defined.lost.get(name, 0)

    def height_at(self, time_us: int) -> int:
        """Return the last block at or before a time, up to which all commits must be in the shard's file."""
        if (height := self._heights.get(time_us)) is None:
            with self.chain.reading() as reader:
                height = self._heights.put(time_us, reader.blocks.height_at(time_us))
        return height

    def kept_from(self, name: str) -> int:
        with self.chain.reading() as reader:
            return max(reader.pruned(name)[1], self.lost_until(name))

    # -- queries

    def rows(self, sql: str, params: Sequence[Stored] = ()) -> list[tuple[Any, ...]]:
        """Run a query on the file as it is."""
        return self.file.rows(sql, *params)

    def covers(self, name: str, height: int) -> bool:
        return self.defined.built(name)[0] >= height

    def snapshot(self, name: str, height: int = LATEST, pace: Pace = unpaced) -> Reader:
        """Take a reader of the file, in a snapshot in which a table's index covers a block. The index is built if necessary."""
        with self.chain.reading() as chain:
            height = min(height, chain.height())
        while True:
            reader = self.file.readers.take()
            try:
                reader.connection.execute("BEGIN")
                if reader.rows("SELECT 1 FROM fauna_built WHERE name = ? AND height >= ?", name, height) or not height:
                    self.asked.add(name)
                    return reader
            except BaseException:
                self.file.readers.give(reader, is_reusable=False)
                raise
            self.file.readers.give(reader)
            self.build(name, height, pace)

    def select(self, table: str, sql: str, params: Sequence[Stored], pace: Pace = unpaced) -> Generator[tuple[Any, ...]]:
        """Yield the rows of a query on a version table, which is brought up to date first."""
        with translated():
            reader = self.snapshot(table_of(table), pace=pace)
            cursor = reader.connection.cursor()
            try:
                if reader.connection.table_exists("main", table):
                    yield from cursor.execute(sql, tuple(params))
            finally:
                cursor.close(True)
                self.file.readers.give(reader)

    def of_row(self, layout: Layout, key: Mapping[str, Stored]) -> list[tuple[Any, ...]]:
        """Return the versions of the row with this key that began under the layout: columns, row_start and row_end."""
        conditions = " AND ".join([*[f'"{name}" = ?' for name in key], "row_start >= ?", "row_start < ?"])
        params = [*key.values(), layout.row_start, layout.row_end]
        return list(self.select(layout.table, f"SELECT * FROM {layout.table} WHERE {conditions}", params))

    def turns(self, layout: Layout, keys: Sequence[Mapping[str, Stored]], after_us: int) -> Iterator[Turn]:
        """Yield the beginnings and ends of all rows' versions after a time, from the later changes alone."""
        first, tables = self.height_at(max(after_us, layout.row_start)) + 1, (table_of(layout.table),)
        with self.chain.reading() as reader:
            last = reader.height() if layout.row_end == CURRENT else reader.blocks.height_at(layout.row_end - 1)
            for header, changes, _ in changes_of(reader.blocks, tables, first, last, with_before=True):
                for *_, before, after in changes:
                    if before is not None:
                        yield header.time_us, before, -1
                    if after is not None:
                        yield header.time_us, after, 1

    def begun(self, name: str, time_us: int) -> Iterator[tuple[Layout, tuple[Any, ...]]]:
        """Yield the row versions that began with a DDL statement at this time, without their time spans."""
        return self._rows_where([each for each in self.layouts(name) if each.row_start == time_us], "row_start = ?2", time_us)

    def current_at(self, name: str, time_us: int) -> Iterator[tuple[Layout, tuple[Any, ...]]]:
        """Yield the row versions that were current at this time, like `begun`."""
        layouts = [each for each in self.layouts(name) if each.row_start <= time_us < each.row_end]
        return self._rows_where(layouts, "+row_start <= ?2 AND +row_end > ?2", time_us)

    def _rows_where(self, layouts: Sequence[Layout], condition: str, time_us: int) -> Iterator[tuple[Layout, tuple[Any, ...]]]:
        for layout in layouts:
            sql = f"SELECT rowid, * FROM {layout.table} WHERE rowid > ?1 AND {condition} ORDER BY rowid LIMIT 1000"
            after = 0
            while found := list(self.select(layout.table, sql, (after, time_us))):  # a slow consumer holds no snapshot
                yield from ((layout, row[1:-2]) for row in found)
                after = found[-1][0]

    def subtree(self, level: int, place: int) -> bytes | None:
        """Return a subtree of the Merkle tree over the blocks, if it is cached."""
        for (found,) in self.file.rows("SELECT hash FROM fauna_subtrees WHERE level = ? AND place = ?", level, place):
            return bytes(found)
        return None

    def keep_subtree(self, level: int, place: int, found: bytes) -> None:
        with self.file.writing() as connection:
            connection.execute("INSERT OR REPLACE INTO fauna_subtrees VALUES (?, ?, ?)", (level, place, found))

    # -- building

    def build(self, name: str, height: int = LATEST, pace: Pace = unpaced) -> None:
        """Extend a table's index up to a block. If the disk is nearly full, drop it and raise error 1021."""
        self.defined.catch_up(LATEST, pace)
        height = min(height, self.defined.height)
        if name in CATALOG:
            return
        with self._alone(name, pace):
            try:
                while not self.covers(name, height):
                    self._extend(name, height, pace)
            except Exception as problem:
                if means_full(problem) and not self._is_irreplaceable(name):
                    self._drop(name)
                    self.file.shrink()
                raise

    def keep_up(self, height: int, stop: Callable[[], bool]) -> None:
        """Extend the indexes that are `asked`. One that fails is left to the next query, which reports the error."""
        self.chain.trim()
        self.file.readers.trim()
        with suppress(Stopped):
            self.defined.catch_up(height, until(stop))
            for name in sorted(self.asked) if height != self._kept_up_to else ():
                try:
                    self.build(name, height, until(stop))
                except Stopped:
                    raise
                except FaunaError as problem:
                    self.asked.discard(name)
                    _LOG.warning("the index of the row versions of table %s is no longer updated: %s", name, problem)
            self._kept_up_to = height

    def _alone(self, name: str, pace: Pace) -> AbstractContextManager[None]:
        return holding(self._locks.setdefault(name, threading.Lock()), pace)

    def _extend(self, name: str, last: int, pace: Pace) -> None:
        """Continue an index, up to `last` unless pruning comes between."""
        height, done = self.defined.built(name)
        with self.chain.reading() as reader:
            if reader.pruned(name)[0] > height:
                self._begin_after_pruned(name, reader, pace)
                return
            history = self.defined.history(name)
            stages, writer, parts, changes, size = history.stages, VersionWriter(name, history, height), list[_Part](), 0, 0
            first = max(height + 1, stages[0].height) if stages else last + 1
            end = min(last, stages[-1].height) if stages and stages[-1].layout is None else last
            skipped, at, count = done, first, 0
            for header, found, part_size in changes_of(
                reader.blocks, (name, ENGINE), first, end, with_before=_needs_before(history)
            ):
                if any(change[0] == PRUNED for change in found):
                    if reader.pruned(name)[0] < header.height:
                        raise Malformed(f"block {header.height} lacks changes of table {name}, but no pruning is recorded")
                    return
                at, count = header.height, len(found) + (count if header.height == at else 0)
                writer.skip(found[:skipped])
                found, skipped = found[skipped:], max(skipped - len(found), 0)
                if found:
                    parts.append((header, found, part_size))
                changes, size = changes + len(found) + 1, size + part_size
                if (changes >= _CHANGES_AT_ONCE or size >= _BYTES_AT_ONCE) and not skipped:
                    self._write(name, writer, parts, at - 1, count)
                    changes = size = 0
                    pace((at - first) / (end - first + 1))
            self._write(name, writer, parts, last, 0)

    def _write(self, name: str, writer: VersionWriter, parts: list[_Part], height: int, done: int) -> None:
        """Apply the parts and empty their list, and record how far the index reaches."""
        with self._writing(name, height, done, sum([size for _, _, size in parts])) as connection:
            for header, changes, size in parts:
                writer.apply(connection, header, changes, is_large=size >= 2 * LARGE_BYTES)
        parts.clear()

    @contextmanager
    def _writing(self, name: str, height: int, done: int, size: int) -> Iterator[apsw.Connection]:
        """Provide the transaction of a step that writes changes of about this size."""
        if size:
            total, _, free = shutil.disk_usage(self.path.parent)
            if free < min(_RESERVED_BYTES, total // 8) + 4 * size:
                raise error("DISK_FULL", f"the index of a table's row versions needs more than the free {free >> 20:,} MiB")
        with self.file.writing() as connection:
            yield connection
            connection.execute(SET_BUILT, (name, height, done))
            self.defined.save(connection)

    def _begin_after_pruned(self, name: str, reader: Reader, pace: Pace) -> None:
        """Start an index again, with all rows that the table had after its last pruned change."""
        height, time_us = reader.pruned(name)
        self._drop(name)
        self.defined.catch_up(LATEST, pace)
        history = self.defined.history(name)
        layout = history.layout_at(time_us)
        if layout is not None and (dropped_us := history.dropped_after(height)):
            with self.file.writing() as connection:
                self.defined.lose(connection, name, dropped_us)
        elif layout is not None:
            try:
                self._copy(Rewound(reader, layout, height), history, height, time_us, pace)
            except CannotRewind:
                reader.connection.execute("ROLLBACK")
                self.defined.catch_up(LATEST, pace)
                if reader.pruned(name)[0] > height or self.defined.history(name).dropped_after(height):
                    return  # it has been pruned or dropped meanwhile
                raise Malformed(f"the rows of table {name} before its pruned changes cannot be found") from None
            finally:
                reader.kept = None
        with self._writing(name, height, 0, 0):
            pass

    def _copy(self, rewound: Rewound, history: TableHistory, height: int, time_us: int, pace: Pace) -> None:
        name, columns = rewound.layout.name, ", ".join([f'"{each}"' for each in rewound.layout.columns])
        rewound.undo_all(pace, {stage.height for stage in history.stages})
        writer, rows, size = VersionWriter(name, history, height), [], 0
        for table, condition in rewound.sources():
            for row in rewound.reader.connection.execute(f"SELECT {columns} FROM {table} AS v WHERE {condition}"):
                rows.append(row)
                size += sum([len(value) if isinstance(value, (str, bytes)) else 8 for value in row])
                if len(rows) >= _CHANGES_AT_ONCE or size >= _BYTES_AT_ONCE:
                    with self._writing(name, 0, 0, size) as connection:
                        writer.begin(connection, rows, time_us)
                    rows, size = [], 0
                    pace(0.0)
        with self._writing(name, 0, 0, size) as connection:
            writer.begin(connection, rows, time_us)

    # -- dropping

    def drop_indexes(self, stop: Callable[[], bool] = lambda: False) -> None:
        """Drop what the chain can rebuild of each index, and return its space. Pruning must not run meanwhile."""
        self.chain.trim(0.0)
        with suppress(Stopped):
            for (name,) in self.file.rows("SELECT name FROM fauna_built"):
                with self._alone(name, until(stop)):
                    if not stop() and name not in CATALOG:
                        self._drop_replaceable(name)
        self.file.shrink()

    def _drop_replaceable(self, name: str) -> None:
        """Drop an index, but keep the rows that the table had after its last pruned change."""
        self.asked.discard(name)
        if not self._is_irreplaceable(name):
            self._drop(name)
            return
        with self.chain.reading() as reader:
            height, time_us = reader.pruned(name)
        if self.defined.built(name) == (height, 0):
            return
        kept = {layout.table for layout in self.layouts(name) if layout.row_start <= time_us}
        with self._writing(name, height, 0, 0) as connection:
            for table in self._tables_of(name):
                if table in kept:
                    connection.execute(f"DELETE FROM {table} WHERE row_start > ?", (time_us,))
                    connection.execute(f"UPDATE {table} SET row_end = ?1 WHERE row_end > ?2 AND row_end < ?1", (CURRENT, time_us))
                else:
                    connection.execute(f"DROP TABLE {table}")

    def bytes_by_table(self) -> dict[str, int]:
        """Return the size of each table's index. This reads the whole file."""
        sizes: Counter[str] = Counter()
        sql = "SELECT tbl_name, pgsize FROM sqlite_schema AS s JOIN dbstat('main', 1) USING (name) WHERE tbl_name GLOB 'h[0-9]*'"
        for table, size in self.file.rows(sql):
            sizes[table_of(table)] += size
        return sizes

    def _is_irreplaceable(self, name: str) -> bool:
        """Return whether an index is the catalog's, or has versions whose changes are pruned."""
        with self.chain.reading() as reader:
            return name in CATALOG or not self._has_expired(name) and 0 < reader.pruned(name)[0] <= self.defined.built(name)[0]

    def _has_expired(self, name: str) -> bool:
        return name in self.defined.lost and all(each.row_end <= self.defined.lost[name] for each in self.layouts(name))

    def _drop(self, name: str) -> None:
        with self.file.writing() as connection:
            for table in self._tables_of(name):
                connection.execute(f"DROP TABLE {table}")
            connection.execute("DELETE FROM fauna_built WHERE name = ?", (name,))

    def _tables_of(self, name: str) -> list[str]:
        sql = "SELECT name FROM sqlite_schema WHERE type = 'table' AND (name = ? OR name GLOB ?)"
        return [table for (table,) in self.file.rows(sql, f"h_{name}", f"h{name[1:]}_*") if table_of(table) == name]

    # -- pruning

    def prepare_pruning(self, name: str, height: int, limit_us: int, stop: Callable[[], bool]) -> None:
        """Index a table's changes up to a block, which are about to be pruned, unless its whole history has expired."""
        try:
            self.defined.catch_up(LATEST, until(stop))
            if not self._dropped_by(name, limit_us):
                self.build(name, height, until(stop))
        except Stopped:
            pass
        except Exception as problem:
            if not means_full(problem):
                raise
            _LOG.warning("the disk is nearly full: table %s is pruned without a second record of its older rows", name)

    def forget(self, name: str, until_us: int, *, stop: Callable[[], bool] = lambda: False) -> None:
        """Delete a table's row versions that ended at or before `until_us`, polling `stop` between transactions."""
        self.chain.trim(0.0)  # they may have undone rows of that time
        with suppress(Stopped), self._alone(name, until(stop)):
            if until_us and not self._is_irreplaceable(name):  # the index ends before the pruned changes
                self._drop(name)
            for table in self._tables_of(name) if until_us else ():
                after, more = 0, True
                while more and not stop():
                    with self.file.writing() as connection:
                        after, more = _forget_some(connection, table, after, until_us)

    def forget_if_dropped(self, name: str, until_us: int, stop: Callable[[], bool]) -> None:
        """Delete all row versions of a table that was dropped at or before `until_us`. Its changes must be pruned already."""
        if dropped_us := self._dropped_by(name, until_us):
            with self.file.writing() as connection:
                self.defined.lose(connection, name, dropped_us)
            self.forget(name, dropped_us, stop=stop)

    def _dropped_by(self, name: str, time_us: int) -> int:
        """Return the time at which a table was dropped, or 0 unless that is at or before `time_us`."""
        return next((each.row_end for each in self.layouts(name)[-1:] if each.row_end <= time_us), 0)


def _needs_before(history: TableHistory) -> bool:
    return not all(each.rowid for each in history.layouts)


def _forget_some(connection: apsw.Connection, table: str, after: int, until_us: int) -> tuple[int, bool]:
    """Delete one batch. Return the rowid to continue after, and whether to continue. Rows are in row_start order."""
    ends: list[Any] = connection.execute(
        f"SELECT rowid, row_start FROM {table} WHERE rowid > ? ORDER BY rowid LIMIT 1 OFFSET ?", (after, _FORGOTTEN_AT_ONCE - 1)
    ).fetchall()
    end, start = ends[0] if ends else (LATEST, CURRENT)
    connection.execute(f"DELETE FROM {table} WHERE rowid > ? AND rowid <= ? AND row_end <= ?", (after, end, until_us))
    return int(end), int(start) < until_us
