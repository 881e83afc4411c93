"""Mixed mode: reads use the old snapshot, writes use the latest state, and the first committer wins.

A REPEATABLE READ transaction enters this mode at its first write if something that it has read has changed. `changed` (the
commits of others since the snapshot) is then constant, because the write lock is held until the end.

A read that needs both this transaction's writes and the old values of rows that others changed is simulated: inside a
savepoint those rows are restored from the snapshot, the query runs, and the savepoint is rolled back.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import islice
from typing import TYPE_CHECKING, cast

import apsw

from fauna.shard.conflict import Place, is_changed, overlaps, place_of
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.shard import MatchCheck, Params, TableAccess
from fauna.shard.sqlite.columns import read_columns
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.mvcc.pending_writes import PendingWrites
from fauna.shard.sqlite.mvcc.row_copy import replace_rows
from fauna.shard.sqlite.mvcc.write_set import Change
from fauna.shard.sqlite.open_results import OpenResults
from fauna.shard.sqlite.reader_pool import AnyRows, run_inline
from fauna.shard.statement_thread import leniently
from fauna.sqltypes import MustMove, Row

if TYPE_CHECKING:
    from fauna.shard.sqlite.shard_parts import ShardParts

_SIMULATION = "fauna_pretend"
_KEYED_ROWS_MAX = 64  # that are compared with the changed rows to avoid a simulation
_INLINE_ROWS_MAX = 256  # that are restored on the event loop


class MixedMode:
    __slots__ = ("_changed", "_reader", "_refilled", "_reused", "_shard", "_work", "_written")

    def __init__(
        self, shard: ShardParts, work: PendingWrites, reader: Handle, changed: dict[str, set[int] | None],
        reused: Callable[[str], set[int]], refilled: Callable[[str], set[int]], written: set[str],
    ) -> None:  # fmt: skip
        """`reused` returns the hidden rowids of a table that may now belong to other rows than in the snapshot, and `refilled`
        those of the snapshot's rows whose keys this transaction has written again.
        """
        self._refilled = refilled
        self._reused = reused
        self._shard = shard
        self._work = work
        self._reader = reader
        self._changed = changed
        self._written = written

    def query(
        self, results: OpenResults, sql: str, params: Params, reads: Sequence[TableAccess], *, inline: bool
    ) -> AnyRows | None:
        """Run a query at the snapshot plus this transaction's writes. Return None if the result cannot be determined."""
        tables = [access.table for access in reads]
        place = place_of(tables, self._written, self._changed)
        if place is Place.SNAPSHOT:
            return results.query(self._reader, sql, params, inline=inline)
        changed = {access.table for access in reads if self._has_changed(results, access, inline=inline)}
        if not changed:
            return results.query(self._work.writer.handle, sql, params, inline=inline)
        if inline and sum([len(self._changed[table] or ()) for table in changed]) > _INLINE_ROWS_MAX:
            raise MustMove
        rows = self._simulate(results, sql, params, changed, inline=inline)
        return MemoryRows(rows) if rows is not None else None

    def _has_changed(self, results: OpenResults, access: TableAccess, *, inline: bool) -> bool:
        """Tell whether a row that others have changed may belong to `access`, in the snapshot or now."""
        if not overlaps(access, self._changed):
            return False
        if not access.key or self._changed[access.table] is None:
            return True
        equal = " AND ".join([f'"{column}" = ?' for column, _ in access.key])
        sql = f'SELECT rowid FROM "{access.table}" WHERE {equal} LIMIT {_KEYED_ROWS_MAX}'
        for handle in (self._work.writer.handle, self._reader):
            rows = list(results.query(handle, sql, [value for _, value in access.key], inline=inline))
            if len(rows) == _KEYED_ROWS_MAX or any(is_changed(access.table, cast(int, row[0]), self._changed) for row in rows):
                return True
        return False

    def may_write(self, results: OpenResults, match: MatchCheck, *, inline: bool) -> bool:
        """Return whether others have changed none of the rows that match in the snapshot."""
        return match.table not in self._changed or self._none_changed(results, self._reader, match, inline=inline)

    def may_lock(self, results: OpenResults, match: MatchCheck, *, inline: bool) -> bool:
        """Return whether others have changed none of the rows that match now."""
        if match.table not in self._changed:
            return True
        return self._none_changed(results, self._work.writer.handle, match, inline=inline)

    def are_mine(self, changes: Sequence[Change], start: int, whole: set[str]) -> bool:
        """Return whether others have changed none of the rows just written."""
        changed, written = self._changed, self._written
        for table, _, rowid, rowid_new, _, _ in changes[start:]:
            written.add(table)
            if table in changed and (is_changed(table, rowid, changed) or is_changed(table, rowid_new, changed)):
                return False
        written |= whole
        return whole.isdisjoint(changed)

    def _none_changed(self, results: OpenResults, handle: Handle, match: MatchCheck, *, inline: bool) -> bool:
        rows = results.query(handle, match.sql, match.params, inline=inline)
        try:
            for row in rows:
                rowid = row[0]
                if rowid is None:
                    continue  # an outer join has found none
                if not isinstance(rowid, int) or is_changed(match.table, rowid, self._changed):
                    return False
        finally:
            rows.close()
        return True

    # -- simulated reads

    def _simulate(self, results: OpenResults, sql: str, params: Params, tables: set[str], *, inline: bool) -> list[Row] | None:
        """Return the query's rows at the snapshot plus this transaction's writes, or None if they cannot be determined."""
        writer = self._work.writer
        rows_max = self._shard.settings.mixed_read_rows_max
        if any(rowids is None or len(rowids) > rows_max for rowids in (self._changed[table] for table in tables)):
            return None
        if not writer.change_capture.whole.isdisjoint(tables):
            return None  # its own rows are too many to tell from those of others
        self._reader.guard.start(None, inline=inline)
        writer.savepoint(_SIMULATION)
        writer.change_capture.suspended = True
        writer.handle.guard.replaying = True
        try:
            for table in tables:
                self._put_back(table)
            writer.handle.guard.start(results.watch, inline=inline)
            if inline:
                return run_inline(writer.handle, sql, params, self._shard.settings.inline_rows).rows
            rows: list[Row] = list(islice(self._run(writer.handle, sql, params), rows_max + 1))
            return rows if len(rows) <= rows_max else None
        except apsw.ConstraintError:
            return None  # this transaction reused the unique key of a row that others removed
        except apsw.Error as raised:
            if inline and isinstance(raised, apsw.TooBigError):
                raise MustMove from None
            raise translate(raised) from None
        finally:
            writer.rollback_to(_SIMULATION, len(writer.change_capture.changes))
            writer.release(_SIMULATION)
            writer.handle.guard.replaying = False
            writer.change_capture.suspended = False

    @staticmethod
    def _run(handle: Handle, sql: str, params: Params) -> apsw.Cursor:
        try:
            return handle.connection.execute(sql, params)
        except apsw.SQLError as failed:
            if not handle.attach_versions(failed):
                raise
        return handle.connection.execute(sql, params)

    @leniently()
    def _put_back(self, table: str) -> None:
        """Restore the rows that others have changed, except those that this transaction has overwritten since."""
        changed, writer = self._changed[table], self._work.writer
        assert changed is not None
        written = changed & {rowid for change in writer.change_capture.changes if change[0] == table for rowid in change[2:4]}
        unwritten = changed - written
        overwritten = self._refilled(table) | (self._snapshot_rowids(table, written) if written else written)
        replace_rows(self._reader, writer, table, unwritten, unwritten - overwritten)
        if written <= overwritten:
            return
        connection = writer.handle.connection
        columns = _columns(self._reader.connection, table)
        names = ", ".join(f'"{column}"' for column in columns)
        marks = ", ".join("?" * len(columns))
        # A row whose rowid has been reused gets a new one, after all others have theirs.
        for rowid in written - overwritten:
            for row in self._reader.connection.execute(f'SELECT {names} FROM "{table}" WHERE rowid = ?', (rowid,)):
                connection.execute(f'INSERT INTO "{table}" ({names}) VALUES ({marks})', (None, *row[1:]))

    def _snapshot_rowids(self, table: str, written: set[int]) -> set[int]:
        """Map the rowids of written rows to those of the same rows in the snapshot, by their keys.

        A hidden rowid does not identify a row: REPLACE assigns a new one, and SQLite reuses that of a deleted last row."""
        snapshot = self._reader.connection
        key = visible_key(snapshot, table)
        if not key:
            return written - self._reused(table) if _has_hidden_rowid(snapshot, table) else written
        names, equal = ", ".join([f'"{name}"' for name in key]), " AND ".join([f'"{name}" = ?' for name in key])
        key_of, found = f'SELECT {names} FROM "{table}" WHERE rowid = ?', set()
        for rowid in written:
            committed = self._shard.read_latest(key_of, (rowid,), inline=False, watch=None)
            for values in (*committed, *self._work.writer.handle.connection.execute(key_of, (rowid,))):
                found.update([row[0] for row in snapshot.execute(f'SELECT rowid FROM "{table}" WHERE {equal}', values)])
        return found


def visible_key(connection: apsw.Connection, table: str) -> list[str]:
    """Return the columns of the first unique key without NULLs, if the table has a hidden rowid as its first column."""
    if not _has_hidden_rowid(connection, table):
        return []
    required = {name for (name,) in connection.execute('SELECT name FROM pragma_table_info(?) WHERE "notnull"', (table,))}
    unique = 'SELECT name FROM pragma_index_list(?) WHERE "unique" AND NOT partial ORDER BY length(name), name'
    for (index,) in connection.execute(unique, (table,)).fetchall():
        key = [name for (name,) in connection.execute("SELECT name FROM pragma_index_info(?) ORDER BY seqno", (index,))]
        if required.issuperset(key):
            return key
    return []


def _has_hidden_rowid(connection: apsw.Connection, table: str) -> bool:
    return _columns(connection, table)[0] in ("rowid", "_rowid")


def _columns(connection: apsw.Connection, table: str) -> list[str]:
    """Return the stored columns, including the rowid under its own name if no column is an alias of it."""
    columns = read_columns(connection.execute, table)
    written = [column.name for column in columns.columns if not column.computed]
    return written if columns.rowid else ["rowid", *written]
