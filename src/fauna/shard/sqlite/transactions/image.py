"""The current image of a shard: a private view that has the latest commits and all uncommitted changes. Requires the latch.

The image can always be rebuilt from the file and the lists of changes, which is a *rebase*. That is how it follows DDL, lets the
file's log restart, and recovers when SQLite has rolled it back to stop a write.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna.errors import FaunaError
from fauna.native.library import changes_of_rows, insert_changes
from fauna.shard.engine_errors import EngineError
from fauna.shard.searches import Params
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.shapes import read_shape
from fauna.shard.sqlite.transactions.changes import Change
from fauna.shard.sqlite.transactions.locks import Table
from fauna.shard.sqlite.transactions.views import View
from fauna.shard.statement_thread import outside_statement
from fauna.sqltypes import Row

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts

_LOG: Final = logging.getLogger(__name__)
_CAPTURED_MAX: Final = 2048
_CAPTURED: Final = attrgetter("table_name", "rowid", "rowid_new", "old", "new")
_TRIAL: Final = "fauna_trial"
_UNREAD: Final[Any] = object()


class Capture:
    """What a running write has done since its changes were last taken.

    rows      (table name, old rowid, new rowid, old row, new row) of each changed row
    parents   (table name, rowid) of the rows that its foreign keys rely on, from fauna_hold()
    matched   the same of the rows that an UPDATE has matched and left as they are, from fauna_leave()
    overflow  takes these, when there are many
    unread    the table of the last row that could be read only after it had changed; a failure loses that row
    problem   what `overflow` has met, which is raised when SQLite has finished
    """

    __slots__ = ("matched", "overflow", "parents", "problem", "rows", "unread")

    def __init__(self, overflow: Callable[[Capture], None]) -> None:
        self.rows: list[tuple[str, int, int, Any, Any]] = []
        self.parents: list[Any] = []
        self.matched: list[Any] = []
        self.overflow = overflow
        self.problem: Exception | None = None
        self.unread = ""


class Image:
    """The image of one shard.

    is_open   it needs no rebase
    capture   that of the running write
    depth     the number of running writes; more than one if a stored function writes
    tables    the tables whose shapes have been read since their last DDL
    """

    def __init__(self, shard: ShardParts, handle: Handle) -> None:
        self._shard = shard
        self._view = View(shard, handle)
        self.handle = handle
        self.connection = connection = handle.connection
        self.is_open = False
        self.capture: Capture | None = None
        self.depth = 0
        self.tables: dict[str, Table] = {}
        self.rebases = 0
        self._has_unread = False
        connection.preupdate_hook(self._note)
        connection.create_scalar_function("fauna_hold", self._hold, 2)
        connection.create_scalar_function("fauna_leave", self._leave, 2)

    def table(self, name: str) -> Table:
        """Return a table with its shape. Raise NoSuchObject if it does not exist."""
        table = self.tables.get(name)
        if table is None:
            shard, guard = self._shard, self.handle.guard
            with guard.suspended():
                shape = read_shape(self.connection, name, shard.equal_key, self._compute)
            table = self.tables[name] = shard.table(name)
            if not table.users or getattr(table, "shape", None) is None:  # the ranges of its users keep their key functions
                table.define(shape)
            table.relate(*shard.engine.references(name))
        return table

    # -- rebasing

    def drop(self) -> None:
        """Have the next statement rebase the image."""
        self.is_open = False
        if not self.depth:
            self._view.end()

    def rebase(self) -> None:
        """Move to the file's latest commit, and redo what the file lacks. Requires the file's lock."""
        view, run = self._view, self.connection.execute
        view.end()
        if view.open():
            self.tables = {}
        self.rebases += 1
        lists = self._shard.engine.unapplied(self._shard)
        if lists:
            run("PRAGMA ignore_check_constraints = ON")
            try:
                self._apply(self._own(chunk for each in lists for chunk in each.chunks()), backward=False, forced=False)
            except apsw.Error as raised:
                raise translate(raised) from None
            finally:
                run("PRAGMA ignore_check_constraints = OFF")
        self.is_open = True

    def _own(self, chunks: Iterable[list[Change]]) -> Iterator[list[Change]]:
        return ([change for change in chunk if change[0].shard is self._shard] for chunk in chunks)

    def _apply(self, chunks: Iterable[list[Change]], *, backward: bool, forced: bool) -> None:
        self.connection.preupdate_hook(None)
        try:
            with self.handle.guard.suspended():
                self._view.rows.apply(chunks, backward=backward, forced=forced)
        finally:
            self.connection.preupdate_hook(self._note)

    def undo(self, changes: list[Change], *, forced: bool) -> None:
        """Undo changes, which are given latest first. If they are `forced`, SQLite may have undone them already."""
        if not self.is_open:
            return
        if not self.connection.in_transaction:
            self.drop()
            return
        try:
            self._apply(self._own((changes,)), backward=True, forced=forced)
        except (apsw.Error, LookupError, FaunaError) as problem:  # such as an old row that breaks a CHECK
            _LOG.debug("shard %d: the image is rebased, because an undo has failed: %s", self._shard.number, problem)
            self.drop()

    def define(self, script: Iterable[tuple[str, Params]]) -> None:
        """Repeat DDL that the file has committed and that reads no rows. That is cheaper than a rebase."""
        self._view.rows.forget()
        try:
            with self.handle.guard.suspended():
                for sql, params in script if self.is_open else ():
                    self.connection.execute(sql, params, can_cache=False).fetchall()
        except apsw.Error:
            self.drop()

    def close(self) -> None:
        self.drop()
        self._view.close()

    # -- capturing

    def _note(self, update: apsw.PreUpdate) -> None:
        """Record a row that is about to change. This is the pre-update hook."""
        capture = self.capture
        if capture is None or update.table_name[0] == "i":  # part of a full-text index
            return
        if self._has_unread:
            self._read_new_row(capture)
        if len(capture.rows) >= _CAPTURED_MAX:
            capture.overflow(capture)
        try:
            capture.rows.append(_CAPTURED(update))
        except apsw.RangeError:  # SQLite miscounts the columns of a table that has VIRTUAL ones
            name, op, rowid = update.table_name, update.op, update.rowid
            old = None if op == "INSERT" else self.row(self.table(name), rowid)
            capture.rows.append((name, rowid, update.rowid_new, old, None if op == "DELETE" else _UNREAD))
            if op != "DELETE":
                self._has_unread, capture.unread = True, name

    def _read_new_row(self, capture: Capture) -> None:
        self._has_unread = False
        name, rowid, rowid_new, old, _ = capture.rows.pop()
        new = self.row(self.table(name), rowid_new) if self.connection.in_transaction else None
        if old is not None or new is not None:
            capture.rows.append((name, rowid, rowid_new, old, new))

    def _hold(self, *row: Any) -> int:
        if self.capture is not None:
            self.capture.parents.append(row)
        return 1

    def _leave(self, *row: Any) -> int:
        capture = self.capture
        if capture is not None:
            if len(capture.matched) >= _CAPTURED_MAX:
                capture.overflow(capture)
            capture.matched.append(row)
        return 0

    def take_changes(self, capture: Capture) -> list[Change]:
        """Return the changes that were captured since the last call."""
        if self._has_unread:
            self._read_new_row(capture)
        rows: list[Any] = capture.rows
        capture.rows = []
        changes: list[Change] = []
        for name, key, key_new, old, new in rows:
            table = self.tables.get(name) or self.table(name)
            shape = table.shape
            if shape.reals and old is not None:  # SQLite shows the default of a newer column as it was written
                old = tuple([float(each) if at in shape.reals and type(each) is int else each for at, each in enumerate(old)])
            if shape.primary:
                key, key_new = [tuple([row[at] for at in shape.primary]) if row else () for row in (old, new)]
            if old is None or new is not None and key == key_new:
                changes.append((table, key_new, old, new))
            else:
                changes.append((table, key, old, None))
                if not shape.primary and key > table.freed_rowid:
                    table.freed_rowid = key
                if new is not None:
                    changes.append((table, key_new, None, new))
        return changes

    def renumber(self, capture: Capture) -> None:
        """Give the first captured row a hidden rowid that no deleted row has had, which a rollback or a snapshot may need."""
        if self._has_unread:
            self._read_new_row(capture)
        name, _, rowid, old, new = capture.rows[0]
        table = self.tables.get(name) or self.table(name)
        if old is None and rowid <= table.freed_rowid and table.shape.has_hidden_rowid:
            fresh, at = table.freed_rowid + 1, table.shape.rowid
            row = (*new[:at], fresh, *new[at + 1 :])
            self._apply(([(table, rowid, new, None), (table, fresh, None, row)],), backward=False, forced=False)
            capture.rows[0] = name, fresh, fresh, None, row
            capture.parents[:] = [(name, fresh) if each == (name, rowid) else each for each in capture.parents]
            self.connection.set_last_insert_rowid(fresh)

    def insert_plainly(self, sql: str, rows: list[Params], start: int, capture: Capture) -> list[Change]:
        """Insert rows from `start` on, up to one that needs a write of its own or fails. `capture` gets only their parents."""
        from fauna.shard.sqlite.transactions.plain_inserts import layout_of, table_of

        table = self.table(table_of(sql))
        shape, connection, rowid = table.shape, self.connection, 0
        layout = layout_of(sql, shape.columns, shape.types, shape.rowid)
        if layout is None or self.depth:
            return []
        if layout.fillers:
            rows, start = [(*layout.fillers, *row) for row in rows[start:]], 0
        guard, self.capture = self.handle.guard, capture
        guard.start(None, inline=False)
        connection.preupdate_hook(None)
        try:
            if layout.places[shape.rowid] < 0:  # as in `renumber`
                rowid = max(connection.execute(f'SELECT max(rowid) FROM "{table.name}"').get or 0, table.freed_rowid) + 1
            changes: list[Change] = changes_of_rows(table, rows, start, layout.places, layout.types, rowid)
            del changes[insert_changes(changes, self._view.rows) :]
        except BaseException:
            self.drop()  # it is unknown which rows it has
            raise
        finally:
            self.capture = None
            connection.preupdate_hook(self._note)
        return changes

    # -- the engine's own queries, which see all uncommitted rows

    def rows(self, sql: str, params: Params, limit: int | None = None) -> list[Row]:
        cursor = self.connection.cursor()
        try:
            return list(islice(cursor.execute(sql, params), limit))
        finally:
            cursor.close(True)

    def row(self, table: Table, rowid: Any) -> Row | None:
        with self.handle.guard.suspended():
            found = self.rows(table.shape.select, (rowid,))
        return found[0] if found else None

    def passes(self, sql: str, params: Params) -> bool:
        """Return whether a test of one row succeeds. An error counts as success, which only widens the search."""
        try:
            with self.handle.guard.suspended():
                return bool(outside_statement(self.rows, sql, params))
        except apsw.Error, FaunaError, EngineError:
            return True

    def _compute(self, sql: str, params: Row) -> Row | None:
        try:
            with self.handle.guard.suspended():
                return outside_statement(self.rows, sql, params)[0]
        except apsw.Error, FaunaError, EngineError:
            return None

    def rows_in_the_way(self, sql: str, params: Params) -> Sequence[tuple[str, int]]:
        """Return the rows whose unique keys an INSERT or UPDATE has violated: those that it would replace."""
        verb, _, rest = sql.partition(" ")
        found: list[tuple[str, int]] = []
        if verb not in ("INSERT", "UPDATE") or not self.connection.in_transaction:
            return found

        def visit(update: apsw.PreUpdate) -> None:
            if update.op == "DELETE" and update.table_name[0] != "i":
                found.append((update.table_name, update.rowid))

        run = self.connection.execute
        with self.handle.guard.suspended():
            run(f"SAVEPOINT {_TRIAL}")
            self.connection.preupdate_hook(visit)
            try:
                run(f"{verb} OR REPLACE {rest}", params).fetchall()
            except apsw.Error, FaunaError, EngineError:
                pass  # it also fails for another reason
            finally:
                self.connection.preupdate_hook(self._note)
                if self.connection.in_transaction:
                    run(f"ROLLBACK TO {_TRIAL}; RELEASE {_TRIAL}")
        return found
