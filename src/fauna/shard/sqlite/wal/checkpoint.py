"""WAL checkpoints: a background thread copies the write-ahead log into the database file.

A checkpoint cannot pass the state under a private view, so the current image is rebased first. Passive checkpoints neither wait
nor block, but under constant commits they never copy the whole log. The thread therefore also holds the file still, closes the
views, gives readers a moment to leave the log, and restarts it. Commits go on meanwhile, into the commit log.

Long queries that overlap would never leave that moment. If one is in the way, new ones therefore wait for the running ones.
After `_QUERIES_END_S` they go on, and the log may double before they wait again.

SQLite syncs the file only when a checkpoint has copied the whole log. That takes 50 ms for thousands of pages, so the file is
synced beforehand.
"""

from __future__ import annotations

import logging
import os
import threading
import time
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import apsw

from fauna import native
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.wal.preallocate import WalPreallocator

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts

_LOG: Final = logging.getLogger(__name__)
# How long readers are waited for, with the file held still, when the log has grown large.
_READERS_LEAVE_MS: Final = 100
_QUERIES_END_S: Final = 5.0
_POLL_S: Final = 0.05
# How often the file is synced before the log restarts. Each sync leaves less to do while the file is held still.
_SYNCS_AHEAD: Final = 3
# A commit of this many pages does not preallocate, because others are already waiting for it.
_PAGES_MANY: Final = 64


class WalCheckpointer:
    def __init__(self, handle: Handle, shard: ShardParts, room: WalPreallocator) -> None:
        """Create the checkpointer. If the engine has no threads, only explicit calls of `checkpoint` copy pages."""
        self._shard = shard
        settings = shard.settings
        self._connection = handle.connection
        self._file = self._connection.filename
        self._group = shard.engine.group
        self.room = room
        self._settings = settings
        self._wanted = threading.Event()
        self._stopping = False
        self._moving = threading.Lock()
        self.draining = threading.Lock()  # held while new long queries must wait
        self._drained_from = 0  # the size of the log from which they do
        self._pages = 0
        self._done_pages = 0
        self._moved_pages = 0  # log pages copied by the last checkpoint
        self.pages_flushed = 0  # total pages copied into the file
        # The latest failure, for status reports. A full disk is transient, and the log keeps everything meanwhile.
        self.failed: str = ""
        self._connection.set_busy_timeout(0)
        self._runner: threading.Thread | None = None
        if shard.engine.threads:
            self._runner = threading.Thread(target=self._run, name="fauna-checkpointer", daemon=True)
            self._runner.start()

    def log_has(self, pages: int) -> None:
        """Record that the log has `pages` pages after a commit."""
        if pages < self._pages:  # the log has restarted
            self._done_pages = self._moved_pages = 0
            self._drained_from = 0
        few = pages - self._pages < _PAGES_MANY
        self._pages = pages
        if few and pages >= self.room.pages:
            self.room.extend(pages)
        self.room.log_has(pages)
        if pages - self._done_pages >= self._due_pages():
            self._done_pages = pages
            self._wanted.set()

    def _due_pages(self) -> int:
        settings, low_bytes = self._settings, self._shard.engine.space.wal_max
        return min(settings.checkpoint_pages, low_bytes // settings.page_size) if low_bytes else settings.checkpoint_pages

    def restart_if_due(self) -> None:
        """Do the thread's work now, for a writer that must not outrun it."""
        with self._moving:
            if self.pages_dirty >= self._due_pages():
                self._move()

    def empty(self) -> None:
        """Copy the whole log and cut its file, unless queries or a large transaction keep using it."""
        with self._moving:
            self._move(apsw.SQLITE_CHECKPOINT_TRUNCATE)

    @property
    def file_bytes(self) -> int:
        with suppress(OSError):  # the directory has been removed
            return os.stat(self._file).st_size
        return 0

    @property
    def pages_dirty(self) -> int:
        """Return the number of pages that are only in the log."""
        return max(self._pages - self._moved_pages, 0)

    def stop(self) -> None:
        """Stop automatic checkpoints, so that the connections whose reads they end can be closed."""
        self._stopping = True
        self._wanted.set()
        if self._runner is not None:
            self._runner.join()

    def close(self, *, last: bool) -> None:
        """Stop and close. With `last`, when all other connections are closed, also empty the log."""
        self.stop()
        if last:
            self._checkpoint(apsw.SQLITE_CHECKPOINT_TRUNCATE)
        self._connection.close(True)
        self.room.close()

    def _run(self) -> None:
        self._wanted.wait()
        while not self._stopping:
            try:
                with self._moving:
                    self._move()
            except Exception:  # noqa: BLE001 (logged: without this thread the log would fill the disk)
                _LOG.exception("cannot checkpoint the write-ahead log into the database file")
            self._done_pages = self._pages  # what has arrived meanwhile needs no round of its own
            self._wanted.clear()
            if not self._stopping:
                self._wanted.wait()

    def _move(self, mode: int = apsw.SQLITE_CHECKPOINT_RESTART) -> None:
        engine = self._shard.engine
        if engine.has_large_changes and self._pages < self._settings.truncate_pages * 3 // 4 and not engine.space.wal_max:
            return  # a rebase would redo them all
        pages = self._pages
        if self._copies_past(pages, _READERS_LEAVE_MS / 1000) or pages < self._drained_from:
            self._restart(mode)
            return
        with self.draining:
            time.sleep(4 * _POLL_S)  # for the queries that have just got past it to begin
            until_s = time.monotonic() + _QUERIES_END_S
            while not (self._copies_past(self._pages, until_s - time.monotonic()) and self._restart(mode)):
                if time.monotonic() > until_s or self._stopping or self._group.failed:
                    self._drained_from = 2 * self._pages
                    return

    def _copies_past(self, pages: int, within_s: float) -> bool:
        """Return whether the queries that began before the log had more than these pages end in time."""
        until_s = time.monotonic() + within_s
        while self._copy() and self._moved_pages <= pages:
            if time.monotonic() > until_s or self._stopping:
                return False
            time.sleep(_POLL_S)
        return True

    def _copy(self) -> bool:
        """Copy the pages that no running query needs, and return whether others are left."""
        with self._shard.without_views():
            pass
        self.checkpoint()
        return self.pages_dirty > 0 and not self.failed

    def _restart(self, mode: int) -> bool:
        """Return whether the next commit will begin the log again."""
        for _ in range(_SYNCS_AHEAD):
            if failed := native.library(self._connection).sync_database(self._connection):
                self.failed = f"the file could not be synced: SQLite error {failed}"
                self._group.fail(self.failed)
                return False
            self.checkpoint()
        with self._shard.without_views() as is_closed, self._shard.lasting_reads.none():
            self._connection.set_busy_timeout(_READERS_LEAVE_MS if is_closed else 0)
            try:
                is_restarted = self._checkpoint(mode)
            finally:
                self._connection.set_busy_timeout(0)
            if is_restarted and mode == apsw.SQLITE_CHECKPOINT_TRUNCATE and not (self.failed or self._group.failed):
                self.room.pages = 0
                self.log_has(0)
                self._shard.file.reserve_again()
            return is_restarted

    def checkpoint(self) -> None:
        """Copy the log pages that no reader still needs."""
        self._checkpoint(apsw.SQLITE_CHECKPOINT_PASSIVE)

    def _checkpoint(self, mode: int) -> bool:
        """Run a checkpoint. Return False if readers are still in the old part of the log."""
        if self._group.failed:
            return True  # what is in the log may not be what was committed
        try:
            self._shard.lasting_reads.end()
            pages, moved = self._connection.wal_checkpoint(mode=mode)
            self.pages_flushed += max(moved - self._moved_pages, 0)
            self._moved_pages = moved
            self._shard.lasting_reads.end()  # new reads use the file, so the log can restart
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
