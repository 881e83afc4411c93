"""Bulk INSERT through `fauna.native`, for statements that need no work between rows.

It applies to tables without generated columns in which no other transaction holds row locks. The changes are derived from the
values instead of the pre-update hook.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna import native
from fauna.chain.encoding import INSERT, text
from fauna.shard.shard import Into, Params
from fauna.shard.sqlite.errors import has_ended, translate
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.shard.sqlite.branch import SqliteBranch

ROWS_MAX: Final = 1_024
"""The number of rows written between two cancellation checks."""
MORE: Final = True
_OF_ROWID: Final = -1
_CLASSES: Final = {"ANY": 0, "INTEGER": 1, "REAL": 2, "TEXT": 3, "BLOB": 4}


class BulkInserter:
    """A bulk insert into one table. `last_rowid` is the rowid of the latest row.

    The source of the rows can release the write lock, for example to wait for a row. The writer's connection then belongs to
    another thread, so the transaction closes the inserter before it releases the lock.
    """

    __slots__ = ("_branch", "_connection", "_fillers", "_insert", "_is_sealed", "_table", "is_open", "last_rowid")

    def __init__(self, branch: SqliteBranch, table: str, insert: Any, fillers: tuple[Stored, ...], *, is_sealed: bool) -> None:
        """Wrap a `library.Insert`, whose parameters are a row's values followed by `fillers`."""
        self._fillers = fillers
        self._branch = branch
        self._table = table
        self._insert = insert
        self._is_sealed = is_sealed
        self._connection = branch.work.writer.handle.connection
        self.last_rowid = 0
        self.is_open = True
        branch.work.before_unlock = self.close

    def write(self, rows: Iterator[Params]) -> tuple[int, Any]:
        """Write rows, and return their count and the reason for stopping.

        The reason is None at the end, `MORE` if there may be more, or a row that must be written alone, which may raise its
        error.
        """
        branch = self._branch
        writer, change_capture = branch.work.writer, branch.work.writer.change_capture
        found: list[Any] = []
        fillers = self._fillers
        if fillers:
            rows = map(partial(_with_fillers, fillers), rows)
        writer.handle.guard.start(None, inline=False)
        if writer.relied_on:
            writer.relied_on.clear()
        if writer.left_alone:
            writer.left_alone.clear()
        self._connection.preupdate_hook(None)
        try:
            count, changes, ended = self._insert.write(rows, found, ROWS_MAX)
        except BaseException:
            if self.is_open:
                branch.work.savepoints.written()  # computing a row has failed: the rows before it have to be undone
            raise
        finally:
            if self.is_open:
                self._connection.preupdate_hook(change_capture.note)
        if not self.is_open:
            raise has_ended()
        if ended is not None and ended is not MORE and not writer.in_transaction:
            branch.write_failed()  # disk full or worse: the engine has rolled everything back
            raise translate(apsw.FullError("database or disk is full"))
        if count:
            mark = len(change_capture.changes)
            has_images = _locks_rows(branch, count, len(changes))
            if has_images:
                images = writer.shapes.rows(self._table, [change[2] for change in found])
                found = [(*change[:5], image) for change, image in zip(found, images, strict=True)]
            change_capture.note_many(self._table, found, has_images=has_images)
            if self._is_sealed and writer.sealer is not None:
                writer.sealer.captured.capture_inserted(self._table, changes)
            branch.work.savepoints.written()
            branch.snapshot.found_rows = True
            if branch.work.has_outgrown_view:
                branch.restart_on_writer()
            if has_images:
                branch.rows.lock_written(mark, None)
            else:
                if branch.pausable:
                    branch.rows.keep_whole((self._table,))
                branch.rows.lock_relied_on()
            if branch.pausable and branch.snapshot.checks_writes:
                branch.snapshot.check_written(mark)
            elif branch.snapshot.overwrites:
                branch.snapshot.note_overwritten(mark)
            self.last_rowid = found[-1][2]
        return count, ended[: -len(fillers)] if fillers and isinstance(ended, tuple) else ended

    def close(self) -> None:
        """Finalize the statement and restore the pre-update hook. Only the first call uses the connection."""
        if not self.is_open:
            return
        work = self._branch.work
        self.is_open = False
        work.before_unlock = None
        self._insert.close()
        self._connection.preupdate_hook(work.writer.change_capture.note)


def _with_fillers(fillers: tuple[Stored, ...], row: Params) -> Params:
    return (*row, *fillers)


def _locks_rows(branch: SqliteBranch, count: int, size: int) -> bool:
    """Return whether further rows join the write set, so that the transaction need not keep the write lock."""
    work = branch.work
    return work.views is not None and branch.pausable and work.writer.change_capture.has_room(count, size)


def bulk_inserter(branch: SqliteBranch, sql: str, into: Into) -> BulkInserter | None:
    """Return a bulk inserter for `sql`, or None if the rows must be written one by one."""
    writer, rows, table = branch.work.writer, branch.rows, into.table
    library = native.library(writer.handle.connection)
    sealer = writer.sealer
    if library is None or branch.work.before_unlock is not None:  # a transaction has one open inserter at most
        return None
    if branch.snapshot.mixed is not None or sealer is not None and sealer.captured.defining:
        return None
    shape = writer.shapes.of(table)
    if shape.computed or shape.has_triggers or shape.rowid < 0 or not set(shape.classes) <= _CLASSES.keys():
        return None
    if not (rows.have_none({table}) if _locks_rows(branch, 1, 0) else rows.try_whole(table)):
        return None
    columns = (*into.columns, *[name for name, _ in into.fillers])
    if into.fillers:  # the changes are derived from the parameters, so the constants must be among them
        sql = f"INSERT INTO {table} ({', '.join(columns)}) VALUES ({', '.join('?' * len(columns))})"
    places = [columns.index(name) if name in columns else _OF_ROWID for name in shape.columns]
    if places.count(_OF_ROWID) > (places[shape.rowid] == _OF_ROWID):
        return None
    places[shape.rowid] = _OF_ROWID
    head = bytes((INSERT,)) + text(table)
    classes = bytes([_CLASSES[each] for each in shape.classes])
    insert = library.Insert(writer.handle.connection, sql, table, tuple(places), classes, head)
    fillers = tuple([value for _, value in into.fillers])
    return BulkInserter(branch, table, insert, fillers, is_sealed=sealer is not None and sealer.captured.is_sealed(table))
