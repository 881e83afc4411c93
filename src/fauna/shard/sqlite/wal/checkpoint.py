"""WAL checkpoints: a background thread copies the write-ahead log into the database file.

Passive checkpoints neither wait nor block. Under constant commits they never copy the whole log, so it would keep growing.
The thread therefore sometimes takes the write lock, gives readers a moment to leave the log, and restarts it; later readers
read the file. If transactions hold snapshots, new ones first wait at the `StartGate` until those end. A reader that stays in
the log does not cause a second stall.

SQLite syncs the file only when a checkpoint has copied the whole log. That would happen under the write lock, and takes 50 ms
for thousands of pages, so the file is synced beforehand. Without the native module, writers wait for the sync.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable
from contextlib import nullcontext
from typing import Final

import apsw

from fauna import native
from fauna.errors import SqlError
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.read_transactions import ReadTransactions
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.wal.group_commit import GroupCommit
from fauna.shard.sqlite.wal.preallocate import WalPreallocator
from fauna.shard.start_gate import StartGate
from fauna.shard.write_lock import LockTicket, WriteQueue

_LOG: Final = logging.getLogger(__name__)
# How long readers are waited for, with the write lock held, when the log has grown large.
_READERS_LEAVE_MS: Final = 100
# How long new transactions wait for open ones to end: initially, and at most after failed attempts.
_SNAPSHOTS_END_S: Final = 0.1
_SNAPSHOTS_END_MAX_S: Final = 1.0
_LOCK_WAIT_S: Final = 60.0
# How often the file is synced before the log restarts. Each sync leaves less to do under the write lock.
_SYNCS_AHEAD: Final = 3
# A commit of this many pages does not preallocate, because others are already waiting for it.
_PAGES_MANY: Final = 64


class WalCheckpointer:
    def __init__(
        self, handle: Handle, queue: WriteQueue, group: GroupCommit, room: WalPreallocator, settings: EngineSettings, *,
        starts: StartGate, threads: bool = True,
    ) -> None:  # fmt: skip
        """Create the checkpointer. With `threads` False, only explicit calls of `checkpoint` copy pages."""
        self._connection = handle.connection
        self._file = self._connection.filename
        self._queue = queue
        self._group = group
        self._room = room
        self._settings = settings
        self._starts = starts
        self._wanted = threading.Event()
        self._stopping = False
        # Makes the writing connection leave the log; called with the write lock held.
        self.rest: Callable[[], None] = lambda: None
        self.reads: ReadTransactions | None = None
        self._ticket: LockTicket | None = None
        self._pages = 0
        self._done_pages = 0
        self._moved_pages = 0  # log pages copied by the last checkpoint
        self._left_pages = 0
        self.pages_flushed = 0  # total pages copied into the file
        self._start_over_at = min(settings.restart_pages, settings.truncate_pages)
        self._patience_s = _SNAPSHOTS_END_S
        # The latest failure, for status reports. A full disk is transient, and the log keeps everything meanwhile.
        self.failed: str = ""
        self._connection.set_busy_timeout(0)
        self._runner: threading.Thread | None = None
        if threads:
            self._runner = threading.Thread(target=self._run, name="fauna-checkpointer", daemon=True)
            self._runner.start()

    def log_has(self, pages: int) -> None:
        """Record that the log has `pages` pages after a commit."""
        if pages < self._pages:  # the log has restarted
            self._done_pages = self._moved_pages = 0
            self._patience_s = _SNAPSHOTS_END_S
            self._start_over_at = min(self._settings.restart_pages, self._settings.truncate_pages)
        few = pages - self._pages < _PAGES_MANY
        self._pages = pages
        if few and pages >= self._room.pages:
            self._room.extend(pages)
        if pages - self._done_pages >= self._settings.checkpoint_pages:
            self._done_pages = pages
            self._wanted.set()

    @property
    def pages_dirty(self) -> int:
        """Return the number of pages that are only in the log."""
        return max(self._pages - self._moved_pages, 0)

    def stop(self) -> None:
        """Stop automatic checkpoints, so that the connections whose reads they end can be closed."""
        self._stopping = True
        self._wanted.set()
        if self._ticket is not None:
            self._ticket.interrupt()
        if self._runner is not None:
            self._runner.join()

    def close(self, *, last: bool) -> None:
        """Stop and close. With `last`, when all other connections are closed, also empty the log."""
        self.stop()
        if last:
            self._checkpoint(apsw.SQLITE_CHECKPOINT_TRUNCATE)
        self._connection.close(True)
        self._room.close()

    def _run(self) -> None:
        while True:
            self._wanted.wait()
            self._wanted.clear()
            if self._stopping:
                return
            try:
                self._move()
            except Exception:  # noqa: BLE001 (logged: without this thread the log would fill the disk)
                _LOG.exception("cannot checkpoint the write-ahead log into the database file")

    def _move(self) -> None:
        moved_before = self._moved_pages
        self.checkpoint()
        reader_stays = self._left_pages and self._moved_pages == moved_before
        if self._pages >= self._start_over_at and not reader_stays:
            self._sync_ahead()
            self._start_over()

    def _sync_ahead(self) -> None:
        library = native.library(self._connection)
        if library is None:
            return
        for _ in range(_SYNCS_AHEAD):
            failed = library.sync_database(self._connection)
            if failed:
                self.failed = f"the file could not be synced: SQLite error {failed}"
                self._group.fail(self.failed)
                return
            self.checkpoint()

    def _start_over(self) -> None:
        # Long readers must not stall all clients repeatedly, so each attempt comes later and waits longer.
        self._start_over_at = self._done_pages + min(self._done_pages, self._settings.truncate_pages)
        patience_s, starts = self._patience_s, self._starts
        self._patience_s = min(2 * patience_s, _SNAPSHOTS_END_MAX_S)
        if not starts.snapshots and self._restart(_LOCK_WAIT_S):
            return
        until_s = time.monotonic() + patience_s
        with starts.closed():
            while True:  # a transaction that has just passed the gate opens its snapshot later
                starts.wait_for_snapshots(until_s - time.monotonic())
                if self._restart(patience_s) or time.monotonic() >= until_s:
                    return

    def _restart(self, lock_wait_s: float) -> bool:
        """Restart the log. Return False if snapshots prevent it; they are not awaited, as their owners may need the write
        lock.
        """
        self._ticket = self._queue.enqueue(lock_wait_s)
        if self._stopping:
            self._ticket.interrupt()
        try:
            self._ticket.wait()
        except SqlError:
            return True
        try:
            self.rest()
            self._connection.set_busy_timeout(0 if self._starts.snapshots else _READERS_LEAVE_MS)
            with self.reads.none() if self.reads is not None else nullcontext():
                return self._checkpoint(apsw.SQLITE_CHECKPOINT_RESTART) or not self._starts.snapshots
        finally:
            self._connection.set_busy_timeout(0)
            self._queue.release()

    def checkpoint(self) -> None:
        """Copy the log pages that no reader still needs."""
        self._checkpoint(apsw.SQLITE_CHECKPOINT_PASSIVE)

    def _checkpoint(self, mode: int) -> bool:
        """Run a checkpoint. Return False if readers are still in the old part of the log."""
        if self._group.failed:
            return True  # what is in the log may not be what was committed
        try:
            if self.reads is not None:
                self.reads.end()
            pages, moved = self._connection.wal_checkpoint(mode=mode)
            self.pages_flushed += max(moved - self._moved_pages, 0)
            self._moved_pages, self._left_pages = moved, pages - moved
            if self.reads is not None:
                self.reads.end()  # new reads use the file, so the log can restart
            self.failed = ""
        except apsw.BusyError:
            return False
        except apsw.Error as raised:
            if self.failed != str(raised):
                _LOG.error("cannot copy the write-ahead log into '%s', so the log grows: %s", self._file, raised)
            self.failed = str(raised)
            if getattr(raised, "extendedresult", 0) == apsw.SQLITE_IOERR_FSYNC:
                self._group.fail(self.failed)
        return True
