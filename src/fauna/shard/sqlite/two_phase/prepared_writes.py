"""Storage and replay of a prepared transaction's writes; see `prepared_records.py`.

All functions require the write lock.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from heapq import merge
from itertools import chain, islice
from typing import Final

import apsw

from fauna.shard.spool import Spool
from fauna.shard.sqlite.connection import LARGE_BYTES
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.full_text import silence_triggers
from fauna.shard.sqlite.mvcc.change_capture import CapturedChanges, Statement
from fauna.shard.sqlite.mvcc.recent_commits import SOMETHING
from fauna.shard.sqlite.mvcc.write_set import STATEMENT, TableMetadataCache
from fauna.shard.sqlite.two_phase.prepared_records import (
    DELETE,
    INSERT,
    PART_ROWS,
    SELECT,
    PreparedRecord,
    RowEffect,
    name_of_part,
    part_of,
)
from fauna.shard.sqlite.writer import Writer, has_large
from fauna.shard.statement_thread import leniently
from fauna.ticket import OneShot

_SORTED_AT_ONCE: Final = 1 << 16
_FIRST_PART_ROWS: Final = 16
_PART_BYTES: Final = 1 << 20


def effects(change_capture: CapturedChanges, shapes: TableMetadataCache) -> Iterator[RowEffect]:
    """Yield the current state of each row that the open transaction has touched."""
    touched: dict[str, dict[int, None]] = {}
    for table, _, rowid, rowid_new, _, _ in change_capture.changes:
        if table != STATEMENT:
            rowids = touched.setdefault(table, {})
            rowids[rowid] = rowids[rowid_new] = None
    for table, found in touched.items():
        left = iter(found)
        while part := list(islice(left, PART_ROWS)):
            yield from _as_they_are(shapes, table, part)


def many_effects(change_capture: CapturedChanges, shapes: TableMetadataCache) -> Spool:
    """Return the `effects` of a very large transaction as encoded records, to be stored and applied part by part."""
    touched = {table: array("q", rowids) for table, rowids in change_capture.many.items()}
    for table, _, rowid, rowid_new, _, _ in change_capture.changes:
        if table != STATEMENT:
            touched.setdefault(table, array("q")).extend((rowid, rowid_new))
    spool = Spool()
    for table, found in touched.items():
        rowids, at_once = _in_order(found), _FIRST_PART_ROWS
        while part := list(islice(rowids, at_once)):
            record = part_of(_as_they_are(shapes, table, part)).dump().encode()
            spool.add(record)
            at_once = min(PART_ROWS, max(1, at_once * _PART_BYTES // len(record)))  # fewer if the rows are long
    return spool


def _as_they_are(shapes: TableMetadataCache, table: str, rowids: Sequence[int]) -> list[RowEffect]:
    return [(table, rowid, values) for rowid, values in zip(rowids, shapes.rows(table, rowids), strict=True)]


def _in_order(rowids: array[int]) -> Iterator[int]:
    """Yield the distinct rowids in order. Merging sorted runs saves the memory of a full sort."""
    runs = [array("q", sorted(set(rowids[first : first + _SORTED_AT_ONCE]))) for first in range(0, len(rowids), _SORTED_AT_ONCE)]
    last: int | None = None
    for rowid in merge(*runs):
        if rowid != last:
            last = rowid
            yield rowid


class PreparedWrites:
    def __init__(self, writer: Writer) -> None:
        self._writer = writer
        self._connection = writer.handle.connection
        self._again = writer.handle.connection.cursor().execute

    def put(self, gtrid: str, prepared: PreparedRecord, counters: Sequence[Statement], parts: Iterable[bytes] = ()) -> OneShot:
        """Roll back the open transaction, and commit its record and its counter updates instead.

        A number that it has used is thus never reused, even after a restart, however long it stays prepared.
        """
        self._writer.rollback()
        self._writer.begin()
        records = ((INSERT, (name_of_part(gtrid, n), part.decode())) for n, part in enumerate(parts, 1))
        return self._commit_own(chain(counters, records, [(INSERT, (gtrid, prepared.dump()))]))

    def drop(self, gtrid: str, parts: int) -> OneShot:
        """Delete the records of a prepared transaction that is rolled back."""
        self._writer.begin()
        return self._commit_own([(DELETE, (name,)) for name in _records(gtrid, parts)])

    def _commit_own(self, script: Iterable[Statement]) -> OneShot:
        writer = self._writer
        writer.change_capture.repeating = True
        try:
            for sql, params in script:
                writer.run_own(sql, params)
        except BaseException:
            writer.rollback()
            raise
        finally:
            writer.change_capture.repeating = False
        return writer.commit()

    @leniently()
    def redo(self, gtrid: str, prepared: PreparedRecord) -> None:
        """Begin an engine transaction that applies the prepared changes and deletes the record.

        The rows and keys have stayed locked, so a refusal by the engine would be a bug.
        """
        writer, change_capture = self._writer, self._writer.change_capture
        writer.begin()
        guard = writer.handle.guard
        guard.start(None, inline=False)
        change_capture.repeating = guard.replaying = True
        try:
            if prepared.parts:
                self._redo_parts(gtrid, prepared)
            for table, rowid, _ in prepared.rows:  # delete all first: a key may have moved between rows
                self._again(f'DELETE FROM "{table}" WHERE rowid = ?', (rowid,))
            for table, rowid, values in prepared.rows:
                if values is not None:
                    writer.do_again(*writer.shapes.insertion(table, rowid, values))
            for sql, params in prepared.statements:
                self._again(sql, params)
            for name in _records(gtrid, prepared.parts):
                self._again(DELETE, (name,))
        except BaseException as failed:
            writer.rollback()
            if isinstance(failed, apsw.Error):
                raise translate(failed) from None
            raise
        finally:
            change_capture.repeating = guard.replaying = False
        change_capture.changes = [(*change, None, None) for change in prepared.changes]
        change_capture.whole.update(prepared.tables)
        if prepared.statements:
            change_capture.whole.add(SOMETHING)

    def _redo_parts(self, gtrid: str, prepared: PreparedRecord) -> None:
        """Apply a multi-part record in the open transaction. Rows are updated in place: delete and insert would seal twice
        as much.
        """
        tables = {*prepared.tables, *[table for table, _, _, _ in prepared.changes]}  # many rows of some, few of others
        shapes = {table: self._writer.shapes.of(table) for table in tables}
        free_unique_keys = {table: shape.free_unique_keys(table) for table, shape in shapes.items() if shape.keys != ()}
        put = {table: shape.put(table) for table, shape in shapes.items()}
        # A cached statement would keep the last row's values
        many = partial(self._connection.cursor().executemany, can_cache=False)
        silence_triggers(self._connection)
        try:
            if free_unique_keys:  # delete all first: a key may have moved between rows
                for table, rows in self._parts(gtrid, prepared.parts):
                    if table in free_unique_keys:
                        many(free_unique_keys[table], [(*values, rowid) for _, rowid, values in rows if values is not None])
                        self._remove(table, rows)
            for table, rows in self._parts(gtrid, prepared.parts):
                if table not in free_unique_keys:
                    self._remove(table, rows)
                last = shapes[table].rowid < 0
                many(put[table], [(*values, rowid) if last else values for _, rowid, values in rows if values is not None])
        finally:
            self._connection.config(apsw.SQLITE_DBCONFIG_ENABLE_TRIGGER, 1)

    def _remove(self, table: str, rows: Sequence[RowEffect]) -> None:
        """Delete the rows whose final state is deleted."""
        for _, rowid, values in rows:
            if values is None:
                self._again(f'DELETE FROM "{table}" WHERE rowid = ?', (rowid,))

    def _parts(self, gtrid: str, parts: int) -> Iterator[tuple[str, Sequence[RowEffect]]]:
        """Yield the table and rows of each part."""
        for part in range(1, parts + 1):
            found = self._connection.execute(f"{SELECT} WHERE gtrid = ?1", (name_of_part(gtrid, part),)).fetchall()
            record = str(found[0][1])
            rows = PreparedRecord.load(record).rows
            if len(record) >= LARGE_BYTES and any(has_large(values) for _, _, values in rows if values is not None):
                self._writer.write_through()
            yield rows[0][0], rows


def _records(gtrid: str, parts: int) -> list[str]:
    """Return the names of all records of a prepared transaction."""
    return [gtrid, *(name_of_part(gtrid, part) for part in range(1, parts + 1))]
