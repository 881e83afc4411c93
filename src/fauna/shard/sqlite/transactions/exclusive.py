"""Exclusive transactions, which write the shards' files themselves: DDL, and blocks that were sealed elsewhere.

While one is open, other writers of its shards wait, and readers go on. It uses a table only when no transaction has locks there.
If it must wait for that, it gives everything up and starts again, so an idle transaction delays only the DDL of its own tables.
Its changes cannot be undone in a view, so the open snapshots are pinned to views of the files as they were.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Final, NoReturn

from fauna.errors import FaunaError, error
from fauna.shard.engine_errors import EngineError
from fauna.shard.searches import Params
from fauna.shard.shard import Planned, TransactionOptions, Written
from fauna.shard.sqlite.added_columns import without_needless_scan
from fauna.shard.sqlite.errors import has_ended
from fauna.shard.sqlite.reader_pool import AnyRows
from fauna.shard.sqlite.transactions.changes import Changes
from fauna.shard.sqlite.transactions.locks import Blocked
from fauna.shard.sqlite.transactions.waits import Wait
from fauna.shard.sqlite.writer import ShardFile
from fauna.shard.stamp import Stamp
from fauna.sqltypes import MustWait, Ticket
from fauna.ticket import SharedWork, done_ticket

if TYPE_CHECKING:
    from fauna.shard.lock_report import LockWait
    from fauna.shard.sqlite.parts import EngineParts, ShardParts

READERS_WAIT_S: Final = 10.0
"""How long DDL that replaces a table waits for the transactions that have read it. After that, their reads are error 1412."""
_ROWS_PER_CHECK: Final = 64


class Exclusive:
    """Implements `shard.ExclusiveTransaction`.

    is_durable  its commit is synced before it is visible. Otherwise it is synced when its ticket is waited for
    is_private  it only creates and drops temporary tables, so the images repeat its statements and no snapshot is affected
    """

    reads_latest = True
    slots = None
    is_large = True
    upserts = False
    changes_count = locks_count = 0
    weight = 1 << 62

    def __init__(
        self, engine: EngineParts, terms: TransactionOptions, shards: Sequence[ShardParts], needs_room: bool = False
    ) -> None:
        """Begin. If it `needs_room`, it fails on a full disk like any client's commit; recovery uses what the WALs have left."""
        self._engine = engine
        self._needs_room = needs_room
        self._wanted_shards = shards
        self._shards: list[ShardParts] = []  # those that it holds
        self.terms = terms
        self.lock_wait_timeout_s = terms.lock_wait_timeout_s
        self.published: Callable[[], None] | None = None
        self.is_open = self.is_durable = True
        self.is_private = False
        self.wait: Wait | None = None
        self.waiters: list[Wait] = []
        self.tables: set[str] = set()  # those that have no other users
        self.redefined: set[str] = set()
        self.script: list[tuple[str, Params]] = []  # if it is private
        self._depth = 0
        self._readers_until_s = 0.0
        self.replaced: set[str] = set()

    @property
    def holds_lock(self) -> bool:
        return bool(self._shards)

    @property
    def written(self) -> Sequence[int]:
        return [shard.number for shard in self._shards if shard.file.has_written]

    @property
    def has_written(self) -> bool:
        return bool(self.written)

    @property
    def lock_wait(self) -> LockWait | None:
        wait = self.wait
        return wait.report() if wait is not None and wait.is_waiting else None

    def writer(self, shard: int) -> FileStatements:
        self.lock()
        return FileStatements(self, next(each for each in self._shards if each.number == shard))

    reader = writer

    @property
    def statements(self) -> FileStatements:
        return self.writer(self._wanted_shards[0].number)

    # -- locks

    def lock(self) -> None:
        if self._shards:
            return
        if not self.is_open:
            raise has_ended()
        if (wait := self.wait) is not None:
            if not wait.done():
                raise MustWait(wait)
            self.wait = None
            wait.check()
        engine, shards = self._engine, list(self._wanted_shards)
        engine.finish_deferred()
        for shard in shards:
            shard.check_writable()
        engine.take_latch(self.terms.watch, False)
        try:
            with engine.committing, engine.mutex:
                for shard in shards:
                    if shard.exclusive is not None:
                        self._wait_for(Blocked(None, (shard.exclusive,)), self.lock_wait_timeout_s)
                for shard in shards:
                    shard.exclusive = self
        finally:
            engine.latch.release()
        try:
            engine.sync_log()
            for shard in shards:
                shard.file.begin(self.terms.watch, is_durable=self.is_durable)
                self._shards.append(shard)
        except BaseException:
            self._give_up()
            raise

    def _wait_for(self, blocked: Blocked, timeout_s: float, *, is_courtesy: bool = False) -> NoReturn:
        if timeout_s <= 0:
            raise error("LOCK_WAIT_TIMEOUT")
        raise MustWait(self._engine.waits.begin(self, blocked, timeout_s, self.terms.watch, is_courtesy=is_courtesy))

    def lock_tables(self, tables: Collection[str], replaced: Collection[str] = ()) -> None:
        self.lock()
        engine, names = self._engine, set(tables) - self.tables
        if not names and not replaced:
            return
        try:
            with engine.mutex:
                engine.wanted[self] = engine.wanted.get(self, frozenset()).union(names, replaced)
                self.replaced.update(replaced)
                for shard in self._shards:
                    for table in [shard.tables[name] for name in names if name in shard.tables]:
                        if table.users:
                            self._wait_for(Blocked(table, list(table.users)), self.lock_wait_timeout_s)
                self._await_readers(replaced)
        except MustWait:
            self._give_up()
            raise
        self.tables |= names

    def _await_readers(self, tables: Collection[str]) -> None:
        now_s = time.monotonic()
        self._readers_until_s = self._readers_until_s or now_s + min(READERS_WAIT_S, self.lock_wait_timeout_s)
        for reader in list(self._engine.snapshots.values()) if tables and now_s < self._readers_until_s else ():
            if reader is not None and not reader.terms.read_only and reader.has_read(tables):
                blocked = Blocked(self._shards[0].table(min(tables)), (reader,))
                self._wait_for(blocked, self._readers_until_s - now_s, is_courtesy=True)

    def pin_snapshots(self) -> None:
        """Give each open snapshot a view of the files as they are, which it keeps."""
        for snapshot in [] if self.is_private else list(self._engine.snapshots):
            snapshot.has_views = True
            for shard in self._shards:
                view = shard.views.use(snapshot) or shard.views.open(snapshot)
                view.is_pinned = True
                shard.views.release(view)
                if snapshot not in self._engine.snapshots:  # it has been closed meanwhile
                    shard.views.take_from(snapshot)
            snapshot.is_pinned = True

    def _give_up(self) -> None:
        """Undo all that is not committed, and let others write."""
        shards, self._shards, self._depth, self.script = self._shards, [], 0, []
        self.tables, self.redefined = set(), set()
        try:
            for shard in shards:
                shard.file.end()
        finally:
            with self._engine.mutex:
                for shard in self._wanted_shards:
                    if shard.exclusive is self:
                        shard.exclusive = None
                self._engine.waits.serve(self)
            self._engine.wake()

    # -- statements

    def pause(self, retried: bool) -> None:
        if not retried:
            self.stop_waiting()

    def open_snapshot(self, inline: bool = False) -> None:
        pass

    def stop_waiting(self) -> None:
        wait, self.wait = self.wait, None
        if wait is not None:
            self._engine.waits.end(wait, "LOCK_WAIT_TIMEOUT")

    def savepoint(self, name: str) -> None:
        self.lock()
        for shard in self._shards:
            shard.file.savepoint(name)

    def rollback_to(self, name: str) -> None:
        for shard in self._shards:
            if not shard.file.in_transaction:  # SQLite has rolled it back, as it does to stop a write
                self.rollback()
                return
            shard.file.rollback_to(name)

    def release(self, name: str) -> None:
        for shard in self._shards:
            shard.file.release(name)

    def begin_statement(self) -> None:
        self.savepoint(f"statement {self._depth}")
        self._depth += 1

    def end_statement(self, *, keep: bool) -> None:
        if self._depth:
            self._depth -= 1
            if not keep:
                self.rollback_to(f"statement {self._depth}")
            self.release(f"statement {self._depth}")

    def nested_statements(self) -> AbstractContextManager[None]:
        for shard in self._shards:
            shard.file.handle.renew_cursor()
        return nullcontext()

    # -- ending

    def commit(self, stamp: Stamp | None = None) -> Ticket:
        """Commit. With several shards the first one decides; see `shard.atomic_ddl`. `stamp` replaces that of the blocks."""
        if not self.is_open:
            raise has_ended()
        engine, shards = self._engine, [shard for shard in self._shards if shard.file.has_written]
        try:
            if shards and self._needs_room:
                engine.must_have_room()
            for shard in shards:
                shard.check_writable()
                shard.file.write_ahead()
            if not self.is_private:
                with engine.latch:
                    for shard in shards:
                        shard.image.drop()
            with engine.gate.commit():
                name = self._commit(shards, stamp or Stamp(engine.clock.next_us() * (len(shards) > 1), self.terms.user))
            if self.is_private:
                with engine.latch:
                    for shard in shards:
                        shard.image.define(self.script)
        finally:
            self.rollback()
        engine.grown()
        for shard in shards:
            shard.check_writable()
        ticket: Ticket = done_ticket() if not name else _Synced(() if self.is_durable else shards, name)
        return ticket

    def _commit(self, shards: Sequence[ShardParts], stamp: Stamp) -> str:
        engine, name = self._engine, ""
        if shards:
            self.pin_snapshots()
            name = shards[0].file.commit(stamp)
        if self.published is not None:
            self.published()
        for shard in shards[1:]:
            try:
                shard.file.commit(stamp)
            except FaunaError as problem:  # its tables do not match the catalog until the next start
                shard.refuse_writes(f"a DDL statement could not be applied there: {problem}")
        names = frozenset(self.redefined.union(*[shard.file.changed for shard in shards]))
        with engine.mutex:
            engine.definitions += 1
            for shard in self._shards:
                for each in self.redefined:
                    shard.table(each).redefined_at = engine.definitions
            if shards and not self.is_private:
                self._show(shards, names)
        return name

    def _show(self, shards: Sequence[ShardParts], names: frozenset[str]) -> None:
        engine = self._engine
        engine.position = position = engine.position + 1
        tables = [shard.table(name) for shard in shards for name in names]
        for shard in shards:
            shard.changed_on_file(names, position)
        for snapshot, reader in engine.snapshots.items():
            if reader is not None and reader.has_read(self.replaced):
                snapshot.unreadable = {*snapshot.unreadable, *self.redefined}
        for table in tables:
            table.last_commit = position
            if engine.snapshots:
                table.recent.append((position, names))
        if engine.snapshots:
            engine.recent.add(Changes(), tables, position)

    def rollback(self) -> None:
        if self.is_open:
            self.is_open = False
            self.stop_waiting()
            with self._engine.mutex:
                self._engine.wanted.pop(self, None)
            self._give_up()


class _Synced(SharedWork):
    """The ticket of a commit on these shards, whose files the waiter syncs."""

    def __init__(self, shards: Sequence[ShardParts], name: str) -> None:
        def sync() -> None:
            for shard in shards:
                shard.file.sync()
            try:
                for shard in shards:
                    shard.check_writable()
            except FaunaError as problem:
                self.complete(problem)
            self.complete()

        super().__init__(sync, sync)
        self.commit = name
        if not shards:
            self.complete()


class FileStatements:
    """Implements `shard.Statements` for an exclusive transaction. The file has the latest commits, and nobody else writes."""

    def __init__(self, transaction: Exclusive, shard: ShardParts) -> None:
        self.branch = transaction
        self._file: ShardFile = shard.file
        self._settings = shard.settings

    def _must_hold(self) -> None:
        if not self.branch.holds_lock:  # it has given up in order to wait, and its statement must start again
            self.branch.lock()
            raise MustWait(done_ticket())

    def lookup(self, sql: str, params: Params = (), *, inline: bool = False) -> AnyRows:
        self._must_hold()
        return self._file.query(sql, params, self.branch.terms.watch)

    def query(self, statement: Planned, params: Params, **ignored: object) -> AnyRows:
        return self.lookup(statement.sql, params)

    def _no_packets(self, *ignored: object, **named: object) -> None:
        return None

    packets = packet_source = _no_packets

    lock_query = query

    def finds(self, lookup: Planned, params: Params, claims: Sequence[Hashable] = (), *, inline: bool) -> bool:
        return bool(self.lookup(lookup.sql, params).fetch(1))

    lock_first = finds

    def check_vacated(self, lookup: Planned, params: Params) -> None:
        pass

    def has_few(self, match: object, *, inline: bool) -> bool:
        return True

    def has_written_to(self, tables: Collection[str]) -> bool:
        return self._file.has_written

    def would_wait(self, searches: object, params: Params, *, inline: bool) -> bool:
        return False

    def lock_searches(self, searches: object, params: Params, *, inline: bool = False, shared: bool = True) -> None:
        pass

    def claim(self, table: str, keys: Sequence[Hashable], *, inline: bool = False) -> None:
        self.branch.lock_tables((table,))

    def lock_tables(self, tables: Collection[str], *, inline: bool = False) -> None:
        self.branch.lock_tables(tables)

    def write(self, sql: str, params: Params, **ignored: object) -> Written:
        transaction, file = self.branch, self._file
        self._must_hold()
        try:
            written = file.write(sql, params, transaction.terms.watch)
        except BaseException:
            if not file.in_transaction:
                transaction.rollback()
            raise
        if transaction.is_private:
            transaction.script.append((sql, params))
        elif not file.changed <= transaction.tables:
            transaction.lock_tables([name for name in file.changed if name[0] == "t"])
            transaction.tables |= file.changed
        return written

    def insert_new(self, sql: str, rows: list[Params]) -> Written:
        return Written(0, 0)

    def write_many(self, sql: str, rows: Iterable[Params], **ignored: object) -> Written:
        transaction, total = self.branch, Written(0, 0)
        transaction.begin_statement()
        kept = False
        try:
            for number, row in enumerate(rows, 1):
                watch = transaction.terms.watch
                if not number % _ROWS_PER_CHECK and watch is not None and (reason := watch.stop_reason()) is not None:
                    raise reason
                try:
                    written = self.write(sql, row)
                except EngineError as failed:
                    failed.row, failed.values = number, row
                    raise
                total.changes, total.last_rowid = total.changes + written.changes, written.last_rowid
            kept = True
        finally:
            transaction.end_statement(keep=kept)
        return total

    def raise_counter(self, table_id: int, next_value: int) -> None:
        sql = "INSERT INTO auto_increment VALUES (?1, ?2) ON CONFLICT(table_id) DO UPDATE SET next = ?2 WHERE next < ?2"
        self.write(sql, (table_id, next_value))

    def exchange(self, script: Iterable[tuple[str, Params]], tables: Collection[str]) -> int:
        raise error("UNKNOWN_ERROR", "DDL cannot exchange rows")

    def execute_ddl(self, script: Sequence[tuple[str, Params]], tables: Collection[str] = ()) -> None:
        transaction, file = self.branch, self._file
        self._must_hold()
        transaction.lock_tables(tables)
        transaction.redefined.update(tables)
        transaction.pin_snapshots()
        with file.defining(sorts=any(" INDEX " in sql for sql, _ in script)):
            for sql, params in script:
                if sql in file.prebuilt:
                    file.prebuilt[sql](sql)
                else:
                    with without_needless_scan(file.handle.connection, sql):
                        self.write(sql, params)
                    file.define(sql)
