"""Plan execution on the shards of this process."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, cast

from fauna.catalog.slot_map import SlotMap
from fauna.execute import scatter_gather
from fauna.execute.merging import merged
from fauna.execute.run import Counts, Run
from fauna.metrics.engine_counters import SORTED
from fauna.plan.parameters import ShardStatement
from fauna.plan.query import QueryPlan
from fauna.plan.steps import GatherAndFinish, OnOneShard, ReadStep, WriteOnShards
from fauna.plan.writing import ChangePlan, DeletePlan, InsertPlan, RowwiseUpdatePlan, UpdatePlan, has_lax_sources
from fauna.result.packets import PacketForms, Packets, PacketSource
from fauna.session import system_time
from fauna.session.read_ahead import read_packets_ahead
from fauna.shard.engine_errors import NoSuchObject, PlanOutdated
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.shard import Params, Rows, Transaction
from fauna.sqltypes import INT64_MAX, MustMove, Row, Stored
from fauna.txn.statement_snapshot import reading_shards

if TYPE_CHECKING:
    from fauna.execute.executor import Locking
    from fauna.session.state import State

Args = Sequence[Stored]


class EmbeddedShards:
    """The `execute.executor.Executor` for local shards."""

    def __init__(self, session: State) -> None:
        self._session: Final = session

    def read(
        self, transaction: Transaction | None, step: ReadStep, statement: ShardStatement, args: Args, *, inline: bool,
    ) -> Rows:  # fmt: skip
        session = self._session
        if (
            transaction is None
            and session.transactions.shares_snapshot
            and statement.tables
            and not session.statement.past_states
        ):
            if inline:
                raise MustMove
            return self._on_shared_snapshot(step, statement, args)
        if not isinstance(step, OnOneShard):
            return self._on_several(transaction, step, statement, args, inline)
        params = statement.params
        values = args if params.as_given == len(args) else params.build(args, session.supply)
        storage = session.storage
        self._pass_gate(transaction, inline=inline)
        if transaction is not None:
            rows = transaction.reader(step.shard).query(statement, values, inline=inline)
        else:
            rows = storage.shards[step.shard].query(statement, values, inline=inline, watch=session.watch)
        if self._used_other_slots(transaction, statement):
            rows.close()
            raise PlanOutdated
        states = session.statement.past_states
        return _kept(session, states, rows) if states else rows

    def _on_several(
        self, transaction: Transaction | None, step: GatherAndFinish, statement: ShardStatement, args: Args, inline: bool
    ) -> Rows:
        """Read several shards at one snapshot: the transaction's, or else one for this query."""
        session = self._session
        shards, watch = session.storage.shards, session.watch
        if inline and step.merge is None:
            raise MustMove
        if transaction is not None and not transaction.reads_latest:
            transaction.open_snapshot(inline)  # before several threads ask for it
        if transaction is not None and (transaction.holds_lock or not transaction.reads_latest and transaction.slots is None):
            from fauna.execute.executor import FOR_VALUE

            if inline:
                raise MustMove
            return self.lock_and_read(transaction, step, statement, args, FOR_VALUE)  # DDL, or SERIALIZABLE
        snapshot = session.storage.engine.open_snapshot(inline) if transaction is None or transaction.reads_latest else None

        def read(shard: int, part: ShardStatement, params: Params, inline: bool = False) -> Rows:
            if transaction is None:
                return shards[shard].query(part, params, inline=inline, watch=watch, snapshot=snapshot)
            return transaction.reader(shard).query(part, params, inline=inline, snapshot=snapshot)

        done = snapshot.close if snapshot is not None else _nothing
        try:
            if (snapshot.slots if snapshot is not None else slots_read(session, transaction)) is not session.scope.slots:
                raise PlanOutdated
            found = _merged(session, step, args, read)
            if found is None and inline:
                raise MustMove
        except BaseException:
            done()
            raise
        if found is None:
            return _rows(session, step, args, read, done)
        done()
        return MemoryRows(found)

    def _on_shared_snapshot(self, step: ReadStep, statement: ShardStatement, args: Args) -> Rows:
        session = self._session
        snapshot = session.transactions.snapshot
        try:
            transaction = snapshot.reader(partial(reading_shards, session.storage, session.watch))
            return self.read(transaction, step, statement, args, inline=False)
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
        if sort is not None:
            statement, form.sort = sort.statement, sort.in_c
        params = statement.params
        values = args if params.as_given == len(args) else params.build(args, session.supply)
        self._pass_gate(transaction, inline=True)
        if transaction is None:
            session.transactions.end_autocommit_read()
            packets = session.storage.shards[step.shard].packets(statement, values, form, session.watch)
        else:
            packets = transaction.reader(step.shard).packets(statement, values, form)
        if self._used_other_slots(transaction, statement):
            raise PlanOutdated
        return packets

    def packet_source(
        self, transaction: Transaction | None, step: OnOneShard, plan: QueryPlan, args: Args, forms: PacketForms
    ) -> PacketSource | None:
        session = self._session
        form = forms.packet_form(plan.columns)
        if form is None:
            return None
        statement, values = plan.statement, plan.statement.params.build(args, session.supply)
        self._pass_gate(transaction, inline=False)
        if transaction is None:
            session.transactions.end_autocommit_read()
            source = session.storage.shards[step.shard].packet_source(statement, values, form, session.watch)
        else:
            source = transaction.reader(step.shard).packet_source(statement, values, form)
        if self._used_other_slots(transaction, statement):
            if source is not None:
                source.close()
            raise PlanOutdated
        if source is not None:
            read_packets_ahead(source, plan)
        return source

    def _pass_gate(self, transaction: Transaction | None, *, inline: bool) -> None:
        gate = self._session.storage.gate
        if gate is not None and (transaction is None or transaction.reads_latest):
            gate.pass_through(inline=inline)

    def _used_other_slots(self, transaction: Transaction | None, statement: ShardStatement) -> bool:
        """Tell whether a query has read tables under another slot map than that of its plan."""
        session = self._session
        if session.storage.gate is None or slots_read(session, transaction) is session.scope.slots:
            return False
        return bool(statement.tables) or statement.calls or statement.reads_past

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
        self, transaction: Transaction, step: ReadStep, statement: ShardStatement, args: Args, locking: Locking,
    ) -> Rows:  # fmt: skip
        from fauna.execute.row_buffer import buffered

        session = self._session
        self.lock(transaction)

        def read(shard: int, part: ShardStatement, params: Params) -> Rows:
            return transaction.writer(shard).lock_query(
                part, params, match=locking.match, inline=locking.inline, shared=locking.shared, refreshes=locking.refreshes
            )

        if isinstance(step, OnOneShard):
            rows = read(step.shard, statement, statement.params.build(args, session.supply))
            return _kept(session, session.statement.past_states, rows)
        if locking.inline:
            raise MustMove
        with closing(_rows(session, step, args, read, locking=True)) as rows:  # all locks are taken before the first row is sent
            return buffered(chain.from_iterable(iter(partial(rows.fetch, scatter_gather.BATCH_ROWS), [])))

    def lock(self, transaction: Transaction) -> None:
        transaction.lock()
        self._session.must_be_current()

    def insert(self, run: Run, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args) -> Counts:
        from fauna.execute import inserting, triggered_inserting

        plan, transaction = plans[0][0], cast(Any, run.transaction)
        write = triggered_inserting.insert if plan.triggered else inserting.insert
        if self._session.remote is not None:  # a query node writes through this class too
            return write(run, plans, tail)
        if plan.selected is not None:
            self._choose_source_locks(plan)
        outer, transaction.upserts = transaction.upserts, plan.upsert is not None or plan.replacement is not None
        try:
            return write(run, plans, tail)
        finally:
            transaction.upserts = outer

    def change(self, run: Run, plan: ChangePlan, args: Args, step: WriteOnShards) -> Counts:
        from fauna.execute import writing

        self._choose_source_locks(plan)
        if self._session.remote is None and self._session.statement.lax_sources:
            run.semi_consistent = run.transaction.reads_latest and has_lax_sources(plan)
        if isinstance(plan, UpdatePlan):
            return writing.update(run, plan, args, step)
        if isinstance(plan, DeletePlan):
            return writing.delete(run, plan, args, step)
        if isinstance(plan, RowwiseUpdatePlan):
            return writing.update_rowwise(run, plan, args)
        return writing.delete_rowwise(run, plan, args)

    def _choose_source_locks(self, plan: InsertPlan | ChangePlan) -> None:
        transactions = self._session.transactions
        if not transactions.within and self._session.remote is None:
            self._session.statement.lax_sources = has_lax_sources(plan) and not transactions.guards_reads


def _nothing() -> None:
    pass


def _merged(session: State, step: GatherAndFinish, args: Args, read: Callable[..., Rows]) -> list[Row] | None:
    """Return the result if it needs no scratch database, and each shard gives its rows within the limits of the event loop."""
    if step.merge is None or session.statement.fetch_stats is not None or session.statement.past_states:
        return None
    (placed,), context, supply = step.gathers, session.diagnostics.context, session.supply
    part, warnings_count, rows = step.merge.statement, context.warnings_count, list[Row]()
    stats = session.watch.stats
    try:
        params = part.params.build(args, supply)
        for shard in placed.shards:
            rows += read(shard, part, params, True).fetch(INT64_MAX)
        if step.final is None or len(rows) <= supply("gather_rows_max"):
            rows = merged(step.merge, rows, args, supply)
            if step.merge.order:
                session.watch.add_stats(SORTED)
            return rows
    except MustMove:
        pass
    context.discard_warnings(warnings_count)
    session.watch.stats = stats
    return None


def _reads_past(session: State) -> scatter_gather.Read:
    """Return a reader outside any transaction, because a transaction's connections may see outdated history."""
    shards, watch = session.storage.shards, session.watch
    return lambda n, statement, params: shards[n].autocommit_query(statement.sql, params, inline=False, watch=watch)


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
    return lambda shard, statement, params: _kept(session, states, read(shard, statement, params))


def slots_read(session: State, transaction: Transaction | None) -> SlotMap:
    """Return the slot map of the data that has just been read."""
    slots = transaction.slots if transaction is not None else None
    return slots if slots is not None else session.storage.visible_slots()


def _rows(
    session: State, step: GatherAndFinish, args: Args, read: scatter_gather.Read, done: Callable[[], None] = _nothing,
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
