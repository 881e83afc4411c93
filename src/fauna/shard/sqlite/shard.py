"""The embedded shard: one SQLite file, its current image, and its readers."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Hashable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna import native
from fauna.catalog.schema import SHADOW_IDS
from fauna.catalog.sqlite import store
from fauna.chain.encoding import decode_header, genesis
from fauna.clock import HybridClock
from fauna.directories import sync_directory
from fauna.errors import FaunaError, StartError, error
from fauna.metrics.engine_counters import Paging
from fauna.nodes import immutable
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload
from fauna.result.packets import PacketForm, Packets
from fauna.shard.data_directory import DataDirectory
from fauna.shard.interrupt import Watch
from fauna.shard.searches import Params
from fauna.shard.shard import Planned, TransactionOptions, locked
from fauna.shard.sqlite.chain.block_sealer import Sealer
from fauna.shard.sqlite.chain.pruning import Pruning
from fauna.shard.sqlite.chain.rewriting import Rewriting
from fauna.shard.sqlite.connection import Configure, Handle, open_connection, open_for_thread
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.file_format import check_format
from fauna.shard.sqlite.history.shard_history import ShardHistory
from fauna.shard.sqlite.history.versions_file import versions_file
from fauna.shard.sqlite.page_caches import PageCache, PageCaches
from fauna.shard.sqlite.read_transactions import ReadTransactions
from fauna.shard.sqlite.reader_pool import AnyRows, ReaderPool
from fauna.shard.sqlite.reader_threads import ReaderThreads
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shapes import EqualKey, binary_equal_key
from fauna.shard.sqlite.transactions.commits import Commit, recover
from fauna.shard.sqlite.transactions.engine import Engine
from fauna.shard.sqlite.transactions.exclusive import Exclusive
from fauna.shard.sqlite.transactions.image import Image
from fauna.shard.sqlite.transactions.locks import Table
from fauna.shard.sqlite.transactions.reads import Reads
from fauna.shard.sqlite.transactions.snapshots import Snapshot
from fauna.shard.sqlite.transactions.transaction import Transaction
from fauna.shard.sqlite.transactions.views import Views
from fauna.shard.sqlite.wal.checkpoint import WalCheckpointer
from fauna.shard.sqlite.wal.preallocate import WalPreallocator
from fauna.shard.sqlite.writer import MOMENT_S, ShardFile
from fauna.sqltypes import INT64_MAX, MustMove
from fauna.upgrade.virtual_indexes import rebuild_outdated

if TYPE_CHECKING:
    from fauna.shard.shadow import FilledShadow, Shadow, ShadowPlan
    from fauna.shard.sqlite.chain.shard_chain import ShardChain
    from fauna.shard.sqlite.fastpath_stream import PacketStream
    from fauna.shard.sqlite.history.versions import Versions
    from fauna.shard.sqlite.statistics import SqliteStatistics

_READ_META: Final = "SELECT value FROM fauna_meta WHERE key = ?1"
_NOTE: Final = "INSERT INTO fauna_meta VALUES (?1, ?2) ON CONFLICT DO NOTHING"
_READ_COUNTER: Final = "SELECT next FROM auto_increment WHERE table_id = ?1"
_WATCHED_ROWS_MAX: Final = 500_000


@immutable
class Callbacks:
    """Extensions for SQLite connections.

    configure  registers functions and collations on every new connection
    equal_key  decides whether two texts are equal under such a collation
    collate    registers only the collations
    """

    configure: Configure = lambda connection: None
    equal_key: EqualKey = binary_equal_key
    collate: Configure = lambda connection: None


class CommitWatch:
    """Implements `shard.ChangeWatch`. It is told of changes as the file gets them."""

    def __init__(self, shard: SqliteShard) -> None:
        self._shard = shard
        self.changed: dict[str, set[Any] | None] = {}

    def new_changes(self) -> dict[str, set[int] | None]:
        self._shard.file.catch_up()
        with self._shard.engine.mutex:
            changed, self.changed = self.changed, {}
        return changed

    def add(self, table: str, key: Hashable) -> None:
        keys = self.changed.setdefault(table, set())
        if keys is not None and len(keys) < _WATCHED_ROWS_MAX:
            keys.add(key)
        else:
            self.changed[table] = None

    def close(self) -> None:
        self._shard.watches.discard(self)


class SqliteShard:
    """A shard in one SQLite file. Implements `ChainedShard`.

    exclusive      the transaction that writes its file, if any
    counters       the stored AUTO_INCREMENT counters as of the latest logged commit, where they are known
    has_offloaded  worker threads in C may be reading the file, so it must have a commit before that is acknowledged
    draining       held while the WAL waits for the running long queries to end
    is_image_old   the image should be rebased when that is cheap
    """

    def __init__(
        self, directory: DataDirectory, number: int = 0, *, callbacks: Callbacks = Callbacks(),  # noqa: B008 (it cannot change)
        settings: EngineSettings | None = None, engine: Engine | None = None,
    ) -> None:  # fmt: skip
        """Open the shard, and apply what the log has for it. With `engine` None, it forms an instance by itself."""
        self.settings = settings or EngineSettings()
        self.number = number
        self.path = directory.shard_file(number)
        self.equal_key = callbacks.equal_key
        self._configure = callbacks.configure
        self._closed = False
        self._refusal = ""  # the reason why writes are refused
        self.exclusive: Exclusive | None = None
        self.tables: dict[str, Table] = {}
        self.counters: dict[int, int] = {}
        self.watches: set[CommitWatch] = set()
        self.has_offloaded = self.is_image_old = False
        self._offloaded_count = 0
        self._file_is_current = native.generation()
        self._caches = PageCaches()
        self.past = ShardHistory(self, self._open_versions, is_there=versions_file(self.path).exists())
        writer = self._open_writer(self.path)
        self._caches.add(writer.cache)
        self._owns_engine = engine is None
        self.engine = engine = engine or Engine(directory.path, HybridClock())
        checkpointing = open_connection(self.path, lambda connection: None, self.settings, writer=True)
        self._checkpointer = WalCheckpointer(checkpointing, self, WalPreallocator(Path(f"{self.path}-wal")))
        self.draining = self._checkpointer.draining
        self._committed: Handle | None = None
        sealer = Sealer(writer, number, engine.clock, self.settings, self._read_committed) if self.settings.chain else None
        self.rewriting = Rewriting(self)
        self.file = ShardFile(self, writer, self._checkpointer, sealer)
        self.pool = ReaderPool(self._open_reader, self.settings)
        self._reader_threads = ReaderThreads(
            partial(self._open_for_thread, callbacks.collate), self.file.generation, self.settings
        )
        self.lasting_reads = ReadTransactions(self.file, self.pool, self._reader_threads)
        self.views = Views(self, self._open_view)
        self.image = Image(self, self._open_view(busy=True))
        self.reads = Reads(self)
        engine.log.number = max(engine.log.number, self.file.log_number)
        engine.shards.append(self)
        try:
            sync_directory(directory.path)  # makes the names of new files durable
            self.file.sync()  # a killed process may have left unsynced blocks, which later ones will depend on
            recover(self, engine.log)
            with self.reading() as connection:
                self.pruning = Pruning(self, connection)
        except BaseException:
            engine.shards.remove(self)  # so that the engine keeps the log
            self.close_file()
            self.close()
            raise

    def table(self, name: str) -> Table:
        return self.tables.get(name) or self.tables.setdefault(name, Table(self, name))

    def is_in_use(self, name: str) -> bool:
        return name in self.tables and bool(self.tables[name].users)

    # -- reading outside a transaction

    def query(
        self, statement: Planned, params: Params, *, inline: bool, watch: Watch | None = None, snapshot: Snapshot | None = None
    ) -> AnyRows:
        return self.reads.query(statement, params, None, snapshot, watch, inline)

    def packets(self, statement: Planned, params: Params, form: PacketForm, watch: Watch | None) -> Packets | None:
        return self.reads.packets(statement, params, form, None, None, watch)

    def packet_source(self, statement: Planned, params: Params, form: PacketForm, watch: Watch | None) -> PacketStream | None:
        return self.reads.packet_source(statement, params, form, None, None, watch)

    def autocommit_query(self, sql: str, params: Params, *, inline: bool, watch: Watch | None = None) -> AnyRows:
        self.file.catch_up(watch=watch, inline=inline)
        return self.reads.on_file(sql, params, (), None, None, watch, inline)

    def latest_reader(self) -> tuple[Handle, Callable[..., None]]:
        """Return a connection whose next statement sees the file's latest commit, and the function that gives it back."""
        handle = self.pool.take_latest()
        self.lasting_reads.see_latest(handle)
        return handle, lambda *_: self.pool.give(handle)

    def begin_reading(self) -> Handle:
        """Return a connection that keeps the file's present state until `end_reading`."""
        handle = self.pool.take()
        try:
            handle.guard.start(None, inline=False)
            handle.execute("BEGIN; PRAGMA schema_version").fetchall()
        except BaseException as failed:  # noqa: BLE001 (it is raised again, translated)
            self.end_reading(handle)
            raise translate(failed) if isinstance(failed, apsw.Error) else failed from None
        return handle

    def end_reading(self, handle: Handle) -> None:
        if handle.connection.in_transaction:
            handle.guard.start(None, inline=False)
            handle.execute("ROLLBACK")  # COMMIT fails once the transaction has met a damaged page
        self.pool.give(handle)

    @contextlib.contextmanager
    def reading(self) -> Iterator[apsw.Connection]:
        """Provide a read connection outside any transaction, which sees all visible commits."""
        self.file.catch_up()
        handle = self.pool.take()
        try:
            handle.guard.start(None, inline=False)
            yield handle.connection
        finally:
            self.pool.give(handle)

    # -- worker threads in C

    def offload_socket(
        self, socket: OffloadedSocket, reads: Sequence[OffloadedRead], generations: Sequence[native.GenerationCheck]
    ) -> ReadOffload | None:
        self.has_offloaded, current = True, (self._file_is_current, self._file_is_current.number())
        try:
            self.file.catch_up(inline=True)
        except MustMove, FaunaError:
            return None
        return self._reader_threads.offload_socket(socket, reads, (*generations, current))

    def show_to_offloaded(self) -> None:
        """Apply the visible commits for the worker threads, or else take the threads' clients back."""
        try:
            self.file.catch_up(inline=True)
        except MustMove, FaunaError:
            self._end_offloads()

    def _end_offloads(self) -> None:
        self._file_is_current.rise()
        self.has_offloaded = False
        self._file_is_current.rise()  # for one that began in between

    @property
    def count_offloaded(self) -> OffloadedCounts:
        return self._reader_threads.answered

    # -- the image

    def open_image(self, watch: Watch | None, inline: bool) -> None:
        """Rebase the image if it needs that. Requires the latch."""
        image = self.image
        if not (image.is_open and image.connection.in_transaction):
            if image.depth:
                raise error("QUERY_INTERRUPTED")  # the statement that has called this one is lost
            if self._closed:
                raise error("UNKNOWN_ERROR", "the shard is closed")
            if inline and self.engine.has_large_changes:
                raise MustMove
            with self.file.held(watch=watch, inline=inline):
                with contextlib.suppress(FaunaError):  # then the image redoes those commits
                    self.file.apply(self.engine.position, inline=inline)
                self.is_image_old = False
                image.rebase()

    def open_image_to_read(self) -> bool:
        """Do `open_image` if that needs no wait."""
        if self.exclusive is None and not self.file.lock.locked() and not self.image.depth:
            with contextlib.suppress(MustMove):
                self.open_image(None, True)
        return self.image.is_open and self.image.connection.in_transaction

    def renew_image(self) -> None:
        """Have the image follow a change of the file that it does not need at once."""
        self.is_image_old = True
        if not self.engine.has_large_changes and self.engine.latch.acquire(timeout=MOMENT_S):
            try:
                if not self.image.depth:
                    self.is_image_old = False
                    self.image.drop()
            finally:
                self.engine.latch.release()

    @contextlib.contextmanager
    def without_views(self) -> Iterator[bool]:
        """Close the image and the idle views, and keep the file as it is during the block. Yield False if that takes too long."""
        with self.file.held():
            if is_closed := self.engine.latch.acquire(timeout=5 * MOMENT_S):
                try:
                    self.image.drop()
                finally:
                    self.engine.latch.release()
                self.views.take_all()
            yield is_closed

    # -- writing

    def begin(self, terms: TransactionOptions) -> Transaction:
        return Transaction(self.engine, terms)

    def begin_exclusive(self, terms: TransactionOptions) -> Exclusive:
        return Exclusive(self.engine, terms, (self,))

    def check_writable(self) -> None:
        self.engine.check_writable()
        if self._refusal:
            raise error("ERROR_DURING_COMMIT", self._refusal)

    def refuse_writes(self, reason: str) -> None:
        self._refusal = f"on shard {self.number}: {reason}. Its writes are refused until the server is started again"

    def enforce_checks(self, enforced: bool) -> None:
        self.file.enforces_checks = enforced

    def before_commit(self) -> None:
        """Raise if the shard cannot take a commit, and make the blocks durable that the commit's block will follow."""
        file = self.file
        if self._refusal:
            self.check_writable()
        if file.failure is not None and not file.catch_up_if_free():
            raise file.failure
        if file.is_unsynced:
            file.sync()

    def stored_counter(self, table_id: int) -> int:
        stored = self.counters.get(table_id)
        if stored is None:  # no commit has changed it since the file last had them all
            rows: Any = list(self.reads.on_file(_READ_COUNTER, (table_id,), (), None, None, None, False))
            stored = self.counters[table_id] = rows[0][0] if rows else 0
        return stored

    def meta_or_default(self, key: str, value: str) -> str:
        """Return the value of `key` in `fauna_meta`, first storing `value` if there is none."""
        rows = list(self.autocommit_query(_READ_META, (key,), inline=False))
        if rows:
            return str(rows[0][0])
        branch = locked(self)
        try:
            branch.statements.write(_NOTE, (key, value))
            branch.commit().wait()
        finally:
            branch.rollback()
        return value

    def watch_changes(self) -> CommitWatch:
        watch = CommitWatch(self)
        self.watches.add(watch)
        return watch

    def tell_watchers(self, commit: Commit) -> None:
        for watch in list(self.watches):
            for chunk in commit.changes.chunks(of=frozenset([table for table in commit.tables if table.shard is self])):
                with self.engine.mutex:
                    for table, key, _, _ in chunk:
                        watch.add(table.name, key)

    def changed_on_file(self, tables: Collection[str], position: int) -> None:
        """Note the commit of an exclusive transaction. Requires the mutex."""
        self.file.applied = position
        self.file.commits += 1
        self.image.tables = {}
        for watch in self.watches:
            watch.changed.update(dict.fromkeys(tables))

    def maintain(self) -> None:
        """Do the shard's part of the engine's background work."""
        with contextlib.suppress(FaunaError):  # the file has logged it
            self.file.catch_up_if_free()
        if self.is_image_old:
            self.renew_image()
        if self.has_offloaded:
            before, self._offloaded_count = self._offloaded_count, sum(self.count_offloaded)
            if before == self._offloaded_count:  # their clients are idle, and should not slow the writers
                self._end_offloads()

    # -- space

    @property
    def data_bytes(self) -> int:
        """Return the most that the file will take once it has the pages of its WAL."""
        return self._checkpointer.file_bytes + self._checkpointer.pages_dirty * self.settings.page_size

    def disk_bytes(self) -> int:
        """Return the size of all the shard's files."""
        return sum([path.stat().st_size for path in self.path.parent.glob(f"{self.path.stem}.*")])

    def make_room(self) -> None:
        self._checkpointer.restart_if_due()

    def empty_wal(self) -> None:
        self._checkpointer.empty()

    def shrink(self, stop: Callable[[], bool], report: Callable[[float], None], watch: Watch | None) -> None:
        from fauna.shard.sqlite.shrinking import shrink

        shrink(self, stop, report, watch)
        self.engine.restart_log(keeps_space=False)

    def freeing(self) -> contextlib.AbstractContextManager[None]:
        return self.engine.space.freeing()

    # -- the chain

    @property
    def chain(self) -> ShardChain:
        """Return the shard's chain."""
        from fauna.shard.sqlite.chain.shard_chain import ShardChain

        return ShardChain(self)

    def genesis(self) -> bytes:
        rows = list(self.reads.on_file(_READ_META, ("database",), (), None, None, None, False))
        return genesis(str(rows[0][0]) if rows else "", self.number)

    @property
    def height(self) -> int:
        """Return the height of the file's latest block, after it has caught up if that is quick."""
        with contextlib.suppress(MustMove, FaunaError):
            self.file.catch_up(inline=True)
        return self.file.height

    @property
    def time_us(self) -> int:
        """Return the time of the latest block."""
        return self.file.sealer.time_us if self.file.sealer is not None else 0

    def _read_committed(self) -> Handle:
        """Return a connection that sees the file's latest commit, for an exclusive transaction."""
        if self._committed is None:
            self._committed = self._open_reader()
        self._committed.guard.start(None, inline=False)
        return self._committed

    def sealed_at(self, gtrid: str) -> int:
        with self.chain.reading() as reader:
            headers = reader.headers_of(gtrid)
        return decode_header(headers[-1]).time_us if headers else 0

    # -- the rest

    @property
    def statistics(self) -> SqliteStatistics:
        from fauna.shard.sqlite.statistics import SqliteStatistics

        return SqliteStatistics(self)

    @property
    def position(self) -> int:
        return self.engine.position

    def paging(self) -> Paging:
        page_bytes, caches, log = self.settings.page_size, self._caches.counts(), self._checkpointer
        sealer = self.file.sealer  # unlike the file, it has the latest commits
        return Paging(
            page_bytes, caches.bytes_max // page_bytes, caches.bytes_used // page_bytes, caches.hits, caches.misses,
            caches.writes, log.pages_flushed, log.pages_dirty, sealer.height if sealer is not None else 0,
            self.engine.group.syncs.times if self is self.engine.shards[0] else 0,
        )  # fmt: skip

    def shadow(self, plan: ShadowPlan, terms: TransactionOptions, has_warned: Callable[[], bool]) -> Shadow:
        from fauna.shard.sqlite.shadow_table import ShadowTable

        return ShadowTable(self, plan, terms, has_warned, self._open_reader)

    def filled_shadow(self, plan: ShadowPlan, terms: TransactionOptions, after: FilledShadow | None = None) -> FilledShadow:
        from fauna.shard.sqlite.shadow_table import FilledTable

        assert after is None or isinstance(after, FilledTable)
        return FilledTable(self, plan, terms, after)

    def drop_left_shadows(self) -> None:
        for (name,) in list(self.autocommit_query(store.FIND_TABLES_BETWEEN, (SHADOW_IDS, INT64_MAX), inline=False)):
            with suppress(FaunaError, apsw.FullError, apsw.IOError), self.file.upkeep():
                self.file.run_own([(f'DROP TABLE "{name!s}"', ())])

    def sync(self) -> None:
        """Make the file have all commits so far, and make them durable there or in the log."""
        self.engine.sync_log()
        self.file.catch_up()
        if self.file.is_unsynced:
            self.file.sync()
        self.engine.group.check()

    def close(self) -> None:
        """Close the shard, which the engine must no longer need unless it is the shard's own."""
        if self._owns_engine:
            self.engine.close()
        elif not self._closed:
            self.engine.shards.remove(self)
            self.close_file()

    def close_file(self) -> bool:
        """Close all connections. Return whether the file has all of its commits."""
        self.rewriting.close()
        self._closed = True
        self._checkpointer.stop()
        self._reader_threads.close()
        with self.engine.latch:
            self.image.close()
        self.views.close()
        self.past.close()
        is_complete = self.file.close()
        self.pool.close()
        if self._committed is not None:
            self._committed.close()
        self._checkpointer.close(last=not self.engine.group.failed)
        return is_complete

    def _open_versions(self) -> Versions:
        from fauna.shard.sqlite.history.versions import Versions

        if self._closed:
            raise error("UNKNOWN_ERROR", "the shard is closed")
        return Versions(self.path, self._configure)

    def _open_reader(self, *, is_view: bool = False, busy: bool = False) -> Handle:
        try:
            handle = open_connection(
                self.path, self._configure, self.settings, writer=is_view, busy=busy, declare=self.past.declare,
                is_view=is_view,
            )  # fmt: skip
        except apsw.Error as raised:
            raise translate(raised) from None
        self._caches.add(handle.cache)
        return handle

    def _open_view(self, *, busy: bool = False) -> Handle:
        return self._open_reader(is_view=True, busy=busy)

    def _open_for_thread(self, collate: Configure) -> apsw.Connection:
        connection = open_for_thread(self.path, collate, self.settings)
        self._caches.add(PageCache(connection, self.settings.inline_cache_kib))
        return connection

    def _open_writer(self, path: Path) -> Handle:
        """Open the first connection, which recovers the log after a crash and checks that the file is usable."""
        try:
            handle = open_connection(path, self._configure, self.settings, writer=True, busy=True, declare=self.past.declare)
        except apsw.Error as raised:
            raise _cannot_start(path, raised) from None
        try:
            check_format(handle.connection, path)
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
