"""The write connection, which begins, commits and rolls back, runs writes and replays captured changes.

A shard has one that commits, and one for each private view. Only the holder of the write lock uses them.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

import apsw

from fauna import native
from fauna.errors import FaunaError, error
from fauna.shard.interrupt import Watch
from fauna.shard.shard import Params, Written
from fauna.shard.sqlite.chain.block_sealer import BY_ITSELF, Sealer, Stamp
from fauna.shard.sqlite.chain.netting import Image
from fauna.shard.sqlite.connection import LARGE_BYTES, Handle, Mode
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.full_text import silence_triggers
from fauna.shard.sqlite.mvcc.change_capture import CapturedChanges, Statement
from fauna.shard.sqlite.mvcc.matched_rows import MatchedRows
from fauna.shard.sqlite.mvcc.recent_commits import RecentCommits
from fauna.shard.sqlite.mvcc.skip_locked import FreeRows
from fauna.shard.sqlite.mvcc.write_set import STATEMENT, Change, EqualKey, TableMetadataCache
from fauna.shard.sqlite.reader_pool import run_inline
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.statement_journals import journaled
from fauna.shard.sqlite.wal.checkpoint import WalCheckpointer
from fauna.shard.sqlite.wal.group_commit import GroupCommit
from fauna.shard.statement_thread import leniently
from fauna.sqltypes import MustMove, Row
from fauna.ticket import OneShot, done_ticket

_OVERRAN_MAX: Final = 1_000
_READ_ROWS_MAX: Final = 16
_CHANGES_MANY: Final = ("U", "D")  # first letters of statements that may change many rows
_MANY_FROM: Final = 64
_TRIAL: Final = "fauna_trial"
_LARGE_CACHE_KIB: Final = 2 * 1024


class Writer:
    """The write connection of a shard.

    change_capture  the changes of the open transaction
    showing         held from before a commit gets its timestamp until it is visible
    grown           called when a commit becomes visible
    relied_on       rows that the running statement's foreign keys depend on, from fauna_hold(table, rowid)
    left_alone      rows that an UPDATE matched without changing, from fauna_leave(table, rowid); locked like changed rows
    free            the rows that a SKIP LOCKED read may take
    uncaptured      counts the writes that no list of changed rows describes
    """

    def __init__(
        self,
        handle: Handle,
        recent_commits: RecentCommits,
        group: GroupCommit,
        checkpointer: WalCheckpointer | None,
        settings: EngineSettings,
        equal_key: EqualKey,
        sealer: Sealer | None,
    ) -> None:
        """Create the writer. With `sealer` None, commits are not sealed in blocks. A view has no `checkpointer`."""
        self.handle = handle
        self.sealer = sealer
        self.showing = threading.Lock()
        self.grown: Callable[[], None] | None = None
        self._checkpointer = checkpointer
        self.recent_commits = recent_commits
        self._group = group
        self._connection = handle.connection
        self._again = handle.connection.cursor().execute
        library = native.library(handle.connection)
        self._rows: Any = library.RowWriter(handle.connection, group.syncs) if library is not None else None
        if sealer is not None:
            sealer.rows = self._rows
        self.shapes = TableMetadataCache(handle, settings.hidden_rowid, equal_key)
        self.change_capture = CapturedChanges(self.shapes, sealer.captured if sealer is not None else None, settings)
        self.relied_on = MatchedRows(answer=1)
        self.left_alone = MatchedRows(answer=0)
        self.free = FreeRows(handle.connection)
        self._change_capture: Any = None
        if library is not None and sealer is not None:
            self._change_capture = library.ChangeCapture(self._take_many, self._note, apsw.no_change)
        self._captured_in_python = 0  # rows of this statement captured in Python
        self._overran: set[str] = set()
        self.is_defining = False
        self.prebuilt: Callable[[str], bool] | None = None  # stands in for DDL statements; see shadow_table.py
        self._has_small_cache = False
        self._cache_kib = handle.cache.kib
        self.uncaptured = 0
        self._many_images = 0
        self._log_written = False
        if checkpointer is not None:
            checkpointer.rest = self.rest
        else:
            self.change_capture.view_guard = handle.guard
        self._connection.set_wal_hook(self._after_commit)
        self._connection.preupdate_hook(self.change_capture.note)
        self._connection.create_scalar_function("fauna_hold", self.relied_on.add, 2)
        self._connection.create_scalar_function("fauna_leave", self.left_alone.add, 2)

    # -- transactions

    def begin(self, *, images: bool = False, every_row: bool = False) -> None:
        """Begin an engine transaction. `every_row` tracks each changed row, because the transaction may be prepared."""
        self._restart(images=images, every_row=every_row)
        if not self._connection.in_transaction:
            self._run_prepared("BEGIN IMMEDIATE")

    def _restart(self, *, images: bool, every_row: bool) -> None:
        """Reset the state for a new engine transaction."""
        self.change_capture.begin(images=images, every_row=every_row)
        self.prebuilt = None
        if self.sealer is not None:
            self.sealer.begin()
        if self._has_small_cache:
            self._has_small_cache = False
            self.handle.set_cache(self._cache_kib)

    def read(self, sql: str, params: Params, watch: Watch | None, *, inline: bool) -> list[Row]:
        """Read a few rows of the latest committed state. The caller holds the write lock and has begun nothing.

        Commits do not invalidate this connection's cache. The empty transaction stays open for the next read or write: no
        other connection writes the file, so its snapshot stays current.
        """
        if not self._connection.in_transaction:
            self._run_prepared("BEGIN IMMEDIATE")
        self.handle.guard.start(watch, inline=inline)
        self.handle.guard.timed = False
        if self._rows is not None:
            try:
                rows: list[Row] | None = self._rows.read(sql, params)
            except apsw.Error as raised:
                if inline and isinstance(raised, apsw.TooBigError):
                    raise MustMove from None
                raise translate(raised) from None
            if rows is not None:
                return rows
        return run_inline(self.handle, sql, params, _READ_ROWS_MAX).rows

    def rest(self) -> None:
        """End the empty transaction that `read` leaves open, for a holder of the write lock that needs the log exclusively."""
        self.rollback()

    @leniently()
    def repeat(self, changes: Sequence[Change]) -> None:
        """Replay frozen changes. Their rows are locked, so they should apply; raise error 1213 if one does not."""
        guard = self.handle.guard
        guard.start(None, inline=False)
        connection = self._connection
        self.change_capture.repeating = guard.replaying = True
        try:
            rows = [change for change in changes if change[0] != STATEMENT]
            done = self._repeat_in_c(rows) if self._rows is not None else 0
            for _, _, _, _, sql, params in rows[done:] if done else rows:
                self.do_again(sql, params)
                if connection.changes() != 1:
                    raise error("LOCK_DEADLOCK")
            for table, _, _, _, sql, params in changes if len(rows) < len(changes) else ():
                if table == STATEMENT:  # these tables are independent of the rows
                    self.do_again(sql, params)
        except apsw.ConstraintError:
            raise error("LOCK_DEADLOCK") from None
        except apsw.Error as raised:
            raise translate(raised) from None
        finally:
            self.change_capture.repeating = guard.replaying = False
        self.change_capture.changes += changes

    def apply(self, change: Change) -> bool:
        """Apply a frozen change that needs no lock and is never replayed. Return False if its row does not exist."""
        self.handle.guard.start(None, inline=False)
        try:
            if self._rows is not None and self._repeat_in_c([change]):
                return True
        except apsw.Error as raised:
            raise translate(raised) from None
        return self.write(change[4], change[5], None, inline=False, mode=Mode.LATER_WRITE).changes == 1

    def _repeat_in_c(self, changes: Sequence[Change]) -> int:
        """Replay as many changes as C can. The rows themselves serve as block images, so no hook is needed."""
        sealer, connection = self.sealer, self._connection
        if sealer is None:
            readers: dict[str, str | None] = {change[0]: "" for change in changes}
        else:
            readers = sealer.tables.readers([change[0] for change in changes])
        connection.preupdate_hook(None)
        try:
            images = self._rows.write(changes, readers)
        finally:
            connection.preupdate_hook(self.change_capture.note)
        if sealer is not None:
            sealer.captured.add(images)
        return len(images)

    def close(self) -> None:
        if self._rows is not None:
            self._rows.close()
        self.handle.close()

    def do_again(self, sql: str, params: Params) -> None:
        """Run a statement and ignore its result. SQLite's errors are not translated."""
        if has_large(params):
            self.write_through()
            self._again(sql, params, can_cache=False)
        else:
            self._again(sql, params)

    def write_uncaptured(self, script: Iterable[Statement]) -> None:
        """Change the engine's own tables in the open transaction, without capturing or sealing the changes."""
        self.uncaptured += 1
        self.change_capture.suspended = True
        try:
            for sql, params in script:
                self.run_own(sql, params)
        finally:
            self.change_capture.suspended = False

    def run_own(self, sql: str, params: Params) -> None:
        """Run a statement on the engine's own tables."""
        self.handle.guard.start(None, inline=False)
        try:
            self.do_again(sql, params)
        except apsw.Error as raised:
            raise translate(raised) from None

    def write_ahead(self) -> None:
        """Do most of a large commit's work in advance, so that `commit`, for which others may wait, is short."""
        if self.sealer is None or not self.sealer.is_large:
            return
        self.change_capture.suspended = True
        try:
            self.sealer.seal_ahead()
        except apsw.Error as raised:
            raise translate(raised) from None
        finally:
            self.change_capture.suspended = False

    @property
    def is_large(self) -> bool:
        """Return whether `write_ahead` has work to do."""
        return self.sealer is not None and self.sealer.is_large

    def commit(self, stamp: Stamp = BY_ITSELF) -> OneShot:
        """Commit the open transaction: visible on return, durable when the ticket is done. An error rolls it back."""
        if self._group.failed:
            self.rollback()
            self._group.check()
        recent_commits, sealer, change_capture = self.recent_commits, self.sealer, self.change_capture
        recent_commits.begin_commit()
        self._log_written = False
        height = sealer.height if sealer is not None else 0
        try:
            if sealer is not None and sealer.is_large:
                self.write_ahead()  # history queries wait while `showing` is held
            with self.showing:
                if sealer is not None:
                    change_capture.suspended = True
                    sealer.seal(stamp)
                    change_capture.suspended = False
                self._run_prepared("COMMIT")
                if sealer is not None:
                    sealer.committed()  # so that threads waiting for `showing` see the block
        except BaseException as failed:
            change_capture.suspended = False
            recent_commits.give_up_commit()
            self.rollback()
            if isinstance(failed, apsw.Error):
                raise translate(failed) from None
            raise
        if self.handle.has_versions:
            self.handle.detach_versions()
        return self._visible(height)

    def commit_definitions(self, script: Iterable[Statement], stamp: Stamp) -> None:
        """Run a short DDL script as a transaction of its own. It is visible on return, and durable with the next commit."""
        self.begin()
        self.defining(True)
        try:
            for sql, params in script:
                self.write(sql, params, None, inline=False, mode=Mode.FIRST_WRITE)
                self.define(sql)
        except BaseException:
            self.rollback()
            raise
        finally:
            self.defining(False)
        self.commit(stamp)

    def _visible(self, height: int) -> OneShot:
        """Publish a commit, and return the ticket for its durability. `height` is that of the chain before the commit."""
        recent_commits = self.recent_commits
        if not self._log_written:  # nothing has changed
            recent_commits.give_up_commit()
            return done_ticket()
        self.change_capture.append_to(recent_commits)
        ticket, sealer = self._group.ticket(), self.sealer
        if sealer is not None and sealer.height != height:
            ticket.commit = sealer.latest_name
        if self.grown is not None:
            self.grown()
        return ticket

    def commit_rows(self, changes: list[Change], stamp: Stamp) -> OneShot | None:
        """Begin, replay a few frozen changes and commit, in one call to C.

        Return None if nothing was done; `begin` and `commit` then meet the obstacle.
        """
        sealer, connection, guard = self.sealer, self._connection, self.handle.guard
        if self._rows is None or self.handle.has_versions or self._group.failed:
            return None
        recent_commits, change_capture = self.recent_commits, self.change_capture
        self._restart(images=False, every_row=False)
        guard.start(None, inline=False)
        self._log_written = done = False
        height = sealer.height if sealer is not None else 0
        guard.replaying = True
        recent_commits.begin_commit()
        connection.preupdate_hook(None)
        self.showing.acquire()  # `with` is slower under mypyc
        try:
            done = sealer.commit_rows(changes, stamp) if sealer is not None else self._commit_unsealed(changes)
        finally:
            self.showing.release()
            connection.preupdate_hook(change_capture.note)
            guard.replaying = False
            if not done:
                recent_commits.give_up_commit()
        if not done:
            return None
        change_capture.have_committed(changes)
        return self._visible(height)

    def _commit_unsealed(self, changes: list[Change]) -> bool:
        """Do `Sealer.commit_rows` for a shard without a chain."""
        readers = {change[0]: "" for change in changes}
        return self._rows.commit(changes, readers, {}, "", None, 0, 0, b"", 0, None, "", 0) is not None

    def replaying(self, begins: bool) -> None:
        """Start or end a replay, during which changes are not captured, and triggers and CHECK constraints do nothing."""
        self.uncaptured += 1
        self.change_capture.suspended = self.handle.guard.replaying = begins
        self.handle.guard.start(None, inline=False)
        self._connection.execute(f"PRAGMA ignore_check_constraints = {int(begins)}", can_cache=False)
        if begins:
            silence_triggers(self._connection)
        else:
            self._connection.config(apsw.SQLITE_DBCONFIG_ENABLE_TRIGGER, 1)

    def define(self, sql: str) -> None:
        """Record a DDL statement that has run."""
        if self.sealer is not None:
            self.sealer.captured.define(sql)

    def defining(self, begins: bool) -> None:
        """Mark the start or end of DDL."""
        self.is_defining = begins
        self.shapes.forget()
        self.uncaptured += 1
        if self.sealer is not None:
            self.sealer.captured.defining = begins

    def rollback(self) -> None:
        if self._connection.in_transaction:
            self._run("ROLLBACK")
        if self.handle.has_versions:
            self.handle.detach_versions()

    def _after_commit(self, connection: apsw.Connection, database: str, pages: int) -> int:
        """Record, as SQLite's WAL hook, that a commit has written to the log, which now has `pages` pages."""
        self._log_written = True
        assert self._checkpointer is not None
        self._checkpointer.log_has(pages)
        return apsw.SQLITE_OK

    @property
    def in_transaction(self) -> bool:
        return self._connection.in_transaction

    # -- statements

    def write(
        self, sql: str, params: Params, watch: Watch | None, *, inline: bool, mode: Mode, images_max: int = _MANY_FROM
    ) -> Written:  # fmt: skip
        """Run one statement, capturing the values of at most `images_max` rows.

        After a failure it has changed nothing, or `in_transaction` is False.
        """
        handle, change_capture = self.handle, self.change_capture
        if inline and mode is Mode.LATER_WRITE and sql in self._overran:
            raise MustMove
        large = not inline and has_large(params)
        if large:
            self.write_through()
        handle.guard.start(watch, inline=inline, mode=mode)
        sealed = self.sealer.captured.mark if self.sealer is not None else 0
        if self.relied_on.rows:
            self.relied_on.clear()
        if self.left_alone.rows:
            self.left_alone.clear()
        text, is_padded = sql, False
        if mode is Mode.LATER_WRITE and watch is not None:
            text, is_padded = journaled(sql)
            if inline and is_padded:  # it has a subquery, which may never end, and once begun it cannot move
                raise MustMove
        mark = change_capture.begin_statement()
        try:
            if large:
                rows = _rows_of(handle.cursor.execute(text, params, can_cache=False), is_padded)
            elif inline or self._change_capture is None or sql[:1] not in _CHANGES_MANY:
                rows = _rows_of(handle.execute(text, params), is_padded)
            else:
                rows = self._change_many(text, params, images_max, is_padded)
        except BaseException as failed:
            handle.guard.timed = False
            change_capture.undo_statement(mark)
            if self.sealer is not None:
                self.sealer.captured.cut_back(sealed)
            stop = handle.guard.stop
            if handle.guard.interrupted:
                self.rollback()  # SQLite has done so, unless the interrupt came after the last step: then the rows are written
            if stop is not None and isinstance(failed, (apsw.NoMemError, MemoryError)):
                raise stop from None
            if isinstance(failed, apsw.Error):
                if inline and isinstance(failed, apsw.TooBigError):
                    raise MustMove from None
                if handle.attach_versions(failed):
                    return self.write(sql, params, watch, inline=inline, mode=mode, images_max=images_max)
                raise translate(failed) from None
            raise
        handle.guard.timed = False
        if handle.guard.overran:
            self._remember_overrun(sql)
        change_capture.end_statement(mark, sql, params)
        connection = self._connection
        return Written(connection.changes(), connection.last_insert_rowid(), rows)

    def reader_of_new_rows(self, table: str) -> str:
        """Return the query that `insert` needs for this table, or "" if the pre-update hook must capture its rows."""
        if self._rows is None or self.sealer is None:
            return ""
        return self.sealer.tables.readers((table,))[table] or ""

    def insert(self, table: str, sql: str, rows: list[Params], reader: str, watch: Watch | None, *, inline: bool) -> bool:
        """Run an INSERT for each row in one call to C, as the first write of a transaction that is never replayed.

        After False or an exception, the caller must roll back.
        """
        guard, connection = self.handle.guard, self._connection
        guard.start(watch, inline=inline, mode=Mode.FIRST_WRITE)
        if self.relied_on.rows:
            self.relied_on.clear()
        if self.left_alone.rows:
            self.left_alone.clear()
        connection.preupdate_hook(None)
        try:
            images: list[Image] | None = self._rows.insert(table, sql, rows, reader)
        except apsw.Error:
            images = None
        finally:
            guard.timed = False
            connection.preupdate_hook(self.change_capture.note)
        if images is None:
            return False
        assert self.sealer is not None
        self.sealer.captured.add(images)
        self.change_capture.changes += [(table, "INSERT", image[2], image[2], None, None) for image in images]
        return True

    def _change_many(self, sql: str, params: Params, images_max: int, is_padded: bool) -> list[Any]:
        """Run an UPDATE or DELETE. After the first few rows, `fauna.native` captures the changes."""
        kept = False
        self._captured_in_python, self._many_images = 0, images_max - _MANY_FROM
        self._connection.preupdate_hook(self._change_capture.note)
        try:
            rows = _rows_of(self.handle.execute(sql, params), is_padded)
            kept = True
        finally:
            self._connection.preupdate_hook(self.change_capture.note)
            self._change_capture.end(kept)
        return rows

    def _note(self, update: apsw.PreUpdate) -> None:
        """Capture a row that `fauna.native` has not handled."""
        self.change_capture.note(update)
        self._captured_in_python += 1
        if self._captured_in_python == _MANY_FROM:
            assert self.sealer is not None
            name = self.sealer.captured.plain_name(update.table_name)
            if name:
                self._change_capture.begin(update.table_name, name, self._many_images)
        elif self._captured_in_python == 2 * _MANY_FROM:
            self._change_capture.end(True)  # rows of several tables change in turn

    def _take_many(self, table: str, changes: list[Change], encoded: bytes, first: int, last: int, ordered: int) -> None:
        """Record changes that `fauna.native` has captured."""
        assert self.sealer is not None
        self._many_images -= len(changes)
        self.change_capture.note_many(table, changes, has_images=self._many_images >= 0)
        self.sealer.captured.capture_many(table, encoded, first, last, ordered=bool(ordered))

    def write_through(self) -> None:
        """Send large values to the log as they are written, instead of at COMMIT, for which others may wait."""
        if not self._has_small_cache:
            self._has_small_cache = True
            self.handle.set_cache(_LARGE_CACHE_KIB)

    def _remember_overrun(self, sql: str) -> None:
        """Keep a statement off the event loop from now on: it ran long there, and stopping it would have lost its transaction."""
        self.handle.guard.overran = False
        if len(self._overran) >= _OVERRAN_MAX:
            self._overran.clear()
        self._overran.add(sql)

    def savepoint(self, name: str) -> int:
        """Set a savepoint and return the mark for `rollback_to`."""
        self._run(f"SAVEPOINT {name}")
        if self.sealer is not None:
            self.sealer.captured.savepoint(name)
        return len(self.change_capture.changes)

    def rollback_to(self, name: str, mark: int) -> None:
        self._run(f"ROLLBACK TO {name}")
        del self.change_capture.changes[mark:]
        if self.sealer is not None:
            self.sealer.captured.rollback_to(name)

    def release(self, name: str) -> None:
        self._run(f"RELEASE {name}")

    def _run_prepared(self, sql: str) -> None:
        """Run one of a few fixed statements, which stay prepared."""
        if self._rows is None:
            self._run(sql)
            return
        self.handle.guard.start(None, inline=False)
        try:
            done: bool = self._rows.run(sql, ())
        except apsw.Error as raised:
            raise translate(raised) from None
        if not done:
            self._run(sql)

    def _run(self, sql: str) -> None:
        self.handle.guard.start(None, inline=False)
        try:
            self.handle.execute(sql)
        except apsw.Error as raised:
            raise translate(raised) from None

    # -- conflicting rows

    def conflicting_rows(self, sql: str, params: Params) -> list[tuple[str, int]]:
        """Return the rows whose unique keys an INSERT or UPDATE has violated: those that it would replace."""
        verb, _, rest = sql.partition(" ")
        if verb not in ("INSERT", "UPDATE"):
            return []
        found: list[tuple[str, int]] = []

        def visit(update: apsw.PreUpdate) -> None:
            if update.op == "DELETE":
                found.append((update.table_name, update.rowid))

        self.savepoint(_TRIAL)
        self._connection.preupdate_hook(visit)
        try:
            self.handle.guard.start(None, inline=False)
            self.handle.execute(f"{verb} OR REPLACE {rest}", params).fetchall()
        except apsw.Error, FaunaError:
            pass  # it also fails for another reason, so no conflicting row is known
        finally:
            self._connection.preupdate_hook(self.change_capture.note)
            self.rollback_to(_TRIAL, len(self.change_capture.changes))
            self.release(_TRIAL)
        return found

    def last_rowid(self) -> int:
        """Return the rowid that the last inserted row has now."""
        return self._connection.last_insert_rowid()

    def give_new_rowid(self, table: str, index: int, rowid: int) -> None:
        """Give a new hidden rowid to the row inserted by change number `index`."""
        name, op, old_rowid, _, _, new = self.change_capture.changes[index]
        shape = self.shapes.of(table)
        self.handle.guard.start(None, inline=False)
        self.change_capture.repeating = True
        try:
            self.handle.execute(f'UPDATE "{table}" SET rowid = ? WHERE rowid = ?', (rowid, old_rowid))
        except apsw.Error as raised:
            raise translate(raised) from None
        finally:
            self.change_capture.repeating = False
        if self.last_rowid() == old_rowid:
            self._connection.set_last_insert_rowid(rowid)
        if new is not None:
            new = (*new[: shape.rowid], rowid, *new[shape.rowid + 1 :])
        self.change_capture.changes[index] = (name, op, rowid, rowid, None, new)


def _rows_of(cursor: apsw.Cursor, is_padded: bool) -> list[Any]:
    if not is_padded:
        return cursor.fetchall()
    for _ in cursor:
        pass
    return []


def has_large(params: Params) -> bool:
    for value in params:  # noqa: SIM110 (a generator takes three times as long, and this is asked at every write)
        if isinstance(value, (str, bytes)) and len(value) >= LARGE_BYTES:
            return True
    return False
