"""The embedded shard: one SQLite file, one writer, many readers."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

import apsw

from fauna import native
from fauna.chain.encoding import decode_header
from fauna.clock import HybridClock
from fauna.directories import sync_directory
from fauna.errors import FaunaError, StartError, error
from fauna.metrics.engine_counters import Paging
from fauna.operating_system import sync_data
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload
from fauna.result.packets import PacketForm, PacketQuery, Packets
from fauna.shard.data_directory import DataDirectory
from fauna.shard.deadlocks import Owner, WaitGraph
from fauna.shard.interrupt import Watch
from fauna.shard.lock_report import LockWait
from fauna.shard.row_locks import RowLocks
from fauna.shard.shadow import FilledShadow, Shadow, ShadowPlan
from fauna.shard.shard import Params, RowChange, RowOwnership, Siblings, TransactionOptions, locked
from fauna.shard.sqlite.autocommit import SqliteAutocommit
from fauna.shard.sqlite.branch import SqliteBranch
from fauna.shard.sqlite.chain.block_sealer import Sealer
from fauna.shard.sqlite.chain.pruning import Pruning
from fauna.shard.sqlite.chain.shard_chain import ShardChain
from fauna.shard.sqlite.connection import Configure, Handle, open_connection, open_for_thread
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.fastpath_stream import PacketStream, packet_stream
from fauna.shard.sqlite.file_format import check_format, drop_left_shadows
from fauna.shard.sqlite.history.shard_history import ShardHistory
from fauna.shard.sqlite.history.versions import Versions
from fauna.shard.sqlite.history.versions_file import versions_file
from fauna.shard.sqlite.mvcc.private_views import PrivateViews
from fauna.shard.sqlite.mvcc.recent_commits import CommitWatch, RecentCommits
from fauna.shard.sqlite.mvcc.view_self_test import tested_vfs
from fauna.shard.sqlite.mvcc.write_set import EqualKey, binary_equal_key
from fauna.shard.sqlite.page_caches import PageCache, PageCaches
from fauna.shard.sqlite.read_transactions import ReadTransactions
from fauna.shard.sqlite.reader_pool import AnyRows, ReaderPool, StreamRows, run_inline, run_streamed
from fauna.shard.sqlite.reader_threads import ReaderThreads
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shard_parts import ShardParts
from fauna.shard.sqlite.statements import SqliteStatements
from fauna.shard.sqlite.statistics import SqliteStatistics
from fauna.shard.sqlite.two_phase.prepared_branches import PreparedBranches
from fauna.shard.sqlite.wal.checkpoint import WalCheckpointer
from fauna.shard.sqlite.wal.group_commit import CommitDependency, GroupCommit
from fauna.shard.sqlite.wal.preallocate import WalPreallocator
from fauna.shard.sqlite.writer import Writer
from fauna.shard.start_gate import StartGate
from fauna.shard.write_lock import WriteQueue
from fauna.sqltypes import Row
from fauna.upgrade.virtual_indexes import rebuild_outdated

_READ_META: Final = "SELECT value FROM fauna_meta WHERE key = ?1"
_NOTE: Final = "INSERT INTO fauna_meta VALUES (?1, ?2) ON CONFLICT DO NOTHING"
_SEALED_AT: Final = (
    "SELECT header FROM fauna_transactions JOIN fauna_blocks USING (height) WHERE gtrid = ?1 ORDER BY height DESC LIMIT 1"
)


@dataclass(frozen=True, slots=True)
class Callbacks:
    """Extensions for SQLite connections.

    configure  registers functions and collations on every new connection
    equal_key  decides whether two texts are equal under such a collation
    collate    registers only the collations
    """

    configure: Configure = lambda connection: None
    equal_key: EqualKey = binary_equal_key
    collate: Configure = lambda connection: None


@dataclass(frozen=True, slots=True)
class InstanceParts:
    """The state that all shards of an instance share.

    `grown` is called when a commit becomes visible; `foundation` must be synced before commits are.
    """

    waits: WaitGraph
    clock: HybridClock
    grown: Callable[[], None] | None = None
    foundation: CommitDependency | None = None
    starts: StartGate = field(default_factory=StartGate)


class SqliteShard(ShardParts):
    """A shard in one SQLite file.

    With `threads` False it has no background threads, and commits are synced only by their waiters: for deterministic tests.
    """

    def __init__(
        self,
        directory: DataDirectory,
        number: int = 0,
        *,
        callbacks: Callbacks = Callbacks(),  # noqa: B008 (it cannot change)
        settings: EngineSettings | None = None,
        sync: Callable[[int], None] = sync_data,
        node: InstanceParts | None = None,
        threads: bool = True,
    ) -> None:
        """Open the shard. With `node` None, it forms an instance by itself."""
        self.settings = settings or EngineSettings()
        self.number = number
        self.path = directory.shard_file(number)
        self.homes: RowOwnership | None = None  # with several shards
        self._configure = callbacks.configure
        self._closed = False
        self._refusal = ""  # the reason why writes are refused
        self.recent_commits = RecentCommits(self.settings)
        node = node or InstanceParts(WaitGraph(), HybridClock())
        self.starts = node.starts
        self.queue = WriteQueue(timer=threads, waits=node.waits)
        self.row_locks = RowLocks(timer=threads, waits=node.waits)
        self._caches = PageCaches()
        writer = self._open_writer(self.path)
        self._caches.add(writer.cache)
        log = Path(str(self.path) + "-wal")
        self._group = GroupCommit(log, sync, node.foundation, threads=threads)
        checkpointing = open_connection(self.path, lambda connection: None, self.settings, writer=True)
        self._checkpointer = WalCheckpointer(
            checkpointing, self.queue, self._group, WalPreallocator(log), self.settings, starts=self.starts, threads=threads
        )
        self._committed: Handle | None = None
        self._sealer: Sealer | None = None
        if self.settings.chain:
            self._sealer = Sealer(writer, number, node.clock, self.settings, self._read_committed)
        self.writer = Writer(
            writer, self.recent_commits, self._group, self._checkpointer, self.settings, callbacks.equal_key, self._sealer
        )
        self.writer.grown = node.grown
        self.autocommit = SqliteAutocommit(self.writer, self.queue, self.row_locks, self.check_writable)
        self.past = ShardHistory(
            self.writer, lambda: self.height, self._open_versions, is_there=versions_file(self.path).exists()
        )
        self.pool = ReaderPool(self._open_reader, self.settings)
        self.views = self._view_pool(callbacks.equal_key)
        self._inline_reader = self._open_reader(busy=True)
        self._reader_threads = ReaderThreads(
            partial(self._open_for_thread, callbacks.collate), self.recent_commits.generation, self.settings
        )
        self.lasting_reads = ReadTransactions(self.recent_commits, self.pool, self._inline_reader, self._reader_threads)
        self._checkpointer.reads = self.lasting_reads
        self.pruning = Pruning(self, self._inline_reader.connection)
        self.prepared = PreparedBranches(
            self.writer,
            self.queue,
            self.row_locks,
            self.check_writable,
            partial(self.autocommit_query, inline=False),
            self._group.must_sync,
        )
        try:
            sync_directory(directory.path)  # makes the names of new files durable
            # A killed process may have left unsynced commits in the log, which later work will depend on.
            self._group.must_sync()
            self.prepared.find(self.path)
        except BaseException:
            self.close()
            raise

    # -- reading

    def autocommit_query(self, sql: str, params: Params, *, inline: bool, watch: Watch | None = None) -> AnyRows:
        if inline:
            handle = self._inline_reader
            self.lasting_reads.see_latest(handle)
            handle.guard.start(watch, inline=True)
            try:
                return run_inline(handle, sql, params, self.settings.inline_rows)
            finally:
                self.lasting_reads.done(handle)
        handle = self.pool.take_latest()
        self.lasting_reads.see_latest(handle)
        handle.guard.start(watch, inline=False)
        try:
            rows = run_streamed(handle, sql, params, self.settings.prefetch_rows, lambda stream: self.pool.give(handle))
        except BaseException:
            self.pool.give(handle)
            raise
        if not isinstance(rows, StreamRows):
            self.pool.give(handle)
        return rows

    def packets(self, sql: str, params: Params, form: PacketForm, watch: Watch | None) -> Packets | None:
        handle = self._inline_reader
        if handle.in_c is None:
            return None
        self.lasting_reads.see_latest(handle)
        handle.guard.start(watch, inline=True)
        try:
            return handle.in_c.packets(sql, params, form)
        finally:
            self.lasting_reads.done(handle)

    def answer(self, query: PacketQuery, packet: bytes, watch: Watch | None) -> Packets | None:
        handle = self._inline_reader
        if handle.in_c is None:
            return None
        self.lasting_reads.see_latest(handle)
        handle.guard.start(watch, inline=True)
        try:
            return handle.in_c.answer(query, packet)
        finally:
            self.lasting_reads.done(handle)

    def offload_socket(
        self, socket: OffloadedSocket, reads: Sequence[OffloadedRead], generations: Sequence[native.GenerationCheck]
    ) -> ReadOffload | None:
        return self._reader_threads.offload_socket(socket, reads, generations)

    @property
    def count_offloaded(self) -> OffloadedCounts:
        return self._reader_threads.answered

    def packet_source(self, sql: str, params: Params, form: PacketForm, watch: Watch | None) -> PacketStream | None:
        handle = self.pool.take_latest()
        self.lasting_reads.see_latest(handle)
        handle.guard.start(watch, inline=False)
        stream = packet_stream(handle, sql, params, form, lambda stream: self.pool.give(handle))
        if stream is None:
            self.pool.give(handle)
        return stream

    def read_latest(self, sql: str, params: Params, *, inline: bool, watch: Watch | None) -> Sequence[Row]:
        """Read a few rows of the latest committed state, on the write connection if it is free, which is cheapest."""
        queue = self.queue
        if not queue.acquire_if_free():
            return list(self.autocommit_query(sql, params, inline=inline, watch=watch))
        try:
            return self.writer.read(sql, params, watch, inline=inline)
        finally:
            queue.release()

    def locks_count(self, owner: Owner) -> int:
        return self.row_locks.count(owner)

    def wait_of(self, owner: Owner) -> LockWait | None:
        return self.row_locks.wait_of(owner) or self.queue.wait_of(owner)

    def begin(self, terms: TransactionOptions, siblings: Siblings | None = None) -> SqliteBranch:
        return SqliteBranch(self, terms, siblings, SqliteStatements)

    # -- writing

    def check_writable(self) -> None:
        self._group.check()
        if self._refusal:
            raise error("ERROR_DURING_COMMIT", self._refusal)
        if self._closed:
            raise error("UNKNOWN_ERROR", "the shard is closed")

    def refuse_writes(self, reason: str) -> None:
        self._refusal = f"on shard {self.number}: {reason}. Its writes are refused until the server is started again"

    def meta_or_default(self, key: str, value: str) -> str:
        """Return the value of `key` in `fauna_meta`, first storing `value` if there is none."""
        rows = list(self.autocommit_query(_READ_META, (key,), inline=False))
        if rows:
            return str(rows[0][0])
        branch = locked(self)
        branch.statements.write(_NOTE, (key, value))
        branch.commit().wait()
        return value

    # -- the chain

    @property
    def chain(self) -> ShardChain:
        """Return the shard's chain."""
        return ShardChain(self)

    @property
    def height(self) -> int:
        """Return the height of the latest block."""
        return self._sealer.height if self._sealer is not None else 0

    @property
    def time_us(self) -> int:
        """Return the time of the latest block."""
        return self._sealer.time_us if self._sealer is not None else 0

    def reading(self) -> contextlib.AbstractContextManager[apsw.Connection]:
        """Return a context manager for a read connection outside any transaction."""
        return self._reading()

    @contextlib.contextmanager
    def _reading(self) -> Iterator[apsw.Connection]:
        handle = self.pool.take()
        try:
            handle.guard.start(None, inline=False)
            yield handle.connection
        finally:
            self.pool.give(handle)

    def _read_committed(self) -> Handle:
        """Return a connection that sees the latest commit, for the holder of the write lock."""
        if self._committed is None:
            self._committed = self._open_reader()
        self._committed.guard.start(None, inline=False)
        return self._committed

    def sealed_at(self, gtrid: str) -> int:
        rows = list(self.autocommit_query(_SEALED_AT, (gtrid,), inline=False))
        return decode_header(rows[0][0]).time_us if rows else 0  # type: ignore[arg-type]

    # -- the rest

    @property
    def statistics(self) -> SqliteStatistics:
        return SqliteStatistics(self)

    @property
    def position(self) -> int:
        """Return the position of the latest commit, for `changes`."""
        return self.recent_commits.position

    def paging(self) -> Paging:
        page_bytes, caches, log = self.settings.page_size, self._caches.counts(), self._checkpointer
        return Paging(
            page_bytes, caches.bytes_max // page_bytes, caches.bytes_used // page_bytes, caches.hits, caches.misses,
            caches.writes, log.pages_flushed, log.pages_dirty, self.position, self._group.syncs.times,
        )  # fmt: skip

    def shadow(self, plan: ShadowPlan, terms: TransactionOptions, has_warned: Callable[[], bool]) -> Shadow:
        from fauna.shard.sqlite.shadow_table import ShadowTable

        return ShadowTable(self, plan, terms, has_warned, self._open_reader)

    def filled_shadow(self, plan: ShadowPlan, terms: TransactionOptions) -> FilledShadow:
        from fauna.shard.sqlite.shadow_table import FilledTable

        return FilledTable(self, plan, terms)

    def watch_changes(self) -> CommitWatch:
        return self.recent_commits.watch()

    def changes(self, from_position: int) -> list[RowChange]:
        changes: list[RowChange] = []
        for commit in self.recent_commits.remembered(from_position):
            changes += [RowChange(commit.position, table, "UPDATE", None) for table in sorted(commit.whole) if table]
            changes += [RowChange(commit.position, change[0], change[1], change[3]) for change in commit.changes]
        return changes

    def sync(self) -> None:
        """Put everything committed so far on disk."""
        self._group.must_sync()

    def sync_pending(self) -> None:
        self._group.sync()
        self._group.check()

    def integrity_errors(self) -> list[str]:
        """Return the problems that SQLite's integrity check finds. It reads the whole file."""
        handle = self.pool.take()
        try:
            handle.guard.start(None, inline=False)
            found = [str(row[0]) for row in handle.connection.execute("PRAGMA integrity_check")]
        except apsw.Error as raised:
            found = [str(raised)]
        finally:
            self.pool.give(handle)
        return [] if found == ["ok"] else found

    def close(self) -> None:
        """Close the shard, if it is open. Open transactions are lost; all commits are synced and checkpointed."""
        if self._closed:
            return
        self._closed = True
        self.queue.close()
        self.row_locks.close()
        self._checkpointer.stop()
        with contextlib.suppress(FaunaError):
            self._group.must_sync()
        self._group.close()
        self._reader_threads.close()
        if self.views is not None:
            self.views.close()
        self.pool.close()
        self._inline_reader.close()
        if self._committed is not None:
            self._committed.close()
        self.past.close()
        self.writer.close()
        self._checkpointer.close(last=not self._group.failed)

    def _open_versions(self) -> Versions:
        if self._closed:
            raise error("UNKNOWN_ERROR", "the shard is closed")
        return Versions(self.path, lambda: self._open_reader().connection, self._configure)

    def _open_reader(self, *, busy: bool = False) -> Handle:
        try:
            versions = versions_file(self.path)
            handle = open_connection(self.path, self._configure, self.settings, writer=False, busy=busy, versions=versions)
        except apsw.Error as raised:
            raise translate(raised) from None
        self._caches.add(handle.cache)
        return handle

    def _view_pool(self, equal_key: EqualKey) -> PrivateViews | None:
        library = native.library(self.writer.handle.connection)
        vfs = tested_vfs(library) if library is not None and self.settings.views else ""
        if not vfs:
            return None
        return PrivateViews(partial(self._open_view, vfs, equal_key), self.writer, self.pool, self.starts, self.settings)

    def _open_view(self, vfs: str, equal_key: EqualKey) -> Writer:
        versions = versions_file(self.path)
        handle = open_connection(self.path, self._configure, self.settings, writer=True, versions=versions, view_vfs=vfs)
        self._caches.add(handle.cache)
        return Writer(handle, self.recent_commits, self._group, None, self.settings, equal_key, None)

    def _open_for_thread(self, collate: Configure) -> apsw.Connection:
        connection = open_for_thread(self.path, collate, self.settings)
        self._caches.add(PageCache(connection, self.settings.inline_cache_kib))
        return connection

    def _open_writer(self, path: Path) -> Handle:
        """Open the first connection, which recovers the log after a crash and checks that the file is usable."""
        try:
            versions = versions_file(path)
            handle = open_connection(path, self._configure, self.settings, writer=True, busy=True, versions=versions)
        except apsw.Error as raised:
            raise _cannot_start(path, raised) from None
        try:
            check_format(handle.connection, path)
            drop_left_shadows(handle.connection)
            rebuild_outdated(handle.connection, path)
            return handle
        except apsw.Error as raised:
            handle.close()
            raise _cannot_start(path, raised) from None
        except BaseException:
            handle.close()
            raise


def _cannot_start(path: Path, raised: apsw.Error) -> StartError:
    text = str(raised)
    if isinstance(raised, (apsw.NotADBError, apsw.CorruptError)):
        return StartError(
            f"'{path}' is damaged or not a FaunaDB file: {text}",
            "put back its encryption.json, if it had one, or restore it from a backup; it has not been changed",
        )
    if isinstance(raised, (apsw.CantOpenError, apsw.ReadOnlyError, apsw.PermissionsError)):
        return StartError(f"cannot open '{path}' for writing: {text}", "make the directory and the files in it writable")
    if isinstance(raised, (apsw.BusyError, apsw.LockedError)):
        return StartError(f"'{path}' is locked by another program", "close the program that has it open")
    return StartError(f"cannot open '{path}': {text}")
