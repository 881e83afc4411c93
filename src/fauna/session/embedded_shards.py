"""Plan execution on the shards of this process."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from fauna.catalog.slot_map import SlotMap
from fauna.execute import inserting, point_writes, scatter_gather, triggered_inserting, writing
from fauna.execute.autocommit_writes import AutocommitWriter
from fauna.execute.executor import Locking, RowsMoved
from fauna.execute.run import Counts, Run
from fauna.plan.context import StatementContext
from fauna.plan.parameters import ShardStatement
from fauna.plan.query import QueryPlan
from fauna.plan.steps import GatherAndFinish, OnOneShard, ReadStep, WriteOnShards
from fauna.plan.writing import ChangePlan, DeletePlan, InsertPlan, RowwiseUpdatePlan, UpdatePlan
from fauna.result.packets import PacketForms, Packets, PacketSource
from fauna.rowstore.table_names import TABLE_NAME, calls_routines, names_tables
from fauna.session import system_time
from fauna.session.read_ahead import read_packets_ahead
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.shard import FixedColumns, Isolation, Params, Rows, Statements, TableAccess, Transaction
from fauna.sqltypes import MustMove, Stored
from fauna.txn.statement_snapshot import reading_shards

if TYPE_CHECKING:
    from fauna.session.state import State

Args = Sequence[Stored]
_SNAPSHOT_WAIT_S = 1.0  # a read-only snapshot holds no locks


class EmbeddedShards:
    """The `execute.executor.Executor` for local shards."""

    def __init__(self, session: State) -> None:
        self._session: Final = session
        self._user: Final = f"{session.client.user}@{session.client.host}"
        self._row_run = point_writes.RowRun(
            session.supply, session.instance.numbers.auto_increments, session.must_be_current, session.diagnostics.context,
            found_rows=session.client.found_rows,
        )  # fmt: skip
        self._autocommit = AutocommitWriter(self._row_run, session.watch, self._user)

    def read(
        self, transaction: Transaction | None, step: ReadStep, statement: ShardStatement, args: Args,
        reads: Sequence[TableAccess], *, inline: bool,
    ) -> Rows:  # fmt: skip
        session = self._session
        if transaction is None and session.transactions.shares_snapshot and _reads_present(session, statement):
            if inline:
                raise MustMove
            return self._on_shared_snapshot(step, statement, args)
        if not isinstance(step, OnOneShard):
            if inline:
                raise MustMove
            return _on_several(session, transaction, step, args, reads)
        params = statement.params
        values = args if params.as_given == len(args) else params.build(args, session.supply)
        storage = session.storage
        self._pass_gate(transaction, inline=inline)
        if transaction is not None:
            rows = transaction.reader(step.shard).query(statement.sql, values, reads, inline=inline)
        else:
            rows = storage.shards[step.shard].autocommit_query(statement.sql, values, inline=inline, watch=session.watch)
        if self._used_other_slots(transaction, statement.sql):
            rows.close()
            raise RowsMoved
        states = session.statement.past_states
        return _kept(session, states, rows) if states else rows

    def _on_shared_snapshot(self, step: ReadStep, statement: ShardStatement, args: Args) -> Rows:
        session = self._session
        snapshot = session.transactions.snapshot
        try:
            transaction = snapshot.reader(partial(reading_shards, session.storage, session.watch))
            return self.read(transaction, step, statement, args, (), inline=False)
        except NoSuchObject:
            snapshot.retire()  # the next plan needs a newer one
            raise

    def packets(
        self, transaction: Transaction | None, step: OnOneShard, plan: QueryPlan, args: Args, forms: PacketForms
    ) -> Packets | None:
        session = self._session
        form = forms.packet_form(plan.columns)
        if form is None:
            return None
        statement, sort = plan.statement, plan.short_sort
        if sort is not None and sort.in_c is not None:
            statement, form.sort = sort.statement, sort.in_c
        params = statement.params
        values = args if params.as_given == len(args) else params.build(args, session.supply)
        self._pass_gate(transaction, inline=True)
        if transaction is None:
            session.transactions.end_autocommit_read()
            packets = session.storage.shards[step.shard].packets(statement.sql, values, form, session.watch)
        else:
            reads = plan.reads(args, session.supply)
            packets = transaction.reader(step.shard).packets(statement.sql, values, reads, form)
        if self._used_other_slots(transaction, statement.sql):
            raise RowsMoved
        return packets

    def packet_source(
        self, transaction: Transaction | None, step: OnOneShard, plan: QueryPlan, args: Args, forms: PacketForms
    ) -> PacketSource | None:
        session = self._session
        form = forms.packet_form(plan.columns)
        if form is None:
            return None
        sql, values = plan.statement.sql, plan.statement.params.build(args, session.supply)
        self._pass_gate(transaction, inline=False)
        if transaction is None:
            session.transactions.end_autocommit_read()
            source = session.storage.shards[step.shard].packet_source(sql, values, form, session.watch)
        else:
            source = transaction.reader(step.shard).packet_source(sql, values, plan.reads(args, session.supply), form)
        if self._used_other_slots(transaction, sql):
            if source is not None:
                source.close()
            raise RowsMoved
        if source is not None:
            read_packets_ahead(source, plan)
        return source

    def _pass_gate(self, transaction: Transaction | None, *, inline: bool) -> None:
        gate = self._session.storage.gate
        if gate is not None and (transaction is None or transaction.reads_latest):
            gate.pass_through(inline=inline)

    def _used_other_slots(self, transaction: Transaction | None, sql: str) -> bool:
        """Tell whether a query has read tables under another slot map than that of its plan."""
        session = self._session
        if session.storage.gate is None or _slots_read(session, transaction) is session.scope.slots:
            return False
        return names_tables(sql) or calls_routines(sql)

    def read_past(self, step: ReadStep, statement: ShardStatement, args: Args, *, inline: bool) -> Rows:
        session = self._session
        if not isinstance(step, OnOneShard):
            if inline:
                raise MustMove
            # All shards hold the state of that moment, regardless of current writes.
            return _rows(session, step, args, _reads_past(session))
        params = statement.params.build(args, session.supply)
        rows = session.storage.shards[step.shard].autocommit_query(statement.sql, params, inline=inline, watch=session.watch)
        return _kept(session, session.statement.past_states, rows)

    def lock_and_read(
        self, transaction: Transaction, step: ReadStep, statement: ShardStatement, args: Args,
        reads: Sequence[TableAccess], locking: Locking,
    ) -> Rows:  # fmt: skip
        session = self._session
        match, shared, inline = locking.match, locking.shared, locking.inline
        if not isinstance(step, OnOneShard):
            if inline:
                raise MustMove
            transaction.lock()
            session.must_be_current()

            fixed = {each.gather.statement.sql: each.gather.statement.fixed for each in step.gathers}

            def read(shard: int, sql: str, params: Params) -> Rows:
                _await_keys(transaction.writer(shard), fixed.get(sql, ()), params, locking)
                return transaction.writer(shard).lock_query(sql, params, reads, match=match, inline=False, shared=shared)

            return _rows(session, step, args, read, locking=True)
        params = statement.params.build(args, session.supply)
        if session.storage.gate is not None:
            transaction.writer(step.shard).branch.lock()
            session.must_be_current()
        _await_keys(transaction.writer(step.shard), statement.fixed, params, locking)
        rows = transaction.writer(step.shard).lock_query(statement.sql, params, reads, match=match, inline=inline, shared=shared)
        return _kept(session, session.statement.past_states, rows)

    def lock(self, transaction: Transaction, step: WriteOnShards) -> None:
        """Lock the shards in ascending order, as all transactions do."""
        for shard in step.shards:
            transaction.writer(shard).branch.lock()
        self._session.must_be_current()

    def write_row(
        self, transaction: Transaction, context: StatementContext, plan: InsertPlan | ChangePlan, args: Args
    ) -> Counts | None:
        run = self._row_run
        run.transaction, run.context, run.inline = transaction, context, self._session.statement.inline
        if isinstance(plan, InsertPlan):
            values = self._session.variables.values
            run.numbers_plainly = values["auto_increment_increment"] == 1 and not values["insert_id"]
            return point_writes.insert(run, plan, args)
        if isinstance(plan, UpdatePlan):
            return point_writes.update(run, plan, args)
        return point_writes.delete(run, plan, args) if isinstance(plan, DeletePlan) else None

    def change_alone(self, context: StatementContext, plan: UpdatePlan | DeletePlan, args: Args) -> Counts | None:
        run = self._row_run
        run.context, run.inline = context, self._session.statement.inline
        return self._autocommit.change(self._session.storage.shards[0].autocommit, plan, args)

    def insert_alone(
        self, context: StatementContext, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args
    ) -> Counts | None:
        session, run, writer = self._session, self._row_run, self._autocommit
        values = session.variables.values
        run.context, run.inline = context, session.statement.inline
        writer.steps_by_one = values["auto_increment_increment"] == 1
        writer.zero_is_value = "NO_AUTO_VALUE_ON_ZERO" in values["sql_mode"]
        return writer.insert(session.storage.shards[0].autocommit, plans, tail)

    def insert(self, run: Run, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args) -> Counts:
        if plans[0][0].triggered:
            return triggered_inserting.insert(run, plans, tail)
        return inserting.insert(run, plans, tail)

    def change(self, run: Run, plan: ChangePlan, args: Args, step: WriteOnShards) -> Counts:
        if isinstance(plan, UpdatePlan):
            return writing.update(run, plan, args, step)
        if isinstance(plan, DeletePlan):
            return writing.delete(run, plan, args, step)
        if isinstance(plan, RowwiseUpdatePlan):
            return writing.update_rowwise(run, plan, args)
        return writing.delete_rowwise(run, plan, args)


def _reads_present(session: State, statement: ShardStatement) -> bool:
    """Tell whether a query reads tables and no history, of which a snapshot's connection could have an outdated view."""
    return not session.statement.past_states and TABLE_NAME.search(statement.sql) is not None


def _reads_past(session: State) -> scatter_gather.Read:
    """Return a reader outside any transaction, because a transaction's connections may see outdated history."""
    shards, watch = session.storage.shards, session.watch
    return lambda n, sql, params: shards[n].autocommit_query(sql, params, inline=False, watch=watch)


def _await_keys(writer: Statements, fixed: Sequence[FixedColumns], params: Params, locking: Locking) -> None:
    """Wait for uncommitted rows that a locking read names by a unique key of a table that it locks."""
    match = locking.match
    if fixed and match is not None and not match.skips_locked:
        tables = [each.table for each in (match, *match.also)]
        writer.await_keys([each for each in fixed if each.table in tables], params, shared=locking.shared)


def _kept(session: State, states: Sequence[tuple[int, int]], rows: Rows) -> Rows:
    """Return the open rows after checking retention again.

    Retention records its limit before it removes history, so a reader that was admitted just before gets an error here.
    """
    if states:
        try:
            system_time.must_be_kept(session, states)
        except BaseException:
            rows.close()
            raise
    return rows


def _keeping(session: State, states: Sequence[tuple[int, int]], read: scatter_gather.Read) -> scatter_gather.Read:
    return lambda shard, sql, params: _kept(session, states, read(shard, sql, params))


def _slots_read(session: State, transaction: Transaction | None) -> SlotMap:
    """Return the slot map of the data that has just been read."""
    slots = transaction.slots if transaction is not None else None
    return slots if slots is not None else session.storage.catalog.slots


def _on_several(
    session: State, transaction: Transaction | None, step: GatherAndFinish, args: Args, reads: Sequence[TableAccess]
) -> Rows:  # fmt: skip
    one_by_one = False
    if transaction is not None and not transaction.reads_latest:
        transaction.open_snapshot()  # before several threads ask for it
        for each in transaction.snapshots:
            if each.provisional:
                each.open_all(reads)
        statements = transaction.reader
        # Waiting for locks or advancing snapshots involves all branches.
        one_by_one = transaction.has_written or transaction.holds_lock
        one_by_one = one_by_one or any(statements(n).branch.reads_lock for each in step.gathers for n in each.shards)
    elif transaction is not None and transaction.has_written:
        transaction.lock()  # freezes all shards, and includes this transaction's writes
        statements = transaction.writer
    else:
        storage = session.storage
        snapshot = storage.begin(
            Isolation.REPEATABLE_READ, read_only=True, lock_wait_timeout_s=_SNAPSHOT_WAIT_S, watch=session.watch
        )
        snapshot.open_snapshot()
        if _slots_read(session, snapshot) is not session.scope.slots:
            snapshot.rollback()
            raise RowsMoved
        read = partial(_query, snapshot.reader, ())
        return _rows(session, step, args, read, snapshot.rollback)
    if _slots_read(session, transaction) is not session.scope.slots:
        raise RowsMoved
    return _rows(session, step, args, partial(_query, statements, reads), locking=one_by_one)


def _query(statements: Callable[[int], Statements], reads: Sequence[TableAccess], shard: int, sql: str, params: Params) -> Rows:
    return statements(shard).query(sql, params, reads, inline=False)


def _rows(
    session: State, step: GatherAndFinish, args: Args, read: scatter_gather.Read, done: Callable[[], None] = lambda: None,
    *, locking: bool = False,
) -> Rows:  # fmt: skip
    read_past = _reads_past(session)
    states = session.statement.past_states
    if states:  # each shard's rows are opened in turn
        read, read_past = _keeping(session, states, read), _keeping(session, states, read_past)
    context = session.diagnostics.context
    run = scatter_gather.Run(
        read, args, session.supply, context, session.watch, locking, session.statement.fetch_stats, read_past
    )
    return scatter_gather.rows_of(session.instance.means, step, run, done)
