"""Execution of a plan: its transaction, its statement context and its result."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence, Sized
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import MASK, Catalog, Column, Table
from fauna.errors import SqlError, error
from fauna.execute.run import Counts, Run
from fauna.execute.triggers import no_triggers
from fauna.metrics.engine_counters import SORTED
from fauna.plan.context import StatementContext, this_thread
from fauna.plan.parameters import ShardStatement
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan, ShortSort
from fauna.plan.steps import ON_FIRST, OnOneShard, ReadStep, to_read, to_write
from fauna.plan.writing import ChangePlan, DeletePlan, InsertPlan, RowwiseDeletePlan, RowwisePlan, RowwiseUpdatePlan, UpdatePlan
from fauna.result import Result
from fauna.result.packets import PacketForms, Packets
from fauna.session import reading, system_time, table_access
from fauna.session.accounts.names import lacks
from fauna.session.audit import hooks
from fauna.session.ddl import lost_temporary_tables
from fauna.session.failures import located, without_hidden_tables
from fauna.session.function_calls import begin_calls, must_not_be_used
from fauna.session.privileges.check import must_hold_all
from fauna.session.read_ahead import buffered_rows
from fauna.session.status.session_counters import change_of, rows_matched
from fauna.shard.engine_errors import EngineError, NoSuchObject, Overflow, UniqueViolation
from fauna.shard.shard import LATEST, READ_COMMITTED, Rows, Transaction
from fauna.sql import user_variables
from fauna.sql.bind.security.row_policies import policies_for, updates_hidden_rows
from fauna.sql.runtime.narrow import NarrowOverflow
from fauna.sql.user_variables import kept
from fauna.sqltypes import CHARS, MustMove, ResultColumn, Row, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

BATCH_ROWS: Final = 512
INLINE_ROWS_MAX: Final = 64  # of an INSERT that runs on the event loop
_TRIGGERED_ROW_COST: Final = 8  # in plain rows
_BULK_ROWS_MIN: Final = 100  # smaller writes are too slow to outrun the sampling of statistics
FIRST: Final = (SINGLE_SHARD,)
Args = Sequence[Stored]


def run(session: State, plan: Plan, args: Args, forms: PacketForms | None = None) -> Result:
    """Run `plan` once.  With `forms`, a query's result may be returned as packets."""
    if session.instance.statistics.bulk_rows and (not isinstance(plan, InsertPlan) or plan.selected is not None):
        update_statistics(session)
    if isinstance(plan, QueryPlan):
        result = query(session, plan, args, forms) if not plan.requirements.hashes else _with_known_hashes(session, plan, args)
        session.status_counters.count("Com_select")
        return result
    if isinstance(plan, InsertPlan):
        return insert(session, [(plan, (args,))])
    return change(session, plan, args)


def update_statistics(session: State) -> None:
    """Sample the tables that have just been loaded, before a statement has to choose among a table's indexes."""
    current, statistics = session.transactions.current, session.instance.statistics
    if not statistics.is_behind() or session.transactions.within or current is not None and current.written:
        return
    if session.storage.engine.has_large_changes:  # the samples would wait for their commit
        return
    if session.statement.inline:
        raise MustMove
    statistics.catch_up()


# ── queries ──────────────────────────────────────────────────────────────────────────────────────────────────────


def query(session: State, plan: QueryPlan, args: Args, forms: PacketForms | None = None) -> Result:
    if not plan.requirements.calls:
        return _query(session, plan, args, forms)
    with session.transactions.snapshot:  # a query that calls functions is read to its end before it returns
        return _query(session, plan, args, forms)


def _query(session: State, plan: QueryPlan, args: Args, forms: PacketForms | None) -> Result:
    if session.security.audited:
        hooks.planned(session, plan)
    if plan.requirements.held_by is not session.security.granted_privileges:
        must_hold_all(session, plan.requirements)
    if session.table_locks.active or plan.locking and table_access.is_restricted(session):
        table_access.check_plan(session, plan.requirements, writes=bool(plan.locking) and not plan.shared)
    if session.variables.values["max_execution_time"]:
        _limit_time(session)
    if plan.locking:
        session.must_be_writable()  # its locks would block a follower from applying blocks
    if plan.requirements.calls:
        session.statement.selects |= not session.transactions.within
        begin_calls(session, plan)
    context = session.new_context(storing=False, keeps_warnings=not plan.opens_tables)
    for condition, *parts in plan.notes:
        context.warn(condition, *parts)
    if plan.sequences:
        session.sequences_ready(plan.sequences)
    inline = session.statement.inline
    sort = plan.short_sort if inline else None
    statement = plan.statement if sort is None else sort.statement
    if plan.past:
        system_time.check_gaps(session)
        return _past_query(session, plan, statement, args, sort)
    transactions = session.transactions
    transaction = transactions.for_locking() if plan.locking else transactions.for_reading(tables=bool(plan.tables))
    if not plan.tables and not plan.locking:
        if plan.sequences:
            transactions.count_as_read()
        if not (statement.is_repeatable and transactions.level is READ_COMMITTED):
            transaction = None  # it must not open the snapshot; on a cluster, READ COMMITTED functions need it to share theirs
    if plan.distribution is None:
        step: ReadStep = ON_FIRST
    else:
        shards = session.scope.slots.shards
        step = to_read(plan.distribution, args, session.supply, shards, in_transaction=transaction is not None)
        if not isinstance(step, OnOneShard):
            sort, statement = None, plan.statement
    if forms is not None and plan.in_c and isinstance(step, OnOneShard):
        warnings, count = len(context.warnings), context.warnings_count
        result = _in_c(session, transaction, step, plan, args, forms)
        if result is not None:
            return result
        del context.warnings[warnings:]  # the arguments are converted again and repeat these warnings
        context.warnings_count = count
    found_rows = None
    if plan.count is not None and plan.requirements.assigns:  # both passes must start from the same user variables
        saved = session.variables.save()
        found_rows = _counted_rows(session, transaction, plan, args)
        session.variables.restore(saved)
    if transaction is None:
        if plan.tables:
            rows = _in_autocommit(session, statement, step, args)
        else:
            params = statement.params.build(args, session.supply)
            rows = session.instance.means.without_tables.query(statement.sql, params, inline=inline, watch=session.watch)
    else:
        rows = _in_transaction(session, transaction, plan, statement, step, args)
    if plan.count is not None:
        session.diagnostics.found_rows = _counted_rows(session, transaction, plan, args) if found_rows is None else found_rows
    if plan.into:
        return _into(session, plan, rows)
    if plan.sequences or plan.requirements.calls or plan.locking and not session.transactions.explicit:
        return _all_at_once(session, plan, rows, context, args)
    return result_of(session, plan, rows, context, args, sort)


def _limit_time(session: State) -> None:
    """Apply MySQL's max_execution_time, in milliseconds, to a client's own SELECT."""
    if session.bodies.frame is None:
        deadline_s = time.monotonic() + session.variables.values["max_execution_time"] / 1000
        session.watch.deadline_s = min(session.watch.deadline_s or deadline_s, deadline_s)


def _with_known_hashes(session: State, plan: QueryPlan, args: Args) -> Result:
    """Run a query that compares hashes to its end before replying; a long result is then read again."""
    if plan.requirements.calls:  # a second run would repeat the functions' writes
        with session.hashes.at_once():
            return query(session, plan, args)
    with session.hashes.ahead():
        result = query(session, plan, args)
        listed = list(islice(result.rows, BATCH_ROWS))
        if len(listed) == BATCH_ROWS:
            for _ in result.rows:
                pass
    if len(listed) == BATCH_ROWS:
        return query(session, plan, args)
    session.hashes.forget()
    result.rows, result.ready = iter(listed), True
    return result


def _past_query(session: State, plan: QueryPlan, statement: ShardStatement, args: Args, sort: ShortSort | None) -> Result:
    """Run a historical query, whose result is the same in every transaction."""
    session.transactions.must_open_tables()
    session.transactions.end_autocommit_read()
    executor, shards = session.executor, session.scope.slots.shards
    step = to_read(plan.distribution, args, session.supply, shards)
    rows = executor.read_past(step, statement, args, inline=session.statement.inline)
    if plan.count is not None:
        step = to_read(plan.count_distribution, args, session.supply, shards)
        counted = executor.read_past(step, plan.count, args, inline=False)
        session.diagnostics.found_rows = int(next(counted)[0])  # type: ignore[arg-type]
        counted.close()
    if plan.into:
        return _into(session, plan, rows)
    if plan.sequences:
        return _all_at_once(session, plan, rows, session.diagnostics.context, args)
    return result_of(session, plan, rows, session.diagnostics.context, args, sort)


def _in_autocommit(session: State, statement: ShardStatement, step: ReadStep, args: Args) -> Rows:
    """Start a query that consumes SET TRANSACTION, unless the attempt is abandoned and will be repeated."""
    try:
        rows = session.executor.read(None, step, statement, args, inline=session.statement.inline)
    except SqlError:
        session.transactions.end_autocommit_read()
        raise
    session.transactions.end_autocommit_read()
    return rows


def _in_transaction(
    session: State, transaction: Transaction, plan: QueryPlan, statement: ShardStatement, step: ReadStep, args: Args
) -> Rows:
    try:
        if plan.locking:
            from fauna.session import locking_reads

            return locking_reads.read(session, transaction, plan, args)
        return session.executor.read(transaction, step, statement, args, inline=session.statement.inline)
    except EngineError as problem:
        if isinstance(problem, (NoSuchObject, Overflow)):
            raise
        raise problem.sql_error() from None


def _counted_rows(session: State, transaction: Transaction | None, plan: QueryPlan, args: Args) -> int:
    """Return the value of FOUND_ROWS() under SQL_CALC_FOUND_ROWS."""
    from fauna.execute.executor import Locking
    from fauna.session import locking_reads

    assert plan.count is not None
    if transaction is not None and locking_reads.counts_latest(session, plan):
        rows = reading.lock_and_read(session, transaction, plan.count, plan.count_distribution, args, Locking(LATEST))
    else:
        rows = reading.read(session, transaction, plan.count, plan.count_distribution, args)
    return int(list(rows)[0][0])  # type: ignore[arg-type]


def _all_at_once(session: State, plan: QueryPlan, rows: Rows, context: StatementContext, args: Args) -> Result:
    """Read all rows before replying: sequence values may run out, and statement-level locks must be released."""
    listed: list[Row] = []
    while batch := rows.fetch(BATCH_ROWS):
        listed += batch
    session.sequences_moved()
    durable = session.transactions.end_statement()
    session.diagnostics.keep_insert_id(context)
    session.diagnostics.row_count = -1
    if plan.count is None:
        session.diagnostics.found_rows = plan.found_rows(len(listed), args, session.supply)
    return Result(plan.columns, iter(listed), warnings=context.warnings_count, status=session.status, ready=True, durable=durable)


def result_of(
    session: State, plan: QueryPlan, rows: Rows, context: StatementContext, args: Args, sort: ShortSort | None = None
) -> Result:
    session.diagnostics.row_count = -1
    if rows.ready or plan.may_overflow:
        if not rows.ready and session.statement.inline:
            rows.close()
            raise MustMove
        listed = list(rows) if rows.ready else buffered_rows(rows)
        if sort is not None:
            from fauna.execute.merging import in_order

            listed = in_order(listed, sort.keys if sort.distinct else (), sort.keys)
            session.watch.add_stats(SORTED)
        if plan.count is None:
            session.diagnostics.found_rows = plan.found_rows(len(listed), args, session.supply)
        session.diagnostics.keep_insert_id(context)
        return Result(plan.columns, iter(listed), warnings=context.warnings_count, status=session.status, ready=True)
    session.diagnostics.keep_context()  # the stream uses it while other statements run
    result = Result(plan.columns, _stream(session, rows, context, plan, args), status=session.status, close=rows.close)
    result.streamed_warnings = partial(_warnings_of, context)
    return result


def _warnings_of(context: StatementContext) -> int:
    return context.warnings_count


def _in_c(
    session: State, transaction: Transaction | None, step: OnOneShard, plan: QueryPlan, args: Args, forms: PacketForms
) -> Result | None:
    """Return the result as packets; or None, having done nothing, if it must be read as rows."""
    from fauna.session.fastpath.row_stream import PacketRows

    executor, context = session.executor, session.diagnostics.context
    if session.statement.inline:
        packets = executor.packets(transaction, step, plan, args, forms)
        return _in_packets(session, plan, packets, context, args) if packets is not None else None
    source = executor.packet_source(transaction, step, plan, args, forms)
    if source is None:
        return None
    session.diagnostics.row_count = -1
    session.diagnostics.keep_context()  # the source uses it while other statements run
    result = Result(plan.columns, None, warnings=0, status=session.status, close=source.close)
    result.source = PacketRows(session, plan, source, context, args)
    result.streamed_warnings = partial(_warnings_of, context)
    return result


def _in_packets(session: State, plan: QueryPlan, packets: Packets, context: StatementContext, args: Args) -> Result:
    diagnostics = session.diagnostics
    diagnostics.row_count = -1
    diagnostics.found_rows = plan.found_rows(packets[1], args, session.supply)
    diagnostics.keep_insert_id(context)
    result = Result(plan.columns, None, warnings=context.warnings_count, status=session.status, ready=True)
    result.packets = packets
    return result


def _stream(session: State, rows: Rows, context: StatementContext, plan: QueryPlan, args: Args) -> Iterator[Row]:
    from fauna.sql.bind.expressions.expression_text import with_arguments

    count = 0
    try:
        while True:
            this_thread.context = context
            try:
                batch = rows.fetch(BATCH_ROWS)
            except EngineError as problem:
                raise located(session, problem.sql_error()) from None
            except NarrowOverflow:
                raise error("DATA_OUT_OF_RANGE", "DECIMAL", "the expression") from None
            except SqlError as problem:
                raise with_arguments(problem, lambda: args) from None
            if not batch:
                break
            count += len(batch)
            yield from batch
        if plan.count is None:
            session.diagnostics.found_rows = plan.found_rows(count, args, session.supply)
        session.diagnostics.keep_insert_id(context)
    finally:
        rows.close()


def _into(session: State, plan: QueryPlan, rows: Rows) -> Result:
    """Run SELECT … INTO @a, @b."""
    listed = rows.fetch(2)
    rows.close()
    if len(listed) > 1:
        raise error("TOO_MANY_ROWS")
    if len(plan.into) != len(plan.columns):
        raise error("WRONG_NUMBER_OF_COLUMNS_IN_SELECT")
    durable = session.transactions.end_statement() if plan.locking or plan.requirements.calls else None
    session.diagnostics.keep_insert_id(session.diagnostics.context)
    if listed:
        for name, column, value in zip(plan.into, plan.columns, listed[0], strict=False):
            user_variables.store(session.variables.user_defined, name, kept(column.sql_type, value))
        session.scope_changed()
    else:
        session.diagnostics.context.warn("SP_FETCH_NO_DATA")
    session.diagnostics.row_count = len(listed)
    if plan.count is None:
        session.diagnostics.found_rows = len(listed)
    warnings = session.diagnostics.context.warnings_count
    return Result(warnings=warnings, status=session.status, durable=durable).after(len(listed))


# ── changes ──────────────────────────────────────────────────────────────────────────────────────────────────────


def writable(session: State, plan: Plan) -> Transaction:
    """Return the transaction to run the plan in."""
    session.must_be_writable()
    transactions = session.transactions
    transaction = transactions.for_writing(read_only_ok=bool(session.temporaries.by_name) and _writes_temporary(plan))
    if session.temporaries.may_be_lost:
        lost_temporary_tables.before_write(session, transaction)
    return transaction


def _writes_temporary(plan: Plan) -> bool:
    """Return whether the plan writes temporary tables only."""
    if isinstance(plan, (RowwiseUpdatePlan, RowwiseDeletePlan)):
        return all(target.table.temporary for target in plan.targets)
    return not isinstance(plan, QueryPlan) and plan.table.temporary


def locked(session: State, plan: InsertPlan | ChangePlan) -> Transaction:
    """Begin a write, and return its transaction.  The plan must match the current catalog."""
    transaction = writable(session, plan)
    if plan.sequences:
        session.sequences_ready(plan.sequences)
    session.executor.lock(transaction)
    if session.remote is None and (plan.requirements.calls or isinstance(plan, InsertPlan) and plan.triggered):
        # A body may run long before the first row is written, and DDL must not replace the table meanwhile.
        for table in [each.table for each in plan.targets] if isinstance(plan, RowwisePlan) else [plan.table]:
            transaction.writer(SINGLE_SHARD).claim(table.physical, (), inline=session.statement.inline)
    return transaction


def admit(session: State, plan: InsertPlan | ChangePlan) -> None:
    """Run the checks that precede every write: the audit trail, privileges, `read_only`, table locks and stored functions."""
    if session.security.audited:
        hooks.planned(session, plan)
    if plan.requirements.held_by is not session.security.granted_privileges:
        must_hold_all(session, plan.requirements)
    if table_access.is_restricted(session):
        table_access.check_plan(session, plan.requirements)
    if session.statement.inline and isinstance(plan, InsertPlan) and plan.selected is not None:
        raise MustMove
    if session.transactions.within:
        must_not_be_used(session, plan)
    if plan.requirements.calls:
        begin_calls(session, plan)


def insert(session: State, plans: Sequence[tuple[InsertPlan, Iterable[Args]]]) -> Result:
    """Insert the rows of plans that differ only in the digest of their rows."""
    plan, first = plans[0]
    admit(session, plan)
    for each, _ in plans:
        if each is not plan and each.requirements.held_by is not session.security.granted_privileges:
            must_hold_all(session, each.requirements)
    listed = plan.selected is not None or len(plans) > 1 or len(plan.rows) > 1
    many = listed or not isinstance(first, (list, tuple)) or len(first) > 1
    tail = first[0] if isinstance(first, (list, tuple)) else ()
    if many and session.statement.inline and isinstance(first, Sized):
        must_fit_event_loop(session, len(first) * (_TRIGGERED_ROW_COST if plan.triggered else 1))
    transaction = locked(session, plan)
    run = run_of(session, transaction, insert_context(session, plan, many=many))
    if plan.locks:
        from fauna.session import locking_reads

        run = locking_reads.with_parts_locked(session, run, plan.locks, tail)
    counts = written(session, plan, run, lambda run: session.executor.insert(run, plans, tail))
    return inserted(session, plan, session.diagnostics.context, counts, many)


def keep_generated_id(session: State, plan: InsertPlan, context: StatementContext, counts: Counts) -> None:
    """Set LAST_INSERT_ID() and consume `insert_id` after inserting.  A generated id takes precedence over LAST_INSERT_ID(n)."""
    if counts.generated_id:
        session.diagnostics.last_insert_id = counts.generated_id
    elif context.insert_id is not None:
        session.diagnostics.last_insert_id = counts.insert_id = context.insert_id
    # A statement that brings its own ids leaves `insert_id` to the next one.
    if (counts.generated_id or counts.duplicates and plan.auto >= 0) and _owns_insert_id(session):
        session.variables.values["insert_id"] = 0


def inserted(session: State, plan: InsertPlan, context: StatementContext, counts: Counts, many: bool) -> Result:
    """Finish an INSERT whose rows are written.  many: it is not a single row of VALUES."""
    keep_generated_id(session, plan, context, counts)
    session.status_counters.inserted(plan, counts)
    info = ""
    if many or context.warnings_count and session.variables.values["sql_warnings"]:
        # Of the rows that an upsert has matched, MariaDB reports the changed ones; with IGNORE, the unchanged ones.
        unchanged = 0 if session.client.found_rows and plan.selected is None else counts.matched - counts.changed
        duplicates = counts.duplicates - (counts.changed if plan.ignore else unchanged)
        info = f"Records: {counts.records}  Duplicates: {duplicates}  Warnings: {context.warnings_count}"
    return finished(session, counts, info, plan.returning)


def must_fit_event_loop(session: State, rows: int) -> None:
    """Leave the event loop before planning an INSERT of so many rows."""
    if session.statement.inline and rows > INLINE_ROWS_MAX:
        raise MustMove


def insert_context(session: State, plan: InsertPlan, *, many: bool) -> StatementContext:
    """Begin the statement context of an INSERT.  many: it is not a single row of VALUES."""
    context = session.new_context(storing=True)
    if plan.ignore:
        context.strict = False
    context.null_fails = context.strict or not (many or plan.ignore)
    for condition, *parts in plan.notes:
        context.warn(condition, *parts)
    return context


def written(session: State, plan: Plan, run: Run, write: Callable[[Run], Counts]) -> Counts:
    """Call `write`, which writes the plan's rows, with the tables' triggers active; return its counts."""
    if isinstance(plan, InsertPlan):
        triggered = plan.triggered
    else:
        triggered = isinstance(plan, RowwisePlan) and any(target.triggered for target in plan.targets)
    if not triggered:
        return write(run)
    from fauna.session.triggers import with_triggers

    return with_triggers(session, plan, run, write)


def change(session: State, plan: ChangePlan, args: Args) -> Result:
    """Run an UPDATE or DELETE."""
    admit(session, plan)
    transaction = locked(session, plan)
    run = run_of(session, transaction, change_context(session, plan))  # the context's modes decide the value of a shard key
    step = to_write(plan, args, session.supply, run.shards)
    if plan.locks:
        from fauna.session import locking_reads

        run = locking_reads.with_parts_locked(session, run, plan.locks, args)
    counts = written(session, plan, run, lambda run: session.executor.change(run, plan, args, step))
    return changed(session, plan, session.diagnostics.context, counts)


def changed(session: State, plan: ChangePlan, context: StatementContext, counts: Counts) -> Result:
    """Finish an UPDATE or DELETE whose rows are written."""
    updates = isinstance(plan, (UpdatePlan, RowwiseUpdatePlan))
    session.status_counters.changed(change_of(plan), counts.changed if updates else counts.affected)
    session.diagnostics.keep_insert_id(context)
    if not updates:
        return finished(session, counts, "", plan.returning if isinstance(plan, (DeletePlan, RowwiseDeletePlan)) else None)
    info = rows_matched(counts.matched, counts.changed, context.warnings_count)
    if context.insert_id is not None:
        counts.insert_id = context.insert_id
    return finished(session, counts, info, None)


def change_context(session: State, plan: ChangePlan) -> StatementContext:
    """Begin the statement context of an UPDATE or DELETE."""
    if not isinstance(plan, (UpdatePlan, RowwiseUpdatePlan)):
        return session.new_context(storing=False)
    context = session.new_context(storing=True)
    for condition, *parts in plan.notes:
        context.warn(condition, *parts)
    if plan.ignore:
        context.strict = False
    context.null_fails = context.strict
    return context


def run_of(session: State, transaction: Transaction, context: StatementContext) -> Run:
    values = session.variables.values
    return Run(
        transaction,
        session.scope.slots.shards,
        session.instance.numbers.row_ids,
        partial(reading.read_for_write, session, transaction),
        session.supply,
        context,
        session.instance.numbers.auto_increments,
        lambda problem, table, row, columns: explain(session, problem, table, row, columns),
        session.must_be_current,
        session.instance.secrets.find,
        session.client.found_rows,
        "NO_AUTO_VALUE_ON_ZERO" in values["sql_mode"],
        session.statement.inline,
        values["auto_increment_increment"],
        values["auto_increment_offset"],
        values["insert_id"] if _owns_insert_id(session) else 0,
        session.watch.stop_reason,
        no_triggers,
        session.statement.undos,
    )


def finished(session: State, counts: Counts, info: str, returning: tuple[ResultColumn, ...] | None) -> Result:
    """Return the result of a write, and commit it in autocommit mode."""
    states = session.statement.past_states
    if states:
        system_time.must_be_kept(session, states)  # rows may have been written by a statement that read the past itself
    if session.hashes.used:
        session.hashes.forget()
    session.diagnostics.row_count = counts.affected if returning is None else -1
    if counts.affected >= _BULK_ROWS_MIN:
        session.instance.statistics.bulk_rows += counts.affected
    warnings = session.diagnostics.context.warnings_count
    if session.sequences.moved:
        session.sequences_moved()
    if session.statement.note is not None:
        hooks.sealed(session)
    durable = session.transactions.end_statement()
    if returning is not None:
        result = Result(returning, iter(counts.rows), warnings, session.status, durable, ready=True)
        return result.after(counts.affected, counts.insert_id)
    return Result(None, None, warnings, session.status, durable).after(counts.affected, counts.insert_id, info)


def explain(
    session: State, problem: EngineError, table: Table, row: Sequence[Stored] | None, columns: Sequence[Any],
    catalog: Catalog | None = None,
) -> SqlError:  # fmt: skip
    """Return MySQL's error for a constraint violation.

    columns  the columns of `row`, or their lower-case names
    catalog  a catalog that has the table, if the session's does not yet
    """
    from fauna.catalog.sqlite.violations import explain_violation

    if isinstance(problem, (NoSuchObject, Overflow)):
        raise problem
    violation = explain_violation(catalog or session.catalog, problem.text)
    if violation is None:
        return _as_reported(session, problem)
    values: list[Stored] = []
    if isinstance(problem, UniqueViolation) and violation.index is not None and row is not None:
        if violation.table.id != table.id:  # a cascade has failed, and `row` has the values of another table
            return error("DUP_ENTRY", "<hidden>", violation.index.name)
        if _hides_key(session, violation.table, [part.column for part in violation.index.parts]):
            return error("DUP_ENTRY", "<hidden>", violation.index.name)
        given = dict(zip([c if isinstance(c, str) else c.name.lower() for c in columns], row, strict=False))
        values = [_key_value(session, violation.table, part.column.lower(), given) for part in violation.index.parts]
        columns = [violation.table.by_name[part.column.lower()] for part in violation.index.parts]
        values = [_shown(session, violation.table, *each) for each in zip(columns, values, strict=True)]
    return without_hidden_tables(session, violation.to_error(values))


def _as_reported(session: State, problem: EngineError) -> SqlError:
    """Return the engine's own error, without the values of a duplicate key if the session may not read them."""
    if isinstance(problem, UniqueViolation) and problem.quoted_key:
        table = session.catalog.table_by_id(int(problem.table[1:]))
        indexes = table.indexes if table is not None else ()
        parts = [part.column for index in indexes if index.name == problem.quoted_key for part in index.parts]
        if table is None or _hides_key(session, table, parts or list(table.by_name)):
            return error("DUP_ENTRY", "<hidden>", problem.quoted_key)
    return problem.sql_error()


def _hides_key(session: State, table: Table, columns: list[str]) -> bool:
    """Tell whether a duplicate key may hold values that the session, or the caller of a trigger or function, cannot read."""
    security, key = session.security, [table.by_name[name.lower()] for name in columns]
    reading = RequiredPrivilege("SELECT", table.schema, table.name, tuple([column.name for column in key]))
    if security.definer and session.transactions.within and (caller := security.of_statement) is not None:
        if caller.lacks(reading) or table.row_security.enabled or any(column.is_encrypted for column in key):
            return True
    subject = security.subject()
    return policies_for(subject, table, "UPDATE") is not None and (updates_hidden_rows(subject, table) or lacks(session, reading))


def _shown(session: State, table: Table, column: Column, value: Stored) -> Stored:
    """Return a key value for an error: as the statement gave it or, if it was read from a row, as the session may see it."""
    if not column.is_deterministic or value is None:
        return value
    name = table.secret_name(column)
    if session.instance.secrets.find(value, name) != value:
        return value
    seen = session.security.may_decrypt(table.schema, table.name, column.name)
    return session.instance.secrets.decrypt(value, name) if seen else MASK if column.sql_type.kind in CHARS else None


def _key_value(session: State, table: Table, name: str, given: dict[str, Stored]) -> Stored:
    """Return a key value of a row that is being inserted, computing it for a generated column."""
    from fauna.session.ddl.table_expressions import compile_generated

    column = table.column(name)
    if column is None or not column.generated or name in given:
        return given.get(name)
    text, held = compile_generated(session, table, column)
    known = [(c, given[c.name.lower()]) for c in table.columns if c.name.lower() in given]
    source = ", ".join(f"?{i + 1} AS {c.physical}" for i, (c, _) in enumerate(known))
    try:
        computed = f"SELECT {text} FROM (SELECT {source})"
        rows = list(session.storage.shards[SINGLE_SHARD].autocommit_query(computed, [v for _, v in known], inline=False))
    except EngineError, SqlError:
        return None
    return held(rows[0][0])


def _owns_insert_id(session: State) -> bool:
    """Return whether `SET insert_id` applies to the running statement.  A trigger or function has a value of its own."""
    return not session.transactions.within or "insert_id" in session.bodies.overwritten
