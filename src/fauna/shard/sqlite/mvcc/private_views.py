"""Private views: copy-on-write connections that hold a transaction's uncommitted changes while others commit.

A view is only a cache of the latest state plus a transaction's write set. It never commits, and may be dropped between any two
statements. It is used under the write lock, after it has caught up with the commits of others in one of two ways:

    import   the rows that they changed are copied from the writer; row locks keep them apart from the transaction's own
    rebase   the view moves to the latest commit, and the caller replays the write set

A view imports until that has cost as much as a rebase. `native/private_view.c` provides the files.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from typing import Any, Final

import apsw

from fauna import native
from fauna.errors import FaunaError
from fauna.shard.engine_errors import EngineError
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.mvcc.row_copy import replace_rows
from fauna.shard.sqlite.reader_pool import ReaderPool
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.writer import Writer
from fauna.shard.start_gate import StartGate

_LOG: Final = logging.getLogger(__name__)
_FAILURES: Final[tuple[type[Exception], ...]] = (apsw.Error, FaunaError, EngineError)
_IMPORT_COST: Final = 4  # of one row, in replayed changes


class PrivateView:
    """An open view.

    writer    its connection
    pin       an ordinary reader of the state under the view, which keeps checkpoints from overwriting that state
    position  the last commit that it contains
    applied   the number of changes of the write set that it contains
    imported  the number of rows that it has imported since its rebase
    """

    __slots__ = ("applied", "imported", "pin", "position", "schema_version", "uncaptured", "writer")

    def __init__(self, writer: Writer) -> None:
        self.writer = writer
        self.pin: Handle | None = None
        self.position = self.applied = self.imported = self.uncaptured = 0
        self.schema_version = -1


class PrivateViews:
    """The pool of a shard's views. `rebases` and `imports` count how often they have caught up in either way."""

    def __init__(
        self, open_view: Callable[[], Writer], writer: Writer, readers: ReaderPool, starts: StartGate, settings: EngineSettings
    ) -> None:
        self._open_view = open_view
        self._writer = writer
        self._readers = readers
        self._starts = starts
        self._settings = settings
        self._library: Any = native.compiled()
        self._lock = threading.RLock()  # reentrant: the garbage collector may end a transaction while it is held
        self._idle: list[PrivateView] = []
        self._in_use = 0
        self._closed = False
        self._has_warned = False
        self.rebases = self.imports = 0

    def take(self) -> PrivateView | None:
        """Return an empty view of the latest state, or None if none is available. Requires the write lock."""
        with self._lock:
            if self._closed or self._in_use >= self._settings.views_max:
                return None
            self._in_use += 1
            view = self._idle.pop() if self._idle else None
        self._starts.snapshot_opened()
        pin: Handle | None = None
        try:
            pin = self._readers.take()
            pin.guard.start(None, inline=False)
            pin.execute("BEGIN")
            schema_version = _schema_version(pin)
            view = view or PrivateView(self._open_view())
            self._rebase(view, schema_version)
        except BaseException as failed:
            self._release(view, pin, keep=False)
            if not isinstance(failed, _FAILURES):
                raise
            if not self._has_warned:
                self._has_warned = True
                _LOG.warning("cannot open a private view, so the transaction replays its changes instead: %s", failed)
            return None
        view.pin = pin
        return view

    def _rebase(self, view: PrivateView, schema_version: int) -> None:
        if not self._library.rebase_view(view.writer.handle.connection):
            raise apsw.ProtocolError("the WAL index cannot be copied")
        if view.schema_version != schema_version:
            view.schema_version = schema_version
            view.writer.shapes.forget()
            view.writer.run_own("SELECT 1 FROM sqlite_schema LIMIT 0", ())  # reloads the schema, which a PRAGMA might not
        view.position, view.uncaptured = self._writer.recent_commits.position, self._writer.uncaptured
        view.applied = view.imported = 0
        self.rebases += 1

    def give(self, view: PrivateView) -> None:
        """Discard the view's changes and put it back. Any thread may do this, without the write lock."""
        writer, is_clean = view.writer, False
        try:
            writer.rollback()
            writer.change_capture.begin(images=False, every_row=False)
            is_clean = not writer.handle.connection.txn_state("main")  # an unfinished statement would keep the old state
        except _FAILURES:
            pass  # closing the connection discards the changes too
        finally:
            pin, view.pin = view.pin, None
            self._release(view, pin, keep=is_clean)

    def _release(self, view: PrivateView | None, pin: Handle | None, *, keep: bool) -> None:
        with self._lock:
            self._in_use -= 1
            keep = keep and not self._closed
            if view is not None and keep:
                self._idle.append(view)
        try:
            if view is not None and not keep:
                view.writer.close()
            if pin is not None:
                if pin.connection.in_transaction:
                    pin.execute("COMMIT")
                self._readers.give(pin)
        finally:
            self._starts.snapshot_closed()

    def catch_up(self, view: PrivateView) -> bool:
        """Import the commits that the view lacks, under the write lock. After False, the caller must `give` the view back."""
        writer = self._writer
        if view.position == writer.recent_commits.position:
            return True
        commits = writer.recent_commits.since(view.position) if view.applied >= self._settings.import_rows_min else None
        if commits is None or view.uncaptured != writer.uncaptured:
            return False
        changed: dict[str, set[int] | None] = {}
        view.imported += sum([len(commit.changes) for commit in commits])
        if view.imported * _IMPORT_COST > view.applied:
            return False
        for commit in commits:
            commit.add_to(changed)
        try:
            if _schema_version(writer.handle) != view.schema_version:
                return False
            for table, rowids in changed.items():
                if rowids is None or not _import_rows(writer.handle, view.writer, table, rowids):
                    return False
        except _FAILURES:
            return False
        view.position = writer.recent_commits.position
        self.imports += 1
        return True

    def close(self) -> None:
        """Close the idle views; the others are closed when they are returned."""
        with self._lock:
            self._closed = True
            idle, self._idle = self._idle, []
        for view in idle:
            view.writer.close()


def _schema_version(handle: Handle) -> int:
    handle.guard.start(None, inline=False)
    return int(handle.execute("PRAGMA schema_version").fetchall()[0][0])  # type: ignore[arg-type]


def _import_rows(source: Handle, target: Writer, table: str, rowids: set[int]) -> bool:
    """Replace these rows of a view by their committed versions. Return False for a table whose rows cannot simply be copied."""
    shape, guard = target.shapes.of(table), target.handle.guard
    if shape.computed or shape.rowid < 0:
        return False
    source.guard.start(None, inline=True)  # a large value fails the import
    source.guard.checks_left = 0
    guard.start(None, inline=False)
    target.change_capture.suspended = guard.replaying = True
    try:
        replace_rows(source, target, table, rowids, rowids)
    finally:
        target.change_capture.suspended = guard.replaying = False
        source.guard.start(None, inline=False)
    return True
