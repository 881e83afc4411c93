"""A shard's file, and the one connection that writes it.

The file follows the commit log: it applies the visible commits in batches, without a sync of its own. Otherwise it is written
only by an exclusive transaction, whose changes are sealed as a block, and for the engine's own upkeep.
"""

from __future__ import annotations

import logging
import os
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna.errors import FaunaError, error
from fauna.native.library import Generation, has_large
from fauna.operating_system import sync_data
from fauna.shard.interrupt import Watch
from fauna.shard.searches import Params
from fauna.shard.shard import Written
from fauna.shard.sqlite.chain.block_sealer import Sealer
from fauna.shard.sqlite.connection import Handle, Mode
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.full_text import is_index, silence_triggers
from fauna.shard.sqlite.reader_pool import AnyRows, StreamRows, run_streamed
from fauna.shard.sqlite.row_writer import RowWriter
from fauna.shard.sqlite.wal.checkpoint import WalCheckpointer
from fauna.shard.stamp import Stamp
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts

_LOG: Final = logging.getLogger(__name__)
MOMENT_S: Final = 0.02
"""How long the event loop may wait for a lock that is held for a batch of rows."""
ALLOCATED_MAX: Final = 8 << 20
"""The room that is taken in a WAL for logged commits; any more is only checked to be free."""
_PAUSE_S: Final = 0.0001
_PAUSES_MAX: Final = 6
_APPLIED_INLINE_MAX: Final = 5_000
_LARGE_CACHE_KIB: Final = 2 * 1024
READ_LOG_NUMBER: Final = "SELECT value FROM fauna_meta WHERE key = 'commit'"
_SET_LOG_NUMBER: Final = "REPLACE INTO fauna_meta VALUES ('commit', ?1)"

Statement = tuple[str, Params]


def take(lock: Any, watch: Watch | None, inline: bool) -> None:
    """Acquire a lock. The event loop waits only a moment, and then gets MustMove; KILL ends any other wait."""
    while not lock.acquire(timeout=MOMENT_S):
        if inline:
            raise MustMove
        if watch is not None and (reason := watch.stop_reason()) is not None:
            raise reason


def take_soon(lock: Any) -> bool:
    """Acquire a lock whose holder probably only lacks the GIL, and return whether that has worked.

    A thread that blocks gets the lock before the GIL. The running thread then blocks on it in turn, and so on at every
    statement. One that pauses instead leaves the lock free."""
    for _ in range(_PAUSES_MAX):
        time.sleep(_PAUSE_S)
        if lock.acquire(False):
            return True
    return False


class ShardFile:
    """The file of one shard. Its connection belongs to the holder of `lock`.

    backlog      the visible commits that it lacks
    applied      the position of the last commit that it has; log_number: the number of the last one from the log
    last_large   the position of the latest large commit that it has, or must get
    height       that of its last block
    commits      counts the exclusive transactions that have changed it
    version, committing, generation   tell the read connections, also those in C, when their state is outdated
    showing      held from before an exclusive transaction gets its time until it is visible
    is_unsynced  it has a block that neither it nor the log has durably
    promised     the bytes of WAL that all logged commits may need; kept: those of the applied ones; room: the WAL's space
    failure      why the last commits could not be applied, or None
    has_written, changed   whether the exclusive transaction has written, and the tables whose rows it has changed
    prebuilt     what stands in for some DDL statements; see shadow_table.py
    """

    def __init__(self, shard: ShardParts, handle: Handle, checkpointer: WalCheckpointer, sealer: Sealer | None) -> None:
        self._shard = shard
        self.handle = handle
        self._connection = handle.connection
        self._cursor = handle.connection.cursor()
        self._checkpointer = checkpointer
        self.sealer = sealer
        self.rows = RowWriter(handle)
        self.lock, self.showing = threading.Lock(), threading.Lock()
        self._holder = 0  # the thread that has the lock for the engine's own work
        self.backlog: deque[Any] = deque()
        self.applied = self.last_large = self.commits = self.version = self.promised = self.kept = 0
        self.room = checkpointer.room
        self.log_number = int(self._connection.execute(READ_LOG_NUMBER).get or 0)
        self.height = sealer.height if sealer is not None else 0
        self.committing = self.is_unsynced = self.has_written = False
        self.generation = Generation()
        self.failure: FaunaError | None = None
        self.changed: set[str] = set()
        self.prebuilt: dict[str, Callable[[str], None]] = {}
        self.enforces_checks = True
        self._is_replaying: bool | None = None
        self._is_durable = False
        self._cache_kib = handle.cache.kib
        self._streams: list[StreamRows] = []
        # Held open for good. SQLite keeps the same file until the last connection closes.
        self._wal = os.open(Path(f"{shard.path}-wal"), os.O_RDWR | os.O_CLOEXEC)
        self._connection.set_wal_hook(self._logged)

    def _logged(self, connection: apsw.Connection, database: str, pages: int) -> int:
        self._checkpointer.log_has(pages)
        return apsw.SQLITE_OK

    @contextmanager
    def held(self, *, watch: Watch | None = None, inline: bool = False) -> Iterator[None]:
        take(self.lock, watch, inline)
        self._holder = threading.get_ident()
        try:
            yield
        finally:
            self._holder = 0
            self.lock.release()

    # -- following the log

    @property
    def is_far_behind(self) -> bool:
        """Return whether it lacks a large commit."""
        return self.applied < self.last_large

    def catch_up(self, position: int = sys.maxsize, *, watch: Watch | None = None, inline: bool = False) -> None:
        """Apply the visible commits up to a position."""
        if self.backlog and self._holder != threading.get_ident():
            with self.held(watch=watch, inline=inline):
                self.apply(position, inline=inline)

    def catch_up_if_free(self) -> bool:
        """Do `catch_up` unless the file is busy. Return whether it has all the commits that were visible before."""
        if self.backlog:
            if not self.lock.acquire(timeout=MOMENT_S):
                return False
            try:
                self.apply(sys.maxsize)
            finally:
                self.lock.release()
        return True

    def reserve(self, size: int) -> bool:
        """Have so many bytes behind the WAL. Return False if the disk lacks them; a file that stays busy is left as it is."""
        if not self.lock.acquire(timeout=MOMENT_S):
            return True
        try:
            return self.room.reserve(size)
        finally:
            self.lock.release()

    def reserve_again(self) -> None:
        """Take the room for the logged commits after the WAL has been cut. Requires the lock."""
        self.room.reserve(min(self.promised - self.kept, ALLOCATED_MAX))

    def apply(self, position: int, *, inline: bool = False) -> None:
        """Do `catch_up` for the holder of the lock. After an error the commits stay in the backlog, and new ones are refused."""
        shard = self._shard
        commits = [commit for commit in list(self.backlog) if commit.position <= position]
        if not commits:
            return
        if inline and sum([len(commit.changes) + commit.changes.size // 1024 for commit in commits]) > _APPLIED_INLINE_MAX:
            raise MustMove
        try:
            self._begin(is_replaying=True, is_durable=False)
            self.rows.apply(chain.from_iterable([commit.chunks_for(shard) for commit in commits]))
            if commits[-1].number > self.log_number:
                self._connection.execute(_SET_LOG_NUMBER, (commits[-1].number,))
            self._commit()
        except BaseException as failed:
            self._roll_back()
            if not isinstance(failed, Exception):
                raise
            raise self._failed(failed) from failed
        self.failure, self.log_number = None, max(self.log_number, commits[-1].number)
        height = self.height
        for commit in commits:
            entry = commit.entries[shard]
            self.height = entry.block[0] if entry.block is not None else self.height
            if shard.watches:
                shard.tell_watchers(commit)
            entry.applied()
        self.applied, self.kept = commits[-1].position, entry.promised
        for _ in commits:
            self.backlog.popleft()
        if self.height != height:
            shard.rewriting.grown(height)
        shard.engine.grown()

    def _failed(self, failed: Exception) -> FaunaError:
        cause = translate(failed) if isinstance(failed, apsw.Error) else failed
        is_full = getattr(cause, "errno", 0) == error("DISK_FULL", "").errno
        problem = f"'{self._shard.path}' cannot take the latest commits, which stay in the commit log: {cause}"
        if self.failure is None:
            _LOG.error("%s", problem)
        self.failure = error("DISK_FULL" if is_full else "ERROR_DURING_COMMIT", problem)
        return self.failure

    def note_log_number(self, number: int) -> None:
        """Record, in the open transaction, that the file has the log's commits up to this one."""
        self._connection.execute(_SET_LOG_NUMBER, (number,))
        self.log_number = number

    def sync(self) -> None:
        """Make the file's commits durable without the log. After a failure, all writes are refused."""
        self.is_unsynced = False
        try:
            sync_data(self._wal)
        except OSError as failed:
            self._shard.engine.group.fail(f'{failed.errno} "{failed.strerror}"')

    # -- SQLite's transaction

    def _begin(self, *, is_replaying: bool, is_durable: bool) -> None:
        if is_durable != self._is_durable:
            self._run(f"PRAGMA synchronous = {'FULL' if is_durable else 'NORMAL'}")
            self._is_durable = is_durable
        self._run("BEGIN IMMEDIATE")
        if is_replaying is not self._is_replaying or not is_replaying:
            self.replaying(is_replaying)

    def replaying(self, is_replaying: bool) -> None:
        """Set whether rows are written again: then they are not captured, and triggers and CHECK constraints do nothing."""
        self._is_replaying = self.handle.guard.replaying = is_replaying
        self._run(f"PRAGMA ignore_check_constraints = {int(is_replaying or not self.enforces_checks)}", can_cache=False)
        self._connection.preupdate_hook(None if is_replaying else self.note)
        if is_replaying:
            silence_triggers(self._connection)
        else:
            self._connection.config(apsw.SQLITE_DBCONFIG_ENABLE_TRIGGER, 1)

    def _commit(self, sql: str = "COMMIT", watch: Watch | None = None) -> None:
        self.committing = True
        self.generation.unsettle()
        try:
            self._run(sql, watch=watch)
        finally:
            self.version += 1
            self.committing = False
            self.generation.rise()

    def _roll_back(self) -> None:
        for stream in list(self._streams):
            stream.detach(0)
        if self._connection.in_transaction:
            self._run("ROLLBACK")
        if self.handle.cache.kib != self._cache_kib:
            self.handle.set_cache(self._cache_kib)

    def _run(self, sql: str, params: Params = (), *, can_cache: bool = True, watch: Watch | None = None) -> None:
        self.handle.guard.start(watch, inline=False)
        try:
            self._connection.execute(sql, params, can_cache=can_cache and not has_large(params))
        except apsw.Error as raised:
            raise translate(raised) from None

    @property
    def in_transaction(self) -> bool:
        return self._connection.in_transaction

    # -- the engine's own work, which no client reads

    @contextmanager
    def upkeep(self, watch: Watch | None = None) -> Iterator[None]:
        """Have the block write the file in one transaction, which no block records. Clients go on committing meanwhile."""
        with self.held(watch=watch):
            self._shard.check_writable()
            self.apply(sys.maxsize)
            try:
                self._begin(is_replaying=False, is_durable=False)
                self._connection.preupdate_hook(None)
                yield
                self._commit()
            finally:
                self._roll_back()
                self.rows.forget()

    def vacuum(self, watch: Watch | None) -> None:
        """Write the file again, with incremental auto-vacuum."""
        with self.held(watch=watch):
            self._shard.check_writable()
            self.apply(sys.maxsize)
            self.rows.forget()
            self._connection.preupdate_hook(None)
            self._is_replaying = None
            self._run("PRAGMA auto_vacuum = INCREMENTAL")
            self._commit("VACUUM", watch)

    def run_own(self, script: Iterable[Statement]) -> None:
        for sql, params in script:
            self._run(sql, params)

    # -- an exclusive transaction

    def begin(self, watch: Watch | None, *, is_durable: bool) -> None:
        """Take the lock, catch up, and begin. `end` must follow."""
        take(self.lock, watch, False)
        try:
            self.apply(sys.maxsize)
            self._begin(is_replaying=False, is_durable=is_durable)
        except BaseException:
            self.end()
            raise
        self.has_written, self.changed, self.prebuilt = False, set(), {}
        if self.sealer is not None:
            self.sealer.begin()

    def note(self, update: apsw.PreUpdate) -> None:
        """Record a row that is about to change. This is the pre-update hook."""
        table = update.table_name
        if not is_index(table) and not table.startswith(("fauna_", "sqlite_")):
            self.changed.add(table)
            if self.sealer is not None:
                self.sealer.captured.capture(update, table)

    def query(self, sql: str, params: Params, watch: Watch | None) -> AnyRows:
        self.handle.guard.start(watch, inline=False)
        rows = run_streamed(self.handle, sql, params, self._shard.settings.prefetch_rows, self._streams.remove)
        if isinstance(rows, StreamRows):
            self._streams.append(rows)
        return rows

    def write(self, sql: str, params: Params, watch: Watch | None) -> Written:
        """Run one statement. After a failure it has changed nothing, or `in_transaction` is False."""
        handle, connection, sealer = self.handle, self._connection, self.sealer
        if is_large := has_large(params):
            handle.set_cache(_LARGE_CACHE_KIB)  # so that it goes to the WAL now, instead of at COMMIT
        mark, self.has_written = sealer.captured.mark if sealer is not None else 0, True
        handle.guard.start(watch, inline=False, mode=Mode.FIRST_WRITE)
        try:
            rows: Any = connection.execute(sql, params, can_cache=not is_large).fetchall()
        except BaseException as failed:
            if sealer is not None:
                sealer.captured.cut_back(mark)
            if handle.guard.interrupted:
                self._roll_back()  # SQLite has done so, unless the interrupt came after the last step
            if not isinstance(failed, apsw.Error):
                raise
            if handle.declare_versions(failed):
                return self.write(sql, params, watch)
            raise translate(failed) from None
        finally:
            handle.guard.timed = False
        return Written(connection.changes(), connection.last_insert_rowid(), rows)

    def run_unguarded(self, sql: str, params: Params) -> list[Any]:
        """Run a statement and return all its rows, for the file's only user, who rolls back after any error."""
        self.has_written = True
        try:
            return self._cursor.execute(sql, params, can_cache=not has_large(params)).fetchall()
        except apsw.Error as raised:
            raise translate(raised) from None

    @contextmanager
    def defining(self, *, sorts: bool) -> Iterator[None]:
        """Enclose a DDL script, which is undone if it fails. Rows that it inserts are copies of old ones."""
        for stream in list(self._streams):
            stream.detach(self._shard.settings.stream_buffer_rows_max)
        self.has_written = True
        if sorts:
            self.handle.set_cache(self._shard.settings.to_sort_kib(self.handle.pages()))
        self.savepoint("script")
        if self.sealer is not None:
            self.sealer.captured.defining = True
        try:
            yield
            self.release("script")
        except BaseException:
            if self.in_transaction:
                self.rollback_to("script")
            raise
        finally:
            if self.sealer is not None:
                self.sealer.captured.defining = False

    def define(self, sql: str) -> None:
        """Record a DDL statement that has run."""
        if self.sealer is not None:
            self.sealer.captured.define(sql)

    def savepoint(self, name: str) -> None:
        self._run(f"SAVEPOINT {_quoted(name)}")
        if self.sealer is not None:
            self.sealer.captured.savepoint(name)

    def rollback_to(self, name: str) -> None:
        self._run(f"ROLLBACK TO {_quoted(name)}")
        if self.sealer is not None:
            self.sealer.captured.rollback_to(name)

    def release(self, name: str) -> None:
        self._run(f"RELEASE {_quoted(name)}")

    def write_ahead(self) -> None:
        """Do most of a large commit's work before it gets its time, for which others may wait."""
        for stream in list(self._streams):
            stream.detach(self._shard.settings.stream_buffer_rows_max)
        if self.sealer is not None and self.sealer.is_large:
            try:
                self.sealer.seal_ahead()
            except apsw.Error as raised:
                raise translate(raised) from None

    def seal(self, stamp: Stamp) -> None:
        """Make the changes so far a block of their own. It becomes visible with the later ones, at `commit`."""
        assert self.sealer is not None
        try:
            self.sealer.seal(stamp)
        except apsw.Error as raised:
            raise translate(raised) from None
        self.sealer.begin_block()

    def commit(self, stamp: Stamp) -> str:
        """Seal and commit. Return the block's name, or "" if there is none."""
        sealer, height = self.sealer, self.height
        with self.showing:
            if sealer is not None:
                try:
                    sealer.seal(stamp)
                except apsw.Error as raised:
                    raise translate(raised) from None
            self._commit()
            if sealer is not None:
                sealer.committed()
                self.height = sealer.height
        self._shard.counters.clear()
        if self.height != height:
            self._shard.rewriting.grown(height)
        self.is_unsynced = not self._is_durable and (self.is_unsynced or self.height != height)
        return f"{self._shard.number}:{self.height}" if self.height != height else ""

    def end(self) -> None:
        """Roll back what is not committed, and release the lock."""
        try:
            self._roll_back()
        finally:
            self.rows.forget()
            self.has_written = False
            self.lock.release()

    def close(self) -> bool:
        """Apply and sync the backlog, and close the connection. Return whether the file has all commits."""
        with suppress(FaunaError):
            self.catch_up_if_free()
        self.sync()
        self.rows.forget()
        self.handle.close()
        os.close(self._wal)
        return not self.backlog


def _quoted(name: str) -> str:
    return f"s{name.encode().hex()}"
