"""What the open transaction has changed, as SQLite's pre-update hook names it.

The hook names each row before it changes, also rows that REPLACE removes and that triggers touch.  It does not tell of rollbacks:
whoever undoes something cuts `changes` back.
"""

from __future__ import annotations

from array import array
from collections.abc import Sequence
from typing import Any

import apsw

from fauna.shard.shard import Params
from fauna.shard.sqlite.chain.captured import NOT_FETCHED, Captured
from fauna.shard.sqlite.full_text import is_index
from fauna.shard.sqlite.mvcc.recent_commits import SOMETHING, RecentCommits
from fauna.shard.sqlite.mvcc.write_set import STATEMENT, Change, Shapes
from fauna.shard.sqlite.settings import EngineSettings

Statement = tuple[str, Params]


class CapturedChanges:
    """changes     in order, up to a limit
    whole       tables any row of which may have changed: beyond the limit, and by DDL
    many        rowids that were changed beyond the limit, by table, for a transaction that must know every row; after something
                was undone there are more than that
    complete    `changes` have the rows' values, as far as that was wanted: they can be done again
    pretending  set while what happens is undone again, or is the engine's own: it is noted nowhere
    repeating   set while what is known already is done again: it is only sealed
    ran_untracked   the table whose rows nobody locks that the running statement has changed, or ""
    """

    def __init__(self, shapes: Shapes, captured: Captured | None, settings: EngineSettings) -> None:
        """captured: is told of each change, too, for the transaction's block."""
        self._shapes = shapes
        self._captured = captured
        self._untracked = settings.untracked
        self._counters = settings.counters
        self._tracked_max = settings.tracked_rows_max
        self._prepared_max = settings.prepared_rows_max
        self._images_max = settings.images_max
        self.changes: list[Change] = []
        self.whole: set[str] = set()
        self.many: dict[str, array[int]] = {}
        self._many_left = 0
        self._images = False  # the rows' values are noted, too
        self.complete = True
        self.pretending = False
        self.repeating = False
        self.ran_untracked = ""

    def begin(self, *, images: bool, every_row: bool) -> None:
        """Nothing has changed yet."""
        self._many_left = self._prepared_max if every_row else 0
        if self.many:
            self.many = {}
        self.changes = []
        self.whole = set()
        self.complete = True
        self._images = images

    # -- one after another

    def note(self, update: apsw.PreUpdate) -> None:
        """The pre-update hook."""
        if self.pretending:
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
            if self._many_left:
                self._note_rowids(table, update.rowid, update.rowid_new)
        elif self._images and len(self.changes) < self._images_max:
            self._note_images(update, table, new)
        else:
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
                self.complete = False
        self.changes.append((table, op, update.rowid, update.rowid_new, None, new))

    def note_many(self, table: str, changes: list[Change]) -> None:
        """Changes of many rows, whose values nobody will ask for."""
        self.complete = False
        if len(self.changes) + len(changes) <= self._tracked_max:
            self.changes += changes
            return
        self.whole.add(table)
        if self._many_left:
            for change in changes:
                self._note_rowids(table, change[2], change[2])

    def undo_statement(self, mark: int) -> None:
        """A statement has failed, before which there were so many changes."""
        self.ran_untracked = ""
        del self.changes[mark:]

    # -- all together

    def freeze(self) -> list[Change]:
        """The changes so far, as they can be repeated."""
        self.changes = [self._shapes.freeze(change) for change in self.changes]
        return self.changes

    def statements(self) -> tuple[list[Statement], list[Statement]]:
        """Those that were run on tables whose rows nobody locks; and those on counters."""
        statements: list[Statement] = []
        counters: list[Statement] = []
        for table, op, _, _, sql, params in self.changes:
            if table == STATEMENT:
                (counters if op in self._counters else statements).append((sql, params))
        return statements, counters

    def knows_every_row(self) -> bool:
        return self.whole <= self.many.keys()

    def have_committed(self, changes: Sequence[Change]) -> None:
        """These, of which the hook has seen nothing."""
        self.changes = [
            (table, op, rowid, rowid_new, None, None)
            for table, op, rowid, rowid_new, _, _ in changes if table not in self._untracked
        ]  # fmt: skip
        if len(self.changes) < len(changes):
            self.whole.add(SOMETHING)

    def go_down_in(self, recent_commits: RecentCommits) -> None:
        """They are committed: recent commits keep which rows have changed, not what they held."""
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
