"""The flat path of a query: from its arguments to all of its packets or rows."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fauna.catalog.placement import SINGLE_SHARD
from fauna.plan.query import QueryPlan
from fauna.result import Result
from fauna.result.packets import Replies
from fauna.session.fastpath.flat_path import FlatPath
from fauna.session.fastpath.write import writer_for
from fauna.session.state import STATUS_IN_TRANSACTION
from fauna.shard.engine_errors import PlanOutdated
from fauna.sqltypes import Stored


def select(flat: FlatPath, plan: QueryPlan, args: Sequence[Stored], replies: Replies | None) -> bytes | Result | None:
    """Run a query whose plan is `in_c`, and so has no effects."""
    session, transactions, statement = flat.session, flat.transactions, plan.statement
    if plan.requirements.held_by is not session.security.granted_privileges:
        return None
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
    reader = transaction.statements.get(SINGLE_SHARD) if transaction is not None and transactions.explicit else None
    if reader is None and (transaction := transactions.for_reading()) is not None:
        reader = transaction.reader(SINGLE_SHARD)
    found: Any
    if reader is None:
        transactions.next.clear()
        shard, status = flat.storage.shards[SINGLE_SHARD], flat.status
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
    if flat.storage.gate is not None:  # resharding has begun meanwhile
        raise PlanOutdated
    if found is None:
        return None
    count, diagnostics = len(found) if form is None else found[1], flat.diagnostics
    diagnostics.row_count = -1
    diagnostics.found_rows = count if plan.offset is None else plan.found_rows(count, args, flat.supply)
    flat.counts["Com_select"] += 1
    if form is None or replies is None:
        return Result(plan.columns, iter(found), flat.context.warnings_count, status, ready=True)
    if reader is None and not flat.context.warnings_count:
        replies.repeatable = plan.columns
    return form.whole(found[0], count, status, flat.context.warnings_count)


def lock_row(flat: FlatPath, plan: QueryPlan, args: Sequence[Stored], replies: Replies | None) -> bytes | Result | None:
    """Run a locking read by a unique key, inside a transaction."""
    writer = writer_for(flat, plan) if flat.transactions.explicit else None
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
