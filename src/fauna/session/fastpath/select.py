"""The flat path of a query: from its arguments to all of its packets or rows."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fauna.catalog.placement import SINGLE_SHARD
from fauna.plan.query import QueryPlan
from fauna.plan.steps import GatherAndFinish, only_shard, to_read
from fauna.result import Result
from fauna.result.packets import Replies
from fauna.session.embedded_shards import slots_read
from fauna.session.fastpath.flat_path import FlatPath
from fauna.session.fastpath.write import writer_for
from fauna.session.state import STATUS_IN_TRANSACTION
from fauna.shard.engine_errors import PlanOutdated
from fauna.sqltypes import INT64_MAX, Stored


def select(flat: FlatPath, plan: QueryPlan, args: Sequence[Stored], replies: Replies | None) -> bytes | Result | None:
    """Run a query whose plan is `in_c`, and so has no effects."""
    session, transactions, statement = flat.session, flat.transactions, plan.statement
    if plan.requirements.held_by is not session.security.granted_privileges:
        return None
    number: int | None = SINGLE_SHARD
    if plan.distribution is not None:
        number = only_shard(plan.distribution.home, args, flat.supply)
    if number is None:
        return _select_on_several(flat, plan, args)
    form = None
    if replies is not None:
        form = replies.first_form(plan.columns)
        if (sort := plan.short_sort) is None:
            form.sort = None
        else:
            statement, form.sort = sort.statement, sort.in_c
    elif flat.inline or not session.buffers_rows:
        return None
    params = statement.params
    values = args if params.as_given == len(args) else params.build(args, flat.supply)
    transaction: Any = transactions.current
    reader = transaction.statements.get(number) if transaction is not None and transactions.explicit else None
    if reader is None and (transaction := transactions.for_reading()) is not None:
        reader = transaction.reader(number)
    found: Any
    if reader is None:
        transactions.next.clear()
        shard, status = flat.storage.shards[number], flat.status
        if form is not None:
            found = shard.packets(statement, values, form, session.watch)
        else:
            found = list(shard.query(statement, values, inline=False, watch=session.watch))
    else:
        status = flat.status | STATUS_IN_TRANSACTION
        if form is not None:
            found = reader.packets(statement, values, form)
        else:
            found = list(reader.query(statement, values, inline=False))
            transaction.pause(False)
    if flat.storage.gate is not None and slots_read(session, transaction) is not session.scope.slots:
        raise PlanOutdated
    if found is None:
        return None
    count, diagnostics = len(found) if form is None else found[1], flat.diagnostics
    diagnostics.row_count = -1
    diagnostics.found_rows = count if plan.offset is None else plan.found_rows(count, args, flat.supply)
    flat.counts["Com_select"] += 1
    if form is None or replies is None:
        return Result(plan.columns, iter(found), flat.context.warnings_count, status, ready=True)
    if reader is None and plan.distribution is None and not flat.context.warnings_count:
        replies.repeatable = plan.columns
    return form.whole(found[0], count, status, flat.context.warnings_count)


def _select_on_several(flat: FlatPath, plan: QueryPlan, args: Sequence[Stored]) -> Result | None:
    """Run a query whose shards' results are merged in memory.  A long one raises MustMove."""
    session = flat.session
    step = to_read(plan.distribution, args, flat.supply, session.scope.slots.shards)
    if not flat.inline or isinstance(step, GatherAndFinish) and step.merge is None:
        return None
    transaction = flat.transactions.for_reading()
    found = session.executor.read(transaction, step, plan.statement, args, inline=True).fetch(INT64_MAX)
    if transaction is None:
        flat.transactions.next.clear()
    flat.diagnostics.row_count = -1
    flat.diagnostics.found_rows = plan.found_rows(len(found), args, flat.supply)
    flat.counts["Com_select"] += 1
    status = flat.status if transaction is None else flat.status | STATUS_IN_TRANSACTION
    return Result(plan.columns, iter(found), flat.context.warnings_count, status, ready=True)


def lock_row(flat: FlatPath, plan: QueryPlan, args: Sequence[Stored], replies: Replies | None) -> bytes | Result | None:
    """Run a locking read by a unique key, inside a transaction."""
    number = SINGLE_SHARD if plan.distribution is None else only_shard(plan.distribution.home, args, flat.supply)
    writer = writer_for(flat, plan, number) if number is not None and flat.transactions.explicit else None
    if writer is None:
        return None
    statement, form = plan.statement, None
    params = statement.params
    values = args if params.as_given == len(args) else params.build(args, flat.supply)
    if replies is not None:
        form = replies.first_form(plan.columns)
        form.sort = None
    found = writer.lock_by_key(statement, plan.match[0].find.sql, values, form, inline=flat.inline, shared=plan.shared)
    if found is None:
        return None
    writer.branch.pause(False)
    diagnostics, status = flat.diagnostics, flat.status | STATUS_IN_TRANSACTION
    diagnostics.row_count = -1
    diagnostics.found_rows = len(found) if form is None else found[1]
    flat.counts["Com_select"] += 1
    if form is None:
        return Result(plan.columns, iter(found), flat.context.warnings_count, status, ready=True)
    return form.whole(found[0], found[1], status, flat.context.warnings_count)
