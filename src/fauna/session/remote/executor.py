"""Plan execution on a query node."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Final, cast

from fauna.errors import SqlError, error
from fauna.execute import scatter_gather
from fauna.execute.bulk_insert import BulkRows
from fauna.execute.executor import FOR_VALUE, Executor, Locking
from fauna.execute.row_buffer import buffered
from fauna.execute.run import Args, Counts, Run
from fauna.plan.parameters import ShardStatement
from fauna.plan.steps import GatherAndFinish, OnOneShard, ReadStep, WriteOnShards
from fauna.plan.writing import ChangePlan, DeletePlan, InsertPlan, RowwiseUpdatePlan, UpdatePlan, has_lax_sources
from fauna.rowstore.store import RowStore, StoreTransaction
from fauna.shard.engine_errors import NoSuchObject, PlanOutdated
from fauna.shard.shard import READ_COMMITTED, REPEATABLE_READ, Isolation, Params, Rows, Transaction
from fauna.sqltypes import MustMove, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_RESTARTS_MAX: Final = 5
_PASSES_MAX: Final = 5
_DEADLOCK: Final = 1213
_REBUILT: Final = 1412  # the table is newer than the snapshot
_Expect = Callable[[int, str, Params], None]


class RemoteRows:
    """The `execute.executor.Executor` for a row store. It has no fast paths. `writes` runs the row logic of writes."""

    def __init__(self, session: State, store: RowStore, writes: Executor) -> None:
        self._session = session
        self._store = store
        self._writes = writes
        self._restarts = 0
        self._shared_reads = 0  # the running queries on the statement's snapshot

    def read(
        self, transaction: Transaction | None, step: ReadStep, statement: ShardStatement, args: Args, *, inline: bool,
    ) -> Rows:  # fmt: skip
        session = self._session
        if inline and _reads_rows(statement):
            raise MustMove
        if inline:
            params = statement.params.build(args, session.supply)
            return session.instance.means.without_tables.query(statement.sql, params, inline=True, watch=session.watch)
        run = partial(self._read, cast("StoreTransaction | None", transaction), step, statement, args)
        with self._planned_catalog():
            if transaction is not None:
                return run()
            return self._restarting(partial(self._on_shared_snapshot, run) if session.transactions.shares_snapshot else run)

    @contextmanager
    def _planned_catalog(self) -> Iterator[None]:
        """Keep a plan on the catalog that it was made for, although the statements of its functions and triggers load newer ones.

        The store compares that catalog's tables with the latest ones, and the session plans again if they differ."""
        session, store = self._session, self._store
        scope, outer = session.scope, store.running_catalog
        store.running_catalog = scope.catalog
        try:
            yield
        finally:
            store.running_catalog = outer
            if session.scope.catalog is not scope.catalog:
                session.scope, session.scope_is_old = scope, True

    @property
    def _query_level(self) -> Isolation:
        """The level of a query's own transaction, whose fetches share one snapshot unless the client asks for dirty reads."""
        level = self._session.transactions.level
        return level if level is Isolation.READ_UNCOMMITTED else REPEATABLE_READ

    def _on_shared_snapshot(self, run: Callable[[], Rows]) -> Rows:
        """Keep the store's read transaction open until the statement ends. Later reads find it, and a write continues it."""
        snapshot = self._session.transactions.snapshot
        if not snapshot.reader(partial(self._store.reading, None, None, self._query_level)).is_open and not self._shared_reads:
            snapshot.release()
        self._shared_reads += 1
        try:
            return run()
        except (NoSuchObject, SqlError) as problem:
            is_replanned = not isinstance(problem, SqlError) or problem.errno == _REBUILT
            if is_replanned and self._shared_reads == 1:  # the next plan needs a newer snapshot
                snapshot.release()
            raise
        finally:
            self._shared_reads -= 1

    def _read(
        self, transaction: StoreTransaction | None, step: ReadStep, statement: ShardStatement, args: Args,
    ) -> Rows:  # fmt: skip
        expected: dict[tuple[str, tuple[Stored, ...]], set[int]] = {}

        def expect(shard: int, sql: str, params: Params) -> None:
            if not self._session.statement.calls:  # a stored function could write between two reads
                expected.setdefault((sql, tuple(params)), set()).add(shard)

        def read(shard: int, part: ShardStatement, params: Params) -> Rows:
            sql = part.sql
            reader, later = reading.reader(shard), expected.get((sql, tuple(params)), set()) if expected else set()
            later.discard(shard)
            with reading.also_reading(sorted(later)):
                rows = reader.pushed(part, params)
                return rows if rows is not None else reader.query(part, params, inline=False)

        def run() -> Rows:
            try:
                with _searching(reading, step):  # the reads of an autocommit write take locks
                    return self._rows(step, statement, args, read, expect)
            finally:
                reading.end_query()

        if transaction is not None and not (statement.calls or statement.reads_past):
            step = transaction.placed(step)
        shards = None if statement.calls else _shards_of(step)
        with self._store.reading(transaction, shards, self._query_level) as reading:
            if not self._store.holds_table_locks:
                reading.lock_definitions(statement.tables)
            return self._on_one_snapshot(reading, statement, run)

    def _on_one_snapshot(self, transaction: StoreTransaction, statement: ShardStatement, run: Callable[[], Rows]) -> Rows:
        """Run a query. At READ COMMITTED, repeat it until its pages are of one state; see `rowstore.query_snapshot`."""
        if transaction.isolation is not READ_COMMITTED or self._store.holds_table_locks or self._store.query_snapshot is not None:
            return run()
        from fauna.rowstore.query_snapshot import QuerySnapshot  # a standalone server never needs that module

        context = self._session.diagnostics.context
        warnings_count = context.warnings_count
        snapshot = self._store.query_snapshot = QuerySnapshot()
        try:
            rows, passes = run(), 1
            while not snapshot.confirm(transaction.missing_barrier):
                rows.close()
                if not (statement.is_pure or statement.is_repeatable):
                    raise error("READ_SEVERAL_COMMITS", "its rows have changed and it has side effects")
                if passes == _PASSES_MAX:
                    raise error("READ_SEVERAL_COMMITS", "its rows keep changing")
                context.discard_warnings(warnings_count)
                (self._session.statement.fetch_stats or []).clear()
                rows, passes = run(), passes + 1
            return rows
        finally:
            self._store.query_snapshot = None

    @contextmanager
    def one_state(self) -> Iterator[None]:
        """Raise error 1020 unless the queries inside, in a READ COMMITTED transaction, have read one state."""
        store = self._store
        if store.holds_table_locks or store.query_snapshot is not None:
            yield
            return
        from fauna.rowstore.query_snapshot import QuerySnapshot

        snapshot = store.query_snapshot = QuerySnapshot()
        try:
            yield
            transaction = cast("StoreTransaction | None", self._session.transactions.current)
            if transaction is not None and not snapshot.confirm(transaction.missing_barrier):
                raise error("READ_SEVERAL_COMMITS", "its rows have changed between two of its values")
        finally:
            store.query_snapshot = None

    def lock_and_read(
        self, transaction: Transaction, step: ReadStep, statement: ShardStatement, args: Args, locking: Locking,
    ) -> Rows:  # fmt: skip
        if locking.inline:
            raise MustMove
        remote = cast(StoreTransaction, transaction)

        def read(shard: int, part: ShardStatement, params: Params) -> Rows:
            writer = remote.writer(shard)
            if locking is FOR_VALUE and (groups := writer.pushed(part, params, shared=True)) is not None:
                return groups
            return writer.lock_query(part, params, match=locking.match, inline=False, shared=locking.shared)

        def one_pass() -> Rows:
            with _searching(remote, step):
                return self._rows(step, statement, args, read)

        run = partial(self._on_one_snapshot, remote, statement, one_pass)
        with self._planned_catalog():
            return self._restarting(run) if locking is FOR_VALUE else run()

    def _rows(
        self, step: ReadStep, statement: ShardStatement, args: Args, read: scatter_gather.Read, expect: _Expect | None = None
    ) -> Rows:
        """Return the whole result.  The shards' statements run in turn, because they share the session's SQLite connection."""
        session = self._session
        if isinstance(step, OnOneShard):
            return read(step.shard, statement, statement.params.build(args, session.supply))
        context = session.diagnostics.context
        run = scatter_gather.Run(
            read, args, session.supply, context, session.watch, True, session.statement.fetch_stats, expect=expect
        )
        with closing(scatter_gather.rows_of(session.instance.means, step, run)) as rows:
            return buffered(chain.from_iterable(iter(partial(rows.fetch, scatter_gather.BATCH_ROWS), [])))

    def read_past(self, step: ReadStep, statement: ShardStatement, args: Args, *, inline: bool) -> Rows:
        if inline:
            raise MustMove
        shards = None if statement.calls else ()  # sealed rows need no snapshot
        with self._planned_catalog(), self._store.reading(None, shards) as reading:
            return self._rows(
                step, statement, args, lambda shard, part, params: reading.reader(shard).query(part, params, inline=False)
            )

    def lock(self, transaction: Transaction) -> None:
        if self._session.statement.inline:
            raise MustMove
        self._session.must_be_current()

    def insert(self, run: Run, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args) -> Counts:
        is_repeatable = all(isinstance(rows, (list, tuple, BulkRows)) for _, rows in plans)  # unlike a client's file
        transaction = cast(StoreTransaction, run.transaction)
        outer, transaction.batches_inserts = transaction.batches_inserts, not any(_reads_between_rows(each) for each, _ in plans)
        try:
            return self._writing(run, plans[0][0], lambda: self._writes.insert(run, plans, tail), is_repeatable)
        finally:
            transaction.batches_inserts = outer

    def change(self, run: Run, plan: ChangePlan, args: Args, step: WriteOnShards) -> Counts:
        def write() -> Counts:
            with cast(StoreTransaction, run.transaction).searching_shards() if len(step.shards) > 1 else nullcontext():
                return self._writes.change(run, plan, args, step)

        return self._writing(run, plan, write, True)

    def _writing(self, run: Run, plan: InsertPlan | ChangePlan, write: Callable[[], Counts], is_repeatable: bool) -> Counts:
        if run.inline:
            raise MustMove
        transaction = cast(StoreTransaction, run.transaction)
        tables = [plan.table] if isinstance(plan, (InsertPlan, UpdatePlan, DeletePlan)) else [each.table for each in plan.targets]
        statement = self._session.statement
        if not self._session.transactions.within:
            statement.lax_sources = has_lax_sources(plan) and transaction.skip_source_locks(_names_sources(plan))
        self._store.report_lost_locks()
        self._store.temporary_writes += any(table.temporary for table in tables)
        run.reserve_ids, run.next_row_id = transaction.reserve_ids, transaction.next_row_id
        run.unique_probes = transaction.unique_probes
        run.locking_duplicates = transaction.locking_duplicates if run.shards == 1 else None
        if statement.calls:  # `lock` has compared the catalogs; DDL during a slow function matters only for the plan's tables
            run.must_be_current = _checked_by_store

        def write_all() -> Counts:
            with transaction.writing_to([table.physical for table in tables], locks_sources=statement.always_locks_sources):
                return write()

        with self._planned_catalog():
            return self._restarting(write_all) if is_repeatable else write_all()

    def _restarting[Found](self, run: Callable[[], Found]) -> Found:
        """Have the session repeat an autocommit statement after a deadlock, a failover or the rebuild of one of its tables."""
        transactions, store = self._session.transactions, self._store
        if transactions.explicit or transactions.within:
            return run()
        aborts, restarts, self._restarts = store.aborts, self._restarts, 0
        try:
            return run()
        except SqlError as problem:
            is_rolled_back = problem.errno == _DEADLOCK and store.aborts != aborts
            if restarts >= _RESTARTS_MAX or not (is_rolled_back or problem.errno == _REBUILT):
                raise
            self._restarts = restarts + 1
            raise PlanOutdated from None

    def _no_fast_path(self, *arguments: object) -> None:
        return None

    packets = packet_source = _no_fast_path


def _checked_by_store() -> None:
    """Do nothing: the row store compares a table's definition before each request."""


def _names_sources(plan: InsertPlan | ChangePlan) -> bool:
    """Tell whether a write with lax sources reads other tables itself or in stored functions, and not only in triggers."""
    if isinstance(plan, UpdatePlan) and len(plan.statement.tables) > 1:
        return True
    return isinstance(plan, InsertPlan) or plan.requirements.calls or isinstance(plan, RowwiseUpdatePlan) and plan.reads_others


def _searching(transaction: StoreTransaction, step: ReadStep) -> AbstractContextManager[None]:
    return nullcontext() if isinstance(step, OnOneShard) else transaction.searching_shards()


def _shards_of(step: OnOneShard | GatherAndFinish) -> set[int]:
    return {step.shard} if isinstance(step, OnOneShard) else {shard for each in step.gathers for shard in each.shards}


def _reads_rows(statement: ShardStatement) -> bool:
    return bool(statement.tables) or statement.reads_past


def _reads_between_rows(plan: InsertPlan) -> bool:
    return plan.requirements.calls or any(row.evaluate is not None and _reads_rows(row.evaluate) for row in plan.rows)
