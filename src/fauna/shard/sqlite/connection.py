"""Connections to a shard's file, and cancellation of the statements that run on them."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from enum import IntEnum
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna import native
from fauna.catalog.sqlite.row_versions import SCHEMA
from fauna.errors import error
from fauna.metrics.engine_counters import StatementStats
from fauna.native.library import private_view_vfs
from fauna.operating_system import SQLITE_FULL_SYNC
from fauna.shard.interrupt import Watch
from fauna.shard.sqlite.fastpath_reader import PacketReader
from fauna.shard.sqlite.page_caches import PageCache
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.skip_locked import register_free_rows
from fauna.shard.sqlite.statement_stats import report_all_stats
from fauna.shard.sqlite_files import connect, connect_to_view, spill_to_files
from fauna.shard.work_meter import WorkMeter, work_meter_of
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.native.library import ReadTransaction

Configure = Callable[[apsw.Connection], None]
Declare = Callable[["Handle", str], bool]

NOWHERE: Final = -1

LARGE_BYTES: Final = 1024 * 1024
"""The parameter size above which a statement is not cached, because it would keep its values until it runs again."""

# The largest value for a statement on the event loop: some functions take a second for 30 MB and cannot be stopped.
_INLINE_VALUE_BYTES: Final = 1024 * 1024
_LENGTH_LIMIT: Final = apsw.SQLITE_LIMIT_LENGTH
# A writer meets a lock only while a checkpoint resets the log, for a moment.
_BUSY_TIMEOUT_MS: Final = 10_000
# Progress checks that an inline statement survives. Two, because SQLite's step count carries over between runs of a cached
# statement, so the first check may come after a single step.
_INLINE_CHECKS: Final = 2
# The same for the timed checks, which come every 20 ms regardless of steps: the first may come at once.
_INLINE_TIMED_CHECKS: Final = 4
# CPU time in which a LATER_WRITE may still end by itself.  A write of one row has no journal, so it cannot be undone alone.
_WRITE_GRACE_S: Final = 0.05


class Mode(IntEnum):
    """The cost of stopping a statement. SQLite rolls back the whole transaction when it interrupts a write."""

    READ = 0  # nothing
    FIRST_WRITE = 1  # nothing: there is nothing else in the transaction
    LATER_WRITE = 2  # the transaction


class Guard:
    """The cancellation guard of one connection, for the inline budget, KILL QUERY and max_statement_time.

    An inline statement must also move when it meets a large value: SQLite fails with `TooBigError` when one is read, bound or
    made, which undoes only that statement. A DELETE reads no values, so it calls `fauna_long()`.

    A FIRST_WRITE is stopped by SQLite's interrupt. That would abort the transaction of a LATER_WRITE, so the progress handler
    in C fails it with SQLITE_NOMEM instead, and a statement that calls `fauna_tick()` is stopped there by an ordinary error.

    held_stats   collects the statistics of an attempt that may not count. The watch cannot undo them: other shards add to it
    interrupted  the progress handler has raised
    stop         the reason for stopping the LATER_WRITE
    """

    __slots__ = (
        "held_stats", "indexing", "_was_called",
        "_limit", "_pending", "_stop_at_s", "_ticked", "_timed_checks", "_value_bytes", "inline", "interrupted",
        "checks_left", "mode", "pace", "replaying", "stop", "timed", "watch",
    )  # fmt: skip

    def __init__(self, connection: apsw.Connection | None = None) -> None:
        """Create the guard. `connection` is None if nothing runs on the event loop."""
        self._limit = connection.limit if connection is not None else None
        self._value_bytes = connection.limit(apsw.SQLITE_LIMIT_LENGTH) if connection is not None else 0
        self.pace = work_meter_of(connection) if connection is not None else WorkMeter()
        self.inline = False
        self.watch: Watch | None = None
        self.held_stats: list[StatementStats] | None = None
        self.checks_left = 0
        self.mode = Mode.READ
        self.timed = False  # timed checks count; they also fire in the engine's own short statements
        self.replaying = False  # earlier changes are being replayed
        self.indexing = False  # see sorted_index.py
        self._was_called = self._ticked = False
        self._timed_checks = 0
        self._pending: Exception | None = None
        self.interrupted = False
        self.stop: Exception | None = None
        self._stop_at_s = 0.0

    def start(self, watch: Watch | None, *, inline: bool, mode: Mode = Mode.READ) -> None:
        self.watch = self.pace.watch = watch
        self.pace.spent = 0
        self.timed = watch is not None
        self.checks_left = _INLINE_CHECKS if inline else 0
        if inline is not self.inline:
            self.inline = self.pace.inline = inline
            if self._limit is not None:
                self._limit(_LENGTH_LIMIT, _INLINE_VALUE_BYTES if inline else self._value_bytes)
        self.mode = mode
        if self._was_called:
            self._was_called = self._ticked = self.interrupted = False
            self._timed_checks = 0
            self._pending = self.stop = None

    def save(self) -> tuple[Any, ...]:
        """Return the state of the running statement, for `restore` after others have run in the middle of it."""
        return self.watch, self.inline, self.mode, self.checks_left, self.timed, self._ticked, self._pending, self.replaying

    def restore(self, saved: tuple[Any, ...]) -> None:
        self.start(saved[0], inline=saved[1], mode=saved[2])
        self.checks_left, self.timed, self._ticked, self._pending, self.replaying = saved[3:]
        self._was_called = True

    @contextmanager
    def suspended(self) -> Iterator[None]:
        """Run the block's statements without limits, in the middle of another or between two of its rows."""
        saved = self.save()
        self.start(None, inline=False)
        try:
            yield
        finally:
            self.restore(saved)

    def install(self, connection: apsw.Connection, steps: int) -> None:
        """Become the connection's progress handler, which the native module also calls on a timer."""
        on_progress = self.on_progress
        connection.set_progress_handler(on_progress, steps)
        native.library(connection).watch_progress(connection, on_progress, steps)

    def on_progress(self, by_clock: bool = False) -> bool:
        """Check the statement, as SQLite's progress handler: raising interrupts it, and True fails a write."""
        watch, self._was_called = self.watch, True
        reason: Exception | None = watch.stop_reason() if watch is not None else None
        if by_clock and not self.timed:
            return False
        if reason is None and self.checks_left and self._uses_up_budget(by_clock):
            reason = MustMove()
        if reason is None:
            return False
        if self._ticked and self.mode is not Mode.READ:
            self._pending = reason
            return False
        if self.mode is Mode.LATER_WRITE:
            if self.stop is None:
                self.stop, self._stop_at_s = reason, time.thread_time() + _WRITE_GRACE_S
            return time.thread_time() >= self._stop_at_s
        self.interrupted = True
        raise reason

    def _uses_up_budget(self, by_clock: bool) -> bool:
        if by_clock:
            self._timed_checks += 1
            if self._timed_checks >= _INLINE_TIMED_CHECKS:
                self.checks_left = 0
        else:
            self.checks_left -= 1
        return not self.checks_left

    def worked(self, stats: StatementStats) -> None:
        if self.held_stats is not None:
            self.held_stats.append(stats)
        elif self.watch is not None:
            self.watch.add_stats(stats)

    def forget_stats(self) -> None:
        """Discard the statistics of a statement that will be rerun on another path."""
        if self.watch is not None:
            self.watch.stats = None

    def tick(self, *arguments: object) -> int:
        """Implement fauna_tick(): return 1, or raise the error that stops the statement."""
        self._was_called = self._ticked = True
        if self._pending is not None:
            reason, self._pending = self._pending, None
            raise reason
        return 1

    def meet_long_row(self, *arguments: object) -> int:
        """Implement fauna_long(): raise MustMove on the event loop, otherwise return 1."""
        if self.inline:
            raise MustMove
        return 1


class Handle:
    """A connection with its guard and a reusable cursor.

    in_c              the `PacketReader`, unless it is the connection that commits
    read_transaction  used by `read_transactions.py`, which also explains `reads_at`
    """

    __slots__ = ("_declare", "cache", "connection", "cursor", "execute", "guard", "in_c", "read_transaction", "reads_at")

    def __init__(self, connection: apsw.Connection, guard: Guard, declare: Declare | None = None, cache_kib: int = 0) -> None:
        """Wrap a connection. `declare` creates a table of row versions on it, and returns whether there is one of that name."""
        self.connection = connection
        self.guard = guard
        self.cache = PageCache(connection, cache_kib)
        self.in_c: Any = None
        self.read_transaction: ReadTransaction | None = None
        self.reads_at = NOWHERE
        self._declare = declare
        self.cursor = connection.cursor()
        self.execute = self.cursor.execute

    def declare_versions(self, failed: apsw.Error) -> bool:
        """Create the table of row versions whose absence caused this error. Return whether the statement should be retried."""
        _, is_missing, name = str(failed).partition(f"no such table: {SCHEMA}.")
        return bool(is_missing) and self._declare is not None and self._declare(self, name)

    def end_reading(self) -> None:
        """End the transaction that `ReadTransactions` has left open."""
        if self.reads_at != NOWHERE and self.read_transaction is not None and self.read_transaction.end():
            self.reads_at = NOWHERE

    def drop_snapshot(self) -> None:
        """End whatever holds a snapshot, going by SQLite's state instead of `reads_at`.  Not thread-safe."""
        self.reads_at = NOWHERE
        if self.connection.txn_state():  # a statement that failed between rows is still open
            self.renew_cursor().close(True)
        until_s = time.monotonic() + _BUSY_TIMEOUT_MS / 1000
        while self.connection.in_transaction and self.read_transaction is not None and not self.read_transaction.end():
            if time.monotonic() > until_s:
                raise error("UNKNOWN_ERROR", "a read connection cannot end its transaction")
            time.sleep(0)  # the checkpointer is ending it

    def set_cache(self, kib: int) -> None:
        """Set the size of the page cache."""
        self.guard.start(None, inline=False)
        self.execute(f"PRAGMA cache_size = -{kib}").fetchall()
        self.cache.kib = kib

    def pages(self) -> int:
        """Return the file's page count, as the open transaction sees it."""
        self.guard.start(None, inline=False)
        return int(self.execute("PRAGMA page_count").fetchall()[0][0])  # type: ignore[arg-type]

    def renew_cursor(self) -> apsw.Cursor:
        """Replace the cursor, and hand the old one to the caller."""
        cursor = self.cursor
        self.cursor = self.connection.cursor()
        self.execute = self.cursor.execute
        return cursor

    def close(self) -> None:
        self.cache.close()
        if self.in_c is not None:
            self.in_c.close()
        if self.read_transaction is not None:
            self.read_transaction.close()
        self.connection.close(True)


def open_connection(
    path: Path, configure: Configure, settings: EngineSettings, *, writer: bool, busy: bool = False,
    declare: Declare | None = None, is_view: bool = False,
) -> Handle:  # fmt: skip
    """Open a connection with the standard settings: WAL, no sync at commit, no automatic checkpoint.

    A `busy` connection serves many sessions, so it caches more statements and pages. For `declare`, see Handle. A `writer`
    that `is_view` is a private view.
    """
    flags = apsw.SQLITE_OPEN_READWRITE | (apsw.SQLITE_OPEN_CREATE if writer else 0)
    kept_max = settings.statement_cache if busy else settings.reader_statement_cache
    if is_view:
        connection = connect_to_view(path, str(private_view_vfs()), statements=kept_max)
        connection.set_commit_hook(lambda: True)  # refuses: a commit there would be lost
    else:
        connection = connect(path, flags=flags, statements=kept_max)
    try:
        connection.set_busy_timeout(_BUSY_TIMEOUT_MS)
        cache_kib = settings.reader_cache_kib
        if busy:
            cache_kib = settings.writer_cache_kib if writer else settings.inline_cache_kib
        _set_pragmas(connection, settings, cache_kib, writer=writer and not is_view)
        guard = Guard(connection)
        connection.create_scalar_function("fauna_tick", guard.tick, 0)
        connection.create_scalar_function("fauna_long", guard.meet_long_row, 0)
        # Only the current image locks rows, and it replaces these functions.
        connection.create_scalar_function("fauna_hold", lambda *row: 1, 2)
        connection.create_scalar_function("fauna_leave", lambda *row: 0, 2)
        register_free_rows(connection)
        configure(connection)
        if writer:
            connection.create_scalar_function("fauna_replaying", partial(getattr, guard, "replaying"), 0)
            connection.create_scalar_function("fauna_indexing", lambda *_: guard.indexing, 0, deterministic=True)
        guard.install(connection, settings.inline_steps)
        if not writer:
            connection.execute("PRAGMA query_only = ON")
        report_all_stats(connection, guard.worked)
        handle = Handle(connection, guard, declare, cache_kib)
        library = native.library(connection)
        if writer:
            connection.execute("PRAGMA schema_version").fetchall()  # it opens the log
        else:
            handle.read_transaction = library.ReadTransaction(connection)
        if writer and not is_view:
            library.gather_log_writes(connection)
        else:
            handle.in_c = PacketReader(connection, guard, kept_max=kept_max, rows_max=settings.inline_rows)
        return handle
    except BaseException:
        connection.close(True)
        raise


def open_for_thread(path: Path, collate: Configure, settings: EngineSettings) -> apsw.Connection:
    """Open a read connection for a worker thread in C. It has the collations, but only SQLite's built-in functions."""
    connection = connect(path, flags=apsw.SQLITE_OPEN_READWRITE, statements=0)
    try:
        _set_pragmas(connection, settings, settings.inline_cache_kib, writer=False)
        connection.execute("PRAGMA query_only = ON")
        connection.limit(apsw.SQLITE_LIMIT_LENGTH, _INLINE_VALUE_BYTES)
        collate(connection)
        return connection
    except BaseException:
        connection.close(True)
        raise


def _set_pragmas(connection: apsw.Connection, settings: EngineSettings, cache_kib: int, *, writer: bool) -> None:
    if writer:
        connection.execute(f"PRAGMA page_size = {settings.page_size}")
        if not connection.execute("PRAGMA page_count").get:  # only a new file can take it; see shrinking.py
            connection.execute("PRAGMA auto_vacuum = INCREMENTAL")
        connection.execute("PRAGMA journal_mode = WAL")
    connection.execute("PRAGMA synchronous = NORMAL")
    connection.execute(SQLITE_FULL_SYNC)
    connection.execute(f"PRAGMA secure_delete = {'FAST' if writer else 'OFF'}")  # compaction removes the free pages
    connection.execute("PRAGMA foreign_keys = OFF")
    connection.execute("PRAGMA recursive_triggers = ON")
    connection.execute("PRAGMA cell_size_check = ON")
    # What a long statement would undo, and sorts, spill to files: memory stays bounded.
    spill_to_files(connection)
    connection.execute(f"PRAGMA mmap_size = {settings.mmap_bytes}")
    connection.execute(f"PRAGMA cache_size = -{cache_kib}")
    connection.execute(f"PRAGMA journal_size_limit = {settings.truncate_pages * settings.page_size}")
    connection.wal_autocheckpoint(0)
    connection.config(apsw.SQLITE_DBCONFIG_DQS_DML, 0)
    connection.config(apsw.SQLITE_DBCONFIG_DQS_DDL, 0)
    connection.config(apsw.SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1)
    connection.config(apsw.SQLITE_DBCONFIG_LEGACY_ALTER_TABLE, 0)
