"""Change capture: the open transaction's changes, as reported by SQLite's pre-update hook.

The hook reports each row before it changes, including rows that REPLACE removes and that triggers touch. It does not report
rollbacks, so code that undoes work must truncate `changes`.
"""

from __future__ import annotations

from array import array
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

import apsw

from fauna.errors import FaunaError
from fauna.shard.shard import Params
from fauna.shard.sqlite.chain.captured import NOT_FETCHED, Captured
from fauna.shard.sqlite.connection import Guard
from fauna.shard.sqlite.full_text import is_index
from fauna.shard.sqlite.mvcc.recent_commits import SOMETHING, RecentCommits
from fauna.shard.sqlite.mvcc.write_set import STATEMENT, Change, TableMetadataCache, size_of
from fauna.shard.sqlite.settings import EngineSettings

Statement = tuple[str, Params]
_UNMEASURED_ROWS: Final = 16


class TrackedRows(NamedTuple):
    """What `CapturedChanges` knows about the changed rows of a transaction; `many_left` is its room for more in `many`."""

    changes: list[Change]
    whole: set[str]
    many: dict[str, array[int]]
    many_left: int


class CapturedChanges:
    """The captured changes of the open engine transaction.

    changes     the changes in order, up to a limit
    whole       tables in which any row may have changed: beyond the limit, or by DDL
    many        rowids changed beyond the limit, by table, for a transaction that must know every row; a superset after an
                undo
    complete    `changes` include the row values that were requested, so they can be replayed
    suspended   set during work that will be undone or is the engine's own, which is not captured
    repeating   set while known changes are replayed, which are only sealed
    ran_untracked   the table without row locks that the running statement has changed, or ""
    view_guard  in a private view, the guard that stops a write whose changes cannot be replayed
    """

    def __init__(self, shapes: TableMetadataCache, captured: Captured | None, settings: EngineSettings) -> None:
        """Create the capture. `captured` also receives each change, for the transaction's block."""
        self._shapes = shapes
        self._captured = captured
        self._untracked = settings.untracked
        self._counters = settings.counters
        self._tracked_max = settings.tracked_rows_max
        self._prepared_max = settings.prepared_rows_max
        self._images_max = settings.images_max
        self._bytes_max = settings.images_bytes_max
        self._bytes = 0  # of the row values, apart from those of the first few changes
        self.view_guard: Guard | None = None
        self.changes: list[Change] = []
        self.whole: set[str] = set()
        self.many: dict[str, array[int]] = {}
        self._many_left = 0
        self._images = False  # row values are captured too
        self.complete = True
        self.suspended = False
        self.repeating = False
        self.ran_untracked = ""
        self._in_statement = False  # between `begin_statement` and its end
        self._has_unread = False  # that statement has changed a row whose values the hook cannot show

    def begin(self, *, images: bool, every_row: bool) -> None:
        """Reset the capture for a new engine transaction."""
        self._many_left = self._prepared_max if every_row else 0
        if self.many:
            self.many = {}
        self.changes = []
        self.whole = set()
        self.complete = True
        self._images = images
        self._bytes = 0

    @property
    def is_replayable(self) -> bool:
        return self.complete and not self.whole

    def has_room(self, rows: int, size: int) -> bool:
        """Return whether the values of further rows, of `size` bytes in all, would be kept."""
        fits = len(self.changes) + rows <= min(self._images_max, self._tracked_max) and self._bytes + size <= self._bytes_max
        return fits and self._images and self.is_replayable

    def _lose_images(self) -> None:
        self.complete = False
        if self.view_guard is not None:
            self.view_guard.outgrown = True

    # -- single changes

    def note(self, update: apsw.PreUpdate) -> None:
        """Record a change. This is the pre-update hook."""
        if self.suspended:
            return
        table = update.table_name
        if is_index(table):
            return
        new = NOT_FETCHED
        if self._captured is not None:
            new = self._captured.capture(update, table)
        if self.repeating:
            return
        if table in self._untracked:
            if self._images:
                self.ran_untracked = table
            else:
                self.whole.add(SOMETHING)
        elif len(self.changes) >= self._tracked_max:
            self.whole.add(table)
            self._lose_images()
            if self._many_left:
                self._note_rowids(table, update.rowid, update.rowid_new)
        elif self._images and len(self.changes) < self._images_max and self._bytes <= self._bytes_max:
            self._note_images(update, table, new)
        else:
            if self._images:
                self._lose_images()
            self.changes.append((table, update.op, update.rowid, update.rowid_new, None, None))

    def _note_rowids(self, table: str, rowid: int, rowid_new: int) -> None:
        self._many_left -= 1
        if not self._many_left:
            self.many = {}
            return
        rowids = self.many.get(table)
        if rowids is None:
            rowids = self.many[table] = array("q")
        rowids.append(rowid)
        if rowid_new != rowid:
            rowids.append(rowid_new)

    def _note_images(self, update: apsw.PreUpdate, table: str, new: Any) -> None:
        op = update.op
        if new is NOT_FETCHED:
            try:
                new = update.update if op == "UPDATE" else update.new  # None for a DELETE
            except apsw.RangeError:  # SQLite miscounts the columns of a table that has VIRTUAL ones
                new = None
                if self._in_statement:
                    self._has_unread = True
                else:
                    self._lose_images()
        self.changes.append((table, op, update.rowid, update.rowid_new, None, new))
        if len(self.changes) > _UNMEASURED_ROWS:
            self._bytes += size_of(self.changes[-1:])

    def _read_images(self, mark: int) -> None:
        """Read the new values that the hook could not show.  They are lost if a later change has overwritten them."""
        changes = self.changes
        later: set[tuple[str, int]] = set()
        for index in range(len(changes) - 1, mark - 1, -1):
            table, op, rowid, rowid_new, sql, new = changes[index]
            if self.complete and sql is None and new is None and op != "DELETE":
                new = None if (table, rowid_new) in later else self._shapes.image(table, rowid_new)
                changes[index] = (table, op, rowid, rowid_new, None, new)
                self._bytes += size_of(changes[index : index + 1])
                if new is None or self._bytes > self._bytes_max:
                    self._lose_images()
            later.add((table, rowid))

    def note_many(self, table: str, changes: list[Change], *, has_images: bool = False) -> None:
        """Record changes of many rows. `has_images`: they all have their new values."""
        if has_images and self.has_room(len(changes), 0):
            self._bytes += size_of(changes)
            self.changes += changes
            return
        self.complete = False
        if len(self.changes) + len(changes) <= self._tracked_max:
            if changes and changes[0][5] is not None:
                changes = [(table, change[1], change[2], change[3], None, None) for change in changes]
            self.changes += changes
            return
        self.whole.add(table)
        if self._many_left:
            for change in changes:
                self._note_rowids(table, change[2], change[2])

    # -- one statement of the engine

    def begin_statement(self) -> int:
        """Return the index of the statement's first change, for `end_statement` or `undo_statement`."""
        if self._has_unread:  # a function of another statement writes
            self._has_unread = False
            self._lose_images()
        self._in_statement = True
        return len(self.changes)

    def end_statement(self, mark: int, sql: str, params: Params) -> None:
        """Complete the changes of a statement that has succeeded."""
        self._in_statement = False
        if self._has_unread:
            self._has_unread = False
            try:
                self._read_images(mark)
            except apsw.Error, FaunaError:  # a VIRTUAL column of a unique key cannot be computed
                self._lose_images()
        if self.ran_untracked:
            self.changes.append((STATEMENT, self.ran_untracked, 0, 0, sql, params))
            self.ran_untracked = ""

    def undo_statement(self, mark: int) -> None:
        """Discard the changes of a failed statement."""
        self.ran_untracked = ""
        self._in_statement = self._has_unread = False
        del self.changes[mark:]

    # -- the whole transaction

    def freeze(self, start: int = 0) -> list[Change]:
        """Return the changes so far in replayable form, which those before `start` have already."""
        changes = self.changes
        for index in range(start, len(changes)):
            changes[index] = self._shapes.freeze(changes[index])
        return changes

    def detach(self) -> TrackedRows:
        """Hand over the tracked rows, for `restore` after the changes have been replayed from elsewhere."""
        rows = TrackedRows(self.changes, self.whole, self.many, self._many_left)
        self.changes, self.whole, self.many = [], set(), {}
        return rows

    def restore(self, rows: TrackedRows) -> None:
        self.changes, self.whole, self.many, self._many_left = rows.changes, rows.whole, rows.many, rows.many_left
        self.complete = False

    def statements(self) -> tuple[list[Statement], list[Statement]]:
        """Return the statements that ran on tables without row locks, and those that ran on counters."""
        statements: list[Statement] = []
        counters: list[Statement] = []
        for table, op, _, _, sql, params in self.changes:
            if table == STATEMENT:
                (counters if op in self._counters else statements).append((sql, params))
        return statements, counters

    def knows_every_row(self) -> bool:
        return self.whole <= self.many.keys()

    def have_committed(self, changes: Sequence[Change]) -> None:
        """Record committed changes that bypassed the hook."""
        self.changes = [
            (table, op, rowid, rowid_new, None, None)
            for table, op, rowid, rowid_new, _, _ in changes if table not in self._untracked
        ]  # fmt: skip
        if len(self.changes) < len(changes):
            self.whole.add(SOMETHING)

    def append_to(self, recent_commits: RecentCommits) -> None:
        """Append the committed changes to `recent_commits`, without their row values."""
        if self._images:
            changes: list[Change] = []
            for table, op, rowid, rowid_new, _, _ in self.changes:
                if table == STATEMENT:
                    self.whole.add(SOMETHING)
                else:
                    changes.append((table, op, rowid, rowid_new, None, None))
            self.changes = changes
        if len(self.changes) > self._tracked_max:
            self.whole.update([change[0] for change in self.changes])
            self.changes = []
        recent_commits.append(self.changes, frozenset(self.whole))
        self.changes = []
