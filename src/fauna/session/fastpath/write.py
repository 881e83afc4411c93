"""The fast path for one row on the first shard: a plain INSERT, or an UPDATE, DELETE or locking read by a unique key.

It goes from the arguments straight to the engine's `Statements`. If the engine refuses a row, `run_plans` runs the statement
again and explains that.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from fauna.catalog.placement import SINGLE_SHARD
from fauna.plan.parameters import assignments
from fauna.plan.query import QueryPlan
from fauna.plan.writing import DeletePlan, InsertPlan, UpdatePlan
from fauna.result import Result
from fauna.session import run_plans
from fauna.shard.engine_errors import EngineError, NoSuchObject
from fauna.sqltypes import INTEGERS, Stored

if TYPE_CHECKING:
    from fauna.session.state import State


def _writer(session: State, plan: QueryPlan | InsertPlan | UpdatePlan | DeletePlan) -> Any:
    """Begin the statement and return its writer on the first shard, or None if the session needs the general path."""
    security, transactions, instance, storage = session.security, session.transactions, session.instance, session.storage
    if (
        plan.requirements.held_by is not security.granted_privileges or security.audited or session.table_locks.active
        or session.remote is not None or storage.read_only or instance.is_ledger or instance.variables.values["read_only"]
        or instance.statistics.bulk_rows and instance.statistics.is_behind() or session.watch.deadline_s
        or storage.gate is not None
    ):  # fmt: skip
        return None
    transaction: Any = transactions.current
    if transaction is not None and transactions.explicit and transaction.is_open and not transactions.is_xa:
        if transactions.read_only:
            return None
        transaction.lock_wait_timeout_s = session.variables.values["innodb_lock_wait_timeout"]
    elif transactions.is_read_only:
        return None
    else:
        transaction = transactions.for_writing()
    transaction.lock()
    if session.scope.catalog is not storage.catalog:
        raise NoSuchObject("the catalog changed")
    return transaction.statements.get(SINGLE_SHARD) or transaction.writer(SINGLE_SHARD)


def change(session: State, plan: UpdatePlan | DeletePlan, args: Sequence[Stored]) -> Result:
    """Run an UPDATE or DELETE."""
    writer = _writer(session, plan)
    if writer is None:
        return run_plans.run(session, plan, args)
    updates, statement, counts = type(plan) is UpdatePlan, plan.statement, session.status_counters.counts
    context = session.new_context(storing=updates)
    context.null_fails = context.strict
    params = statement.params
    values = args if params.as_given == len(args) else assignments(params, args, session.supply)
    try:
        affected = writer.write(statement.sql, values, reads=statement, inline=session.statement.inline).changes
    except EngineError:
        return run_plans.run(session, plan, args)
    result = Result(None, None, context.warnings_count)
    if updates:
        counts["Com_update"] += 1
        counts["Innodb_rows_updated"] += context.changed
        affected = context.matched if session.client.found_rows else context.changed
        result.info = f"Rows matched: {context.matched}  Changed: {context.changed}  Warnings: {context.warnings_count}"
    else:
        counts["Com_delete"] += 1
        counts["Innodb_rows_deleted"] += affected
    session.diagnostics.row_count = result.affected_rows = affected
    if not session.transactions.explicit:
        result.durable = session.transactions.end_statement()
    result.status = session.status
    return result


def insert(session: State, plan: InsertPlan, args: Sequence[Stored]) -> Result:
    """Run an INSERT."""
    values, number = session.variables.values, 0
    counter = session.instance.numbers.auto_increments.counters.get(plan.table.id) if plan.auto >= 0 else None
    is_numbered_otherwise = plan.auto >= 0 and (counter is None or values["auto_increment_increment"] != 1 or values["insert_id"])
    writer = None if is_numbered_otherwise or values["sql_warnings"] else _writer(session, plan)
    if writer is None:
        return run_plans.run(session, plan, args)
    context = session.new_context(storing=True)
    row = plan.rows[0].values.build(args, session.supply)  # type: ignore[union-attr]
    is_generated = counter is not None and row[plan.auto] is None
    if counter is not None:
        number = counter.take() if is_generated else row[plan.auto]
        if type(number) is not int or number <= 0:
            return run_plans.run(session, plan, args)
        row = list(row)
        row[plan.auto] = number
    try:
        writer.write(plan.insert, row, inline=session.statement.inline, renumbers=counter is None)
    except Exception as problem:
        if counter is not None and is_generated:
            counter.give_back(number)
        if isinstance(problem, EngineError):
            return run_plans.run(session, plan, args)
        raise
    if counter is not None and (is_generated or number >= counter.next):
        counter.seen(number)
        writer.raise_counter(plan.table.id, number + 1)
    diagnostics, counts = session.diagnostics, session.status_counters.counts
    counts["Com_insert"] += 1
    counts["Innodb_rows_inserted"] += 1
    if is_generated:
        diagnostics.last_insert_id = number
    if plan.returning is None:
        result, diagnostics.row_count = Result(None, None, context.warnings_count), 1
    else:
        result, diagnostics.row_count = Result(plan.returning, iter((plan.echo(row),)), context.warnings_count, ready=True), -1
    result.affected_rows, result.insert_id = 1, number
    if not session.transactions.explicit:
        result.durable = session.transactions.end_statement()
    result.status = session.status
    return result


def lock_row(session: State, plan: QueryPlan, args: Sequence[Stored]) -> Result:
    """Run a locking read, which takes this path only inside a transaction."""
    forms, inline = session.packet_forms, session.statement.inline
    is_plain = session.transactions.explicit and not session.variables.values["max_execution_time"]
    writer = _writer(session, plan) if is_plain else None
    if writer is None:
        return run_plans.run(session, plan, args, forms)
    context, statement = session.new_context(storing=False), plan.statement
    params = statement.params
    values = args if params.as_given == len(args) else params.build(args, session.supply)
    form = forms.packet_form(plan.columns) if forms is not None and inline else None
    found = writer.lock_by_key(statement, plan.match[0].find.sql, values, form, inline=inline, shared=plan.shared)
    if found is None:
        return run_plans.run(session, plan, args, forms)
    result = Result(plan.columns, iter(found) if form is None else None, context.warnings_count, session.status, ready=True)
    if form is not None:
        result.packets = found
    diagnostics = session.diagnostics
    diagnostics.row_count, diagnostics.found_rows = -1, len(found) if form is None else found.count
    session.status_counters.counts["Com_select"] += 1
    return result


def choose(plan: object) -> Any:
    """Return the function of this module that can run a plan, or None."""
    if not isinstance(plan, (QueryPlan, InsertPlan, UpdatePlan, DeletePlan)):
        return None
    if plan.requirements.calls or plan.requirements.hashes or plan.sequences or plan.locks or getattr(plan, "notes", ()):
        return None
    if isinstance(plan, InsertPlan):
        is_one_row = len(plan.rows) == 1 and plan.rows[0].values is not None and plan.selected is None
        needs_more_steps = (
            plan.upsert or plan.replacement or plan.ignore or plan.triggered or plan.view_check or plan.reads_back or plan.parents
        )
        auto = plan.columns[plan.auto].sql_type if plan.auto >= 0 else None
        has_unusual_counter = auto is not None and (auto.kind not in INTEGERS or auto.is_big_unsigned)
        return insert if is_one_row and not (needs_more_steps or has_unusual_counter) and plan.place is None else None
    statement = plan.statement
    if not statement.is_pure or statement.reads_past:
        return None
    if isinstance(plan, QueryPlan):
        is_plain = (
            plan.locking == "WAIT" and len(plan.match) == 1 and not (plan.into or plan.count or plan.offset or plan.may_overflow)
        )
        if not is_plain or plan.distribution is not None:
            return None
        if plan.match[0].find.params.sources != statement.params.sources:
            return None
    elif plan.spread or plan.ignore or (plan.auto >= 0 if isinstance(plan, UpdatePlan) else plan.returning is not None):
        return None
    searches = statement.searches()
    if len(searches) != 1 or not searches[0].is_unique:
        return None
    return lock_row if isinstance(plan, QueryPlan) else change
