"""A session's transaction on a cluster with several shards."""

from __future__ import annotations

import itertools
import secrets
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import Final

from fauna.catalog.schema import Column, Table
from fauna.errors import SqlError, error
from fauna.execute.run import Counts, Probe, UniqueProbes
from fauna.plan.steps import OnOneShard, ReadStep
from fauna.rowstore.direct_writes import DirectWrite
from fauna.rowstore.row_numbers import RowNumbers
from fauna.rowstore.shards import barrier
from fauna.rowstore.shards.branch import Branch, BranchStatements
from fauna.rowstore.shards.commit import TwoPhaseCommit
from fauna.rowstore.shards.connections import ShardConnections
from fauna.rowstore.shards.deadlocks import Connection
from fauna.rowstore.shards.missed_moves import Moves, Search
from fauna.rowstore.shards.parallel_reads import SHARDS_AT_ONCE, ParallelReads
from fauna.rowstore.shards.pinned_tables import PinnedTables
from fauna.rowstore.shards.recovery import intact_or_error
from fauna.rowstore.shards.redo_log import CHARACTERS_MAX
from fauna.rowstore.shards.schema import BARRIER
from fauna.rowstore.statements import lacks_value
from fauna.rowstore.steps import MAY_BLOCK, Steps, all_of, finish
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.shard import Isolation, Params
from fauna.sqltypes import MustMove, Stored, Ticket
from fauna.ticket import done_ticket

_UNCHECKED_MAX: Final = 4096
READING_CONSISTENTLY: Final = (Isolation.READ_COMMITTED, Isolation.REPEATABLE_READ)
_Lookup = tuple[str, tuple[Stored, ...]]


class ShardedTransaction:
    """A `shard.Transaction` with a branch on each shard that it uses. Locks are MariaDB's, so most hooks do nothing.

    age       its start time with random digits appended, by which a deadlock's victim is chosen
    search    the running statement's locking scans, if a row could move past them
    expected  the shards of its snapshot; None for all that are up
    """

    holds_lock = False
    lock_wait = None
    locks_count = 0
    upserts = False
    slots = None

    def __init__(self, store: ShardConnections, isolation: Isolation, lock_wait_timeout_s: float, *, alone: bool) -> None:
        self.store = store
        self.node = store.node
        self.isolation = isolation
        self.alone = alone
        self.lock_wait_timeout_s = lock_wait_timeout_s
        self.published: Callable[[], None] | None = None
        self.age = time.time_ns() * 1000 + secrets.randbelow(1000)
        self.expected: Collection[int] | None = None
        self.batches_inserts = False
        self.pinned = PinnedTables(store, self.abort)
        self.parallel = ParallelReads(store.watch)
        self._unused = itertools.count(1)
        self.numbers: list[RowNumbers] = []
        self._branches: dict[int, Branch] = {}
        self._savepoints: list[str | None] = []
        self._targets: Collection[str] = ()
        self._snapshot: Collection[int] | None = None
        self._read_first: Sequence[int] = ()  # the first shard that a query has named
        self._slots_version = 0  # of the snapshot
        self._catalog_before = store.catalog  # the latest one before the snapshot
        self._used: dict[int, int] = {}  # the shards that it has read with locks or written, and their generations before that
        self._unchecked: dict[_Lookup, set[int]] = {}  # the unique values that the running statement has found free, and where
        self._highest_ids: dict[int, tuple[Table, int]] = {}
        self.search: Search | None = None
        self.moves = Moves(self.node.counters)
        self._ended = False

    # ── branches ──

    def branch(self, shard: int) -> Branch:
        branch = self._branches.get(shard)
        if branch is None:
            if self._ended:
                raise error("TRANSACTION_LOST")
            for _ in range(len(self.numbers), max(self.node.shards.count, shard + 1)):
                self.numbers.append(RowNumbers(self._unused, self.numbers))
            branch = self._branches[shard] = Branch(self, shard)
            for name in self._savepoints:
                branch.savepoint(name)
        branch.targets, branch.batches_inserts = self._targets, self.batches_inserts
        branch.lock_wait_timeout_s = self.lock_wait_timeout_s
        return branch

    def all_branches(self) -> Sequence[Branch]:
        return [self.branch(shard) for shard in range(self.store.planned_catalog.slots.shards)]

    def reader(self, shard: int) -> BranchStatements:
        return self.branch(shard).reader(shard)

    def writer(self, shard: int) -> BranchStatements:
        return self.branch(shard).writer(shard)

    def _complete(self, steps: Steps[object]) -> None:
        self.store.server.complete(steps)

    def use(self, shard: int) -> None:
        """Note that the transaction is about to depend on the latest state of a shard."""
        if shard not in self._used:
            self._used[shard] = self.node.recovery.generation(shard)

    def locking_connections(self, besides: int) -> tuple[Connection, ...]:
        branches = [branch for shard, branch in self._branches.items() if shard != besides and shard in self._used]
        return tuple([(branch.shard, branch.server.thread) for branch in branches if branch.begun])

    @property
    def is_open(self) -> bool:
        if not self._ended and not all(branch.is_open for branch in self._branches.values()):
            self.rollback()
        return not self._ended

    @property
    def is_large(self) -> bool:
        """Return True if ending the transaction needs a request, which the event loop cannot wait for."""
        return bool(self._used) or any(branch.begun for branch in self._branches.values())

    @property
    def has_written(self) -> bool:
        return any(branch.has_written for branch in self._branches.values())

    @property
    def written(self) -> Sequence[int]:
        return [branch.shard for branch in self.writers() if branch.written]

    @property
    def changes_count(self) -> int:
        return sum([branch.changes_count for branch in self._branches.values()])

    @property
    def locking_duplicates(self) -> None:
        """Return None: a conflicting row may be on another shard, so an upsert must search first."""
        return None

    @property
    def reads_latest(self) -> bool:
        return self.isolation < Isolation.REPEATABLE_READ

    # ── snapshots ──

    @property
    def has_snapshot(self) -> bool:
        return self._snapshot is not None

    def may_read(self, shard: int) -> bool:
        """Tell whether the snapshot is open, and was not chosen to leave this shard out."""
        return self._snapshot is not None and (self.expected is None or shard in self._snapshot)

    def before_consistent_read(self, shard: int) -> None:
        if self.isolation is not Isolation.REPEATABLE_READ:
            return
        self.open_snapshot(needed=shard)
        if self._slots_version != self.store.planned_catalog.slots.version:
            if self.alone:
                raise NoSuchObject("rows have moved to other shards")
            raise self.abort(error("ROLLED_BACK_ON_SHARDS", "rows have moved to other shards since its snapshot"))
        if shard in (self._snapshot or ()):
            return
        if self.expected is not None and not self.alone:
            self.store.needs_all_shards = True
            raise self.abort(error("ROLLED_BACK_ON_SHARDS", "it read a second shard, with single_shard_snapshots on"))
        self.branch(shard).control("DO 0")  # if it is still down, its error says so
        raise self.abort(error("SNAPSHOT_LACKS_SHARD", shard))

    def placed(self, step: ReadStep) -> ReadStep:
        """Read copies on a shard that is in use anyway, and choose the shards of the snapshot that the query may open."""
        return self.placed_on(step) if isinstance(step, OnOneShard) and not self.alone else step

    def placed_on(self, step: OnOneShard) -> OnOneShard:
        if step.is_any:
            homes = [each for each in (*self._read_first, *self._used) if self._snapshot is None or each in self._snapshot]
            if not homes:
                return step
            step = OnOneShard(homes[0])
        self._read_first = self._read_first or (step.shard,)
        if self._snapshot is None and self.store.settings["single_shard_snapshots"] and not self.store.needs_all_shards:
            self.expected = (step.shard,) if set(self._used) <= {step.shard} else None
        return step

    def covering(self, shards: Sequence[int], tables: Sequence[Table]) -> Steps[bool]:
        """Open the snapshot for a query, and tell whether these shards can answer it with any of their indexes."""
        if self._snapshot is None and self.isolation is Isolation.REPEATABLE_READ:
            yield from self._opening_snapshot(shards[0])
        return self._covers(shards, tables)

    def _covers(self, shards: Sequence[int], tables: Sequence[Table]) -> bool:
        if self.isolation is not Isolation.REPEATABLE_READ:
            return True
        if self._slots_version != self.store.planned_catalog.slots.version or not set(shards) <= set(self._snapshot or ()):
            return False
        return all(self.indexes_before_snapshot(table) is None for table in tables)

    def joining(self, shard: int, tables: Sequence[Table]) -> Steps[bool]:
        """Open the snapshot and begin the branch, and return `is_ready_for`."""
        if (yield from self.covering((shard,), tables)) and not self.branch(shard).begun:
            yield from self.branch(shard).controlling("DO 0")
        return self.is_ready_for(shard, tables)

    def is_ready_for(self, shard: int, tables: Sequence[Table]) -> bool:
        """Tell whether a client's own text of a consistent read may run on the branch's connection."""
        return self.is_open and shard in self._branches and self._branches[shard].begun and self._covers((shard,), tables)

    def open_snapshot(self, inline: bool = False, needed: int | None = None) -> None:
        if self._snapshot is None and self.isolation is Isolation.REPEATABLE_READ:
            self._complete(self._opening_snapshot(needed))

    def _opening_snapshot(self, needed: int | None) -> Steps[None]:
        """Take the snapshots of all shards at one moment, because a later one could show half of another transaction."""
        self._slots_version, self._catalog_before = self.store.planned_catalog.slots.version, self.store.catalog
        self.store.needs_all_shards &= self.alone
        shards = self.shards_to_read(self.expected, needed)
        if len(shards) > 1 or needed is None:
            branches = [self.branch(shard) for shard in shards]

            def opening() -> Steps[bool]:
                yield from all_of([each.controlling(f"SELECT id FROM {BARRIER} LIMIT 1") for each in branches])
                return True

            def if_connected() -> Steps[bool]:
                return all(each.server.thread for each in branches) and (yield from opening())

            # Getting a connection may take long, which it must not under the barrier.
            yield from all_of([each.controlling("DO 0") for each in branches if not each.server.thread])
            try:
                if self.store.barred or not (yield from self.node.barriers.sharing(shards, if_connected)):
                    yield MAY_BLOCK
                    self._complete(all_of([each.controlling("DO 0") for each in branches if not each.begun]))
                    with self.barrier(shards):
                        self._complete(opening())
            except SqlError as problem:  # some shards may have their snapshot, and would keep it
                yield MAY_BLOCK
                raise self.abort(problem) from None
        self._snapshot = shards

    def indexes_before_snapshot(self, table: Table) -> Collection[str] | None:
        """Return the lower-case names of the indexes that are older than the snapshot, or None if all on the shards are."""
        if self._snapshot is None:
            return None
        is_building = self.store.may_build_indexes  # read first, because a finished build is in the catalog by then
        before, latest = self._catalog_before.table_by_id(table.id), self.store.catalog.table_by_id(table.id)
        if before is None or latest is None or not is_building and (latest is before or latest.indexes == before.indexes):
            return None
        return {index.name.lower() for index in before.indexes if index in latest.indexes}

    def shards_to_read(self, known: Collection[int] | None, needed: int | None = None) -> Collection[int]:
        shards = self.node.shards
        return known if known is not None else [each for each in range(shards.count) if each == needed or shards.is_up(each)]

    @contextmanager
    def barrier(self, shards: Collection[int]) -> Iterator[None]:
        """Hold the barrier of these shards. A query in a stored function shares that of the query that calls it."""
        node, store, outer = self.node, self.store, self.store.barred
        with barrier.held(node.shards, node.recovery, set(shards) - outer, self.lock_wait_timeout_s, store.watch.stop_reason):
            store.barred = outer.union(shards)
            try:
                yield
            finally:
                store.barred = outer

    def missing_barrier(self, shards: Collection[int]) -> AbstractContextManager[None] | None:
        return None if set(shards) <= self.store.barred else self.barrier(shards)

    @property
    def reads_with_locks(self) -> bool:
        return self.alone and bool(self._targets)

    def also_reading(self, shards: Sequence[int]) -> AbstractContextManager[None]:
        if not shards or self.reads_with_locks or self.isolation is Isolation.SERIALIZABLE:  # locks are taken in shard order
            return nullcontext()
        return self.parallel.also_on([self.branch(shard) for shard in shards[: SHARDS_AT_ONCE - 1]])

    def lock_definitions(self, names: Collection[str]) -> None:
        """Do nothing: on several shards, no table is rebuilt beside writers."""

    def end_query(self) -> None:
        self.parallel.clear()

    # ── rows that change shards ──

    @contextmanager
    def searching_shards(self) -> Iterator[None]:
        """Run a statement that may lock rows on several shards. Raise error 1213 if a row may have moved past it."""
        if self.search is not None or not self.reads_latest:
            yield
            return
        search = self.search = Search(self.node.counters)
        try:
            yield
        finally:
            self.search = None
        if search.may_have_missed():
            raise self.abort(error("ROLLED_BACK_ON_SHARDS", "another one has moved a row between the shards that it searched"))
        self._count_moves()

    def _count_moves(self) -> None:
        """Raise the move counters, but not during a search, which would take its own moves for another transaction's."""
        if self.search is None:
            self.moves.count()

    # ── writes ──

    def skip_source_locks(self, has_sources: bool) -> bool:
        """Return False: without locks, a write could read half of another transaction."""
        return False

    @contextmanager
    def writing_to(self, targets: Collection[str], *, locks_sources: bool) -> Iterator[None]:
        """Run a write statement on the tables with these physical names. A branch locks sources in any case.

        The checks that follow the last row can fail too, so the statement's savepoint encloses them."""
        outer, kept = (self._targets, self._unchecked), False
        has_savepoint = not self.alone or bool(self._savepoints)  # otherwise a failure ends the transaction
        self._targets, self._unchecked = targets, {}
        if has_savepoint:
            self.begin_statement()
        try:
            yield
            self._check_unique_values(len(self._unchecked))
            self.raise_counters()
            self._count_moves()
            kept = True
        finally:
            self._targets, self._unchecked = outer
            for branch in self._branches.values():
                branch.targets = self._targets
            if has_savepoint:
                self.end_statement(keep=kept)

    def writing_directly(self, write: DirectWrite, check: Callable[[], None]) -> Steps[Counts | None]:
        """Run a direct write as a whole statement, and commit if the transaction is that statement's own.

        Return None if MariaDB has refused it; nothing is changed then. `check` is as in `Server.run`."""
        recovery, branch = self.node.recovery, self.branch(write.shard)
        if write.shard not in recovery.generations:
            yield MAY_BLOCK
        self.use(write.shard)
        counts = yield from branch.writing_directly(write, check, self._guard(branch) if self.alone else "")
        if not self.alone:
            if self.moves.uncounted:
                yield MAY_BLOCK
                try:
                    self._count_moves()
                except SqlError as problem:  # a direct write has no savepoint
                    raise self.abort(error("STOPPED_WITH_TRANSACTION", problem.message)) from None
            if not branch.redo.is_complete:
                yield MAY_BLOCK
                self.must_fit()
        elif counts is None or branch.has_committed:
            yield from self.ending("ROLLBACK" if counts is None else "COMMIT")
        else:
            yield from self.committing()
        return counts

    def _guard(self, branch: Branch) -> str:
        """Return the query that can replace `_validating` in the request that commits this branch, or "" if there is none."""
        if self.isolation not in READING_CONSISTENTLY or [*self._used] != [branch.shard] or not branch.has_read_nothing:
            return ""
        version = self.node.shards.version  # no newer than the catalog that `may_commit` sees
        is_plain = self.pinned.may_commit() and not self.store.holds_table_locks
        return intact_or_error(self._used[branch.shard], version) if is_plain else ""

    @property
    def unique_probes(self) -> UniqueProbes | None:
        return self

    def are_free(self, probes: Sequence[Probe]) -> bool:
        by_shard: dict[int, list[tuple[str, Params]]] = {}
        for shard, sql, params in probes:
            by_shard.setdefault(shard, []).append((sql, params))
        return all(self.writer(shard).are_free(lookups) for shard, lookups in by_shard.items())

    def check_again(self, shard: int, sql: str, params: Params) -> None:
        """Have the statement look a unique value up again once it has written it.

        Two transactions can both find a value free and write it on different shards. Then at least one finds the other's."""
        self._unchecked.setdefault((sql, tuple(params)), set()).add(shard)
        if len(self._unchecked) > _UNCHECKED_MAX:
            self._check_unique_values(_UNCHECKED_MAX // 2)  # not the latest, whose row is not written yet

    def _check_unique_values(self, count: int) -> None:
        everywhere = range(self.node.shards.count)
        due = dict(itertools.islice(self._unchecked.items(), count))
        are_free = self.are_free([(shard, *lookup) for lookup, shards in due.items() for shard in shards])
        for sql, params in due:
            shards = self._unchecked.pop((sql, params))
            if not are_free and any(self.writer(shard).has_value(sql, params) for shard in shards):
                if sum([self.writer(shard).has_value(sql, params) for shard in everywhere]) > 1:
                    raise self.abort(error("ROLLED_BACK_ON_SHARDS", "another one has written the same unique value"))

    def must_fit(self) -> None:
        if sum([not branch.redo.is_complete for branch in self._branches.values()]) > 1:
            self.rollback()
            raise error("TOO_LARGE_FOR_SHARDS", CHARACTERS_MAX >> 20)

    def note_id(self, table: Table, value: int) -> None:
        """Note a value that was written to an AUTO_INCREMENT column."""
        self._highest_ids[table.id] = table, max(value, self._highest_ids.get(table.id, (table, 0))[1])

    def raise_counters(self) -> None:
        """Raise the shared AUTO_INCREMENT counters past the noted values."""
        while self._highest_ids:
            self.node.counters.raise_past(*self._highest_ids.popitem()[1])

    def reserve_ids(self, table: Table, columns: Sequence[Column], row: Sequence[Stored], count: int, lowest: int) -> int:
        """Reserve consecutive AUTO_INCREMENT values, as `rowstore.statements.Transaction.reserve_ids` does."""
        if lacks_value(columns, row):
            return 0
        self.pinned.await_ddl(table)
        self.raise_counters()
        settings = self.store.settings
        step, offset = settings["auto_increment_increment"], settings["auto_increment_offset"]
        return self.node.counters.reserve(table, count, lowest, step, offset)

    def next_row_id(self, table: Table) -> int:
        return self.node.counters.row_id() if table.row_key else next(self._unused)

    # ── savepoints ──

    def savepoint(self, name: str | None) -> None:
        self._savepoints.append(name)
        for branch in self._branches.values():
            branch.savepoint(name)

    def _position(self, name: str | None) -> int:
        return max([place for place, each in enumerate(self._savepoints) if each == name])

    def rollback_to(self, name: str | None) -> None:
        del self._savepoints[self._position(name) + 1 :]
        try:
            for branch in self._branches.values():
                branch.rollback_to(name)
        except BaseException:
            self.rollback()
            raise

    def release(self, name: str | None) -> None:
        del self._savepoints[self._position(name) :]
        for branch in self._branches.values():
            branch.release(name)

    def begin_statement(self) -> None:
        self.savepoint(None)

    def end_statement(self, *, keep: bool) -> None:
        if self.is_open and not keep:
            self.rollback_to(None)
        if self.is_open:
            self.release(None)

    # ── the end ──

    def commit(self) -> Ticket:
        if self.is_open and self.is_large:
            self._complete(self.committing())
        elif self.is_open:  # it needs no request
            finish(self.committing())
        return done_ticket()

    def committing(self) -> Steps[None]:
        """Commit the open transaction, or roll it back and raise the reason."""
        writers = self.writers()
        commit = TwoPhaseCommit(self.node.shards, self.node.recovery, writers) if len(writers) > 1 else None
        try:
            if len(writers) == 1 and not self.alone and (guard := self._guard(writers[0])):
                yield from writers[0].committing_after(guard)
            if commit is not None:
                yield from commit.running(self._validating())
            elif not any(branch.has_committed for branch in writers):
                yield from self._validating()
                if writers:
                    yield from writers[0].committing()
            yield from self.ending("COMMIT")
        except Exception:
            yield MAY_BLOCK
            self.rollback()
            if commit is not None:
                yield from commit.completing_orphans()
            raise
        if commit is not None:
            yield from commit.completing_orphans()

    def writers(self) -> Sequence[Branch]:
        return [branch for _, branch in sorted(self._branches.items()) if not branch.redo.is_empty]

    def tables(self) -> Collection[int]:
        return self.pinned.ids

    def validate(self) -> None:
        self._complete(self._validating())

    def _validating(self) -> Steps[None]:
        """Check, while all locks are held, that what the transaction has read with them was the committed state."""
        yield from self.node.recovery.checking(self._used, self.rollback)
        if self._used and not self.pinned.may_commit():
            raise error("ROLLED_BACK_ON_SHARDS", "a table that the transaction uses is being altered")
        locking = [branch for shard, branch in self._branches.items() if shard in self._used and branch.begun]
        # A lost connection has lost its locks.
        yield from all_of([branch.controlling("DO 0") for branch in locking if branch.redo.is_empty])

    def abort(self, reason: SqlError) -> SqlError:
        """Roll back in the middle of a statement, and return the error to raise."""
        self.store.own_aborts += 1
        self.rollback()
        return reason

    def rollback(self) -> None:
        if self._ended:
            return
        self._ended = True
        if any(branch.begun for branch in self._branches.values()):
            with suppress(MustMove, SqlError):  # the branches then give up their connections
                self._complete(self._rolling_back())
        self._end("ROLLBACK")

    def _rolling_back(self) -> Steps[object]:
        return all_of([branch.rolling_back() for branch in self._branches.values() if branch.begun])

    def ending(self, statement: str) -> Steps[None]:
        """Roll back the branches that are open, and end the temporary tables' transaction with this statement."""
        self._ended = True
        yield from self._rolling_back()
        if self.store.local is not None:
            yield MAY_BLOCK
        self._end(statement)

    def _end(self, statement: str) -> None:
        """End the temporary tables' transaction, and roll back the branches that are still open."""
        local = self.store.local
        self._savepoints.clear()
        for branch in self._branches.values():
            branch.rollback()
        if local is not None and local.in_transaction:
            local.control(statement)

    # ── hooks of the session ──

    def pause(self, retried: bool = False) -> None:
        for each in self.numbers:
            each.clear()

    def nested_statements(self) -> AbstractContextManager[None]:
        return nullcontext()

    def lock(self) -> None:
        pass
