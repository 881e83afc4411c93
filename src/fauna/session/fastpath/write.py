"""The flat path of an UPDATE or DELETE that is one short statement of the engine, and of a plain INSERT of one row.

It goes from the arguments straight to the engine's `Statements`. If the engine refuses a row, the general path runs the statement
again and explains that.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fauna.catalog.placement import SINGLE_SHARD
from fauna.errors import SqlError
from fauna.plan.parameters import ConstantRefused
from fauna.plan.query import QueryPlan
from fauna.plan.steps import only_shard
from fauna.plan.writing import DeletePlan, InsertPlan, UpdatePlan
from fauna.result import Result
from fauna.result.packets import Replies
from fauna.session.fastpath.flat_path import FlatPath
from fauna.session.status.session_counters import rows_matched
from fauna.shard.engine_errors import EngineError, NoSuchObject
from fauna.shard.shard import REPEATABLE_READ
from fauna.sqltypes import INT64_MAX, Stored, Ticket


def writer_for(flat: FlatPath, plan: QueryPlan | InsertPlan | UpdatePlan | DeletePlan, shard: int = SINGLE_SHARD) -> Any:
    """Begin the statement and return a shard's writer, or None if it needs the general path."""
    session, transactions, storage = flat.session, flat.transactions, flat.storage
    instance = session.instance
    if (
        plan.requirements.held_by is not session.security.granted_privileges or not flat.may_write or transactions.read_only
        or storage.read_only or instance.is_ledger or instance.variables.values["read_only"]
    ):  # fmt: skip
        return None
    transaction: Any = transactions.current
    if transaction is None or (writer := transaction.statements.get(shard)) is None:  # one that has ended has none
        if transaction is None and flat.alone is not None and not transactions.explicit:
            transaction = transactions.begin_alone(flat.alone)
        elif transactions.is_read_only:
            return None
        else:
            transaction = transactions.for_writing()
        writer = transaction.writer(shard)
    transaction.lock()
    if session.scope.catalog is not storage.catalog:
        raise NoSuchObject("the catalog changed")
    return writer


def _ended(flat: FlatPath, writer: Any) -> Ticket | None:
    """End a write, which commits it in autocommit mode."""
    if not flat.transactions.explicit:
        return flat.transactions.end_statement()
    writer.branch.pause(False)
    return None


def change(
    flat: FlatPath, plan: UpdatePlan | DeletePlan, args: Sequence[Stored], replies: Replies | None
) -> bytes | Result | None:
    """Run an UPDATE or DELETE."""
    shard = only_shard(plan.route, args, flat.supply) if plan.spread else SINGLE_SHARD
    writer = writer_for(flat, plan, shard) if shard is not None else None
    if writer is None:
        return None
    statement, context, counts = plan.statement, flat.context, flat.counts
    updates = context.storing = type(plan) is UpdatePlan
    context.null_fails = context.strict
    params = statement.params
    try:
        values = args if params.as_given == len(args) else params.build(args, flat.supply)
    except SqlError as problem:
        raise ConstantRefused(problem) from None
    try:
        affected = writer.write(statement.sql, values, reads=statement, inline=flat.inline).changes
    except EngineError:
        return None
    context.null_fails = True
    if not updates:
        counts["Com_delete"] += 1
        counts["Innodb_rows_deleted"] += affected
        return flat.ok(replies, _ended(flat, writer), affected)
    matched, changed = context.matched, context.changed
    context.row, context.matched, context.changed = 1, 0, 0
    context.storing = context.row_muting = context.muted = False
    counts["Com_update"] += 1
    counts["Innodb_rows_updated"] += changed
    info = rows_matched(matched, changed, context.warnings_count)
    return flat.ok(replies, _ended(flat, writer), matched if flat.session.client.found_rows else changed, 0, info)


def change_few(
    flat: FlatPath, plan: UpdatePlan | DeletePlan, args: Sequence[Stored], replies: Replies | None
) -> bytes | Result | None:
    """Run an UPDATE or DELETE that may find many rows, without counting them first, until it once leaves the event loop.

    Stopping it there costs a rebase of the image, which must be cheap and rare."""
    if not flat.inline:
        plan.path[0] = None
        return None
    engine, transactions = flat.storage.engine, flat.transactions
    if len(engine.open) > (transactions.current in engine.open) and transactions.level < REPEATABLE_READ:
        return None  # it may have to pass over uncommitted rows; see `execute.semi_consistent`
    return None if engine.has_large_changes else change(flat, plan, args, replies)


def insert(flat: FlatPath, plan: InsertPlan, args: Sequence[Stored], replies: Replies | None) -> bytes | Result | None:
    """Run an INSERT."""
    counter, number, is_generated, auto = None, 0, False, plan.auto
    if auto >= 0:
        counter = flat.session.instance.numbers.auto_increments.counters.get(plan.table.id)
        if counter is None or not flat.numbers_plainly:
            return None
    writer = writer_for(flat, plan)
    if writer is None:
        return None
    context = flat.context
    context.storing = True
    row = plan.rows[0].values.build(args, flat.supply)  # type: ignore[union-attr]
    if counter is not None:
        is_generated = row[auto] is None
        number = counter.take() if is_generated else row[auto]
        if type(number) is not int or not 0 < number < INT64_MAX:
            return None
        row = list(row)
        row[auto] = number
    try:
        if (place := plan.place) is not None:
            if plan.numbers_rows:
                row = [*row, flat.session.instance.numbers.row_ids.next(plan.table)]
            writer = writer.branch.writer(place.shard_of([row[position] for position in place.positions] or row[-1:]))
        writer.write(plan.insert, row, inline=flat.inline, renumbers=counter is None and place is None)
    except Exception as problem:
        if counter is not None and is_generated:
            counter.give_back(number)
        if isinstance(problem, EngineError):
            return None
        raise
    context.storing = False
    if counter is not None and (is_generated or number >= counter.next):
        counter.seen(number)
        writer.raise_counter(plan.table.id, number + 1)
        if is_generated:
            flat.diagnostics.last_insert_id = number
    counts = flat.counts
    counts["Com_insert"] += 1
    counts["Innodb_rows_inserted"] += 1
    if plan.returning is None:
        return flat.ok(replies, _ended(flat, writer), 1, number)
    result: Any = flat.ok(None, _ended(flat, writer), 1, number)
    result.columns, result.rows, result.ready, flat.diagnostics.row_count = plan.returning, iter((plan.echo(row),)), True, -1
    return result  # type: ignore[no-any-return]
