"""Private views: connections that write on top of a shard's file and change none of it (`native/private_view.c`).

The current image is one. A query gets another if it must see an older state than the file's, or its transaction's changes. Such
a view is a cache, and is taken away from an idle transaction when the file's log must restart.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

import apsw

from fauna.errors import FaunaError
from fauna.native.library import rebase_view
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.full_text import silence_triggers
from fauna.shard.sqlite.row_writer import RowWriter
from fauna.shard.sqlite.transactions.locks import Table

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts

_IDLE_MAX: Final = 8


class View:
    """A private view.

    base       the position of the last commit that the file had when the view was opened
    tables     the tables that are ready for queries, each with the number of its transaction's changes that it has
    undos      that transaction's count of rollbacks when they were applied
    users      the number of running queries
    is_pinned  the file has since changed in a way that cannot be undone, so no other view could take its place
    """

    __slots__ = ("_pin", "_schema", "_shard", "base", "file_commits", "handle", "is_pinned", "rows", "tables", "undos", "users")

    def __init__(self, shard: ShardParts, handle: Handle) -> None:
        self._shard = shard
        self.handle = handle
        self.rows = RowWriter(handle)
        self._pin: Handle | None = None  # an ordinary reader of the same state, which keeps checkpoints from overwriting it
        self._schema: object = None
        self.tables: dict[Table, int] = {}
        self.base = self.file_commits = self.undos = self.users = 0
        self.is_pinned = False

    def open(self) -> bool:
        """Begin at the file's latest commit, and return whether the schema is new. Requires the file's lock."""
        shard, connection = self._shard, self.handle.connection
        pin = self._pin = shard.pool.take()
        try:
            pin.guard.start(None, inline=False)
            schema = pin.execute("BEGIN; PRAGMA schema_version").fetchall()
            if not rebase_view(connection):
                raise apsw.ProtocolError("the WAL index cannot be copied")
            self.handle.guard.start(None, inline=False)
            connection.execute("BEGIN IMMEDIATE")
            is_new, self._schema = schema != self._schema, schema
            if is_new:
                self.rows.forget()
                connection.execute("PRAGMA writable_schema = RESET; SELECT 1 FROM sqlite_schema LIMIT 0")  # reads it again
        except BaseException as failed:
            self.end()
            if isinstance(failed, apsw.Error):
                raise translate(failed) from None
            raise
        self.base, self.file_commits, self.tables, self.is_pinned = shard.file.applied, shard.file.commits, {}, False
        return is_new

    def start_over(self) -> None:
        """Discard all changes, and stay at the same state of the file."""
        self.handle.guard.start(None, inline=False)
        if self.handle.connection.in_transaction:
            self.handle.connection.execute("ROLLBACK")
        self.handle.connection.execute("BEGIN IMMEDIATE")
        self.tables = {}

    def end(self) -> None:
        """Discard all changes, and let go of the file's state."""
        handle, pin, self._pin = self.handle, self._pin, None
        try:
            handle.guard.start(None, inline=False)
            if handle.connection.in_transaction:
                handle.connection.execute("ROLLBACK")
            if handle.connection.txn_state():  # a statement that failed between rows is still open
                handle.renew_cursor().close(True)
        finally:
            if pin is not None:
                self._shard.end_reading(pin)

    def close(self) -> None:
        self.rows.forget()
        self.handle.close()


class Views:
    """The views of a shard's queries, by their holders, which are snapshots and transactions. Thread-safe."""

    def __init__(self, shard: ShardParts, connect: Callable[[], Handle]) -> None:
        self._shard = shard
        self._connect = connect
        self._lock = threading.RLock()  # reentrant: the garbage collector may end a transaction while it is held
        self._held: dict[object, View] = {}
        self._idle: list[View] | None = []  # None once the shard is closed
        self.opened = 0

    def use(self, holder: object) -> View | None:
        """Return the holder's view, if it has one. The caller must `release` it."""
        with self._lock:
            view = self._held.get(holder)
            if view is not None:
                view.users += 1
            return view

    def open(self, holder: object) -> View:
        """Give the holder a new view, which the caller must `release`. Requires the file's lock."""
        self.take_from(holder)
        with self._lock:
            view = self._idle.pop() if self._idle else None
        if view is None:
            view = View(self._shard, self._connect())
            view.handle.connection.execute("PRAGMA ignore_check_constraints = ON")
        try:
            if view.open():
                silence_triggers(view.handle.connection)
        except BaseException:
            view.close()
            raise
        view.users = 2  # the holder and the caller
        with self._lock:
            self._held[holder] = view
            self.opened += 1
        return view

    def release(self, view: View) -> None:
        with self._lock:
            view.users -= 1
            if view.users:
                return
        try:
            view.end()
        except apsw.Error, FaunaError:
            view.close()  # that discards its changes too
            return
        with self._lock:
            if self._idle is not None and len(self._idle) < _IDLE_MAX:
                self._idle.append(view)
                return
        view.close()

    def take_from(self, holder: object) -> None:
        """Take the holder's view away. Queries that are running on it go on."""
        view = self._held.pop(holder, None)
        if view is not None:
            self.release(view)

    def pinned(self, holder: object) -> View | None:
        view = self._held.get(holder)
        return view if view is not None and view.is_pinned else None

    def take_all(self) -> None:
        """Take away the views that can be opened again. Requires the file's lock."""
        for holder, view in list(self._held.items()):
            if not view.is_pinned:
                self.take_from(holder)

    def close(self) -> None:
        with self._lock:
            idle, self._idle = self._idle or [], None
        for holder in list(self._held):
            self.take_from(holder)
        for view in idle:
            view.close()
