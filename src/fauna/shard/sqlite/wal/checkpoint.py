"""Moving the write-ahead log into the file, in a thread of its own.

Passive checkpoints wait for nobody and nobody waits for them.  While there are always further commits they never copy all of
the log, and it would grow: so the write lock is taken from time to time, readers get a little while to leave the log, and it is
started over; those that come then read the file.  Where transactions have snapshots, new ones first wait at the `StartGate` until
those have ended.  For a reader that stays in the log nobody is stopped twice.
SQLite puts the file on disk only when a checkpoint has copied all of the log, which would be with the write lock held, and takes
50 ms for thousands of pages.  So that is done before; without the compiled module writers wait for it.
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
# How long new transactions wait for open ones to end: the first time, and at the most when that has not been enough.
_SNAPSHOTS_END_S: Final = 0.1
_SNAPSHOTS_END_MAX_S: Final = 1.0
_LOCK_WAIT_S: Final = 60.0
# How often the file is put on disk before the log is started over: each time there is less left for when the lock is held.
_SYNCS_AHEAD: Final = 3
# In one commit: it makes no room for others, who wait for it as it is.
_PAGES_MANY: Final = 64


class WalCheckpointer:
    def __init__(
        self, handle: Handle, queue: WriteQueue, group: GroupCommit, room: WalPreallocator, settings: EngineSettings, *,
        starts: StartGate, threads: bool = True,
    ) -> None:  # fmt: skip
        """threads: False: only `checkpoint` moves anything."""
        self._connection = handle.connection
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
        self._moved_pages = 0  # of the log, by the last checkpoint
        self._left_pages = 0
        self.pages_flushed = 0  # into the file, ever
        self._start_over_at = min(settings.restart_pages, settings.truncate_pages)
        self._patience_s = _SNAPSHOTS_END_S
        # What went wrong last, for whoever asks; a full disk passes, and the log holds everything meanwhile.
        self.failed: str = ""
        self._connection.set_busy_timeout(0)
        self._runner: threading.Thread | None = None
        if threads:
            self._runner = threading.Thread(target=self._run, name="fauna-checkpointer", daemon=True)
            self._runner.start()

    def log_has(self, pages: int) -> None:
        """A commit was made, `pages` are in the log now."""
        if pages < self._pages:  # it has been started over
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
        """In the log alone."""
        return max(self._pages - self._moved_pages, 0)

    def stop(self) -> None:
        """Nothing is moved by itself any more: the connections that it ends reads on may be closed."""
        self._stopping = True
        self._wanted.set()
        if self._ticket is not None:
            self._ticket.interrupt()
        if self._runner is not None:
            self._runner.join()

    def close(self, *, last: bool) -> None:
        """Stop; with `last`, and everybody else gone, empty the log."""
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
                _LOG.exception("the write-ahead log could not be moved into the file")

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
                self.failed = f"the file could not be synced: SQLite's error {failed}"
                self._group.fail(self.failed)
                return
            self.checkpoint()

    def _start_over(self) -> None:
        # Readers that take long must not make everybody stop again and again: each try comes later, and is more patient.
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
        """False: snapshots were in the way.  They are not waited for here, for their transactions may want the write lock."""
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
        """Move what nobody reads in the log any more."""
        self._checkpoint(apsw.SQLITE_CHECKPOINT_PASSIVE)

    def _checkpoint(self, mode: int) -> bool:
        """False: readers are still in the old part of the log."""
        if self._group.failed:
            return True  # what is in the log may not be what was committed
        try:
            if self.reads is not None:
                self.reads.end()
            pages, moved = self._connection.wal_checkpoint(mode=mode)
            self.pages_flushed += max(moved - self._moved_pages, 0)
            self._moved_pages, self._left_pages = moved, pages - moved
            if self.reads is not None:
                self.reads.end()  # those that begin now read the file, and the log can be started over
            self.failed = ""
        except apsw.BusyError:
            return False
        except apsw.Error as raised:
            self.failed = str(raised)
            if getattr(raised, "extendedresult", 0) == apsw.SQLITE_IOERR_FSYNC:
                self._group.fail(self.failed)
        return True
