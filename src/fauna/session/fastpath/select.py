"""The fast path for a plain SELECT on the only shard: from its arguments to all of its packets or rows."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from fauna.catalog.placement import SINGLE_SHARD
from fauna.plan.query import QueryPlan
from fauna.result import Result
from fauna.session import run_plans
from fauna.shard.engine_errors import PlanOutdated
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State


def select(session: State, plan: QueryPlan, args: Sequence[Stored]) -> Result:
    """Run a client's query whose plan is `in_c`, and so has no effects.  `run_plans` runs it if anything else is due."""
    security, storage, forms, statistics = session.security, session.storage, session.packet_forms, session.instance.statistics
    requirements = plan.requirements
    is_plain = (
        plan.tables
        and plan.distribution is None
        and storage.gate is None
        and requirements.held_by is security.granted_privileges
        and not (requirements.hashes or security.audited or session.table_locks.active)
        and not session.variables.values["max_execution_time"]
        and not (statistics.bulk_rows and statistics.is_behind())
    )
    form = forms.packet_form(plan.columns) if is_plain and forms is not None and session.statement.inline else None
    if form is None and not (is_plain and session.buffers_rows):
        return run_plans.run(session, plan, args, forms)

    context = session.new_context(storing=False)
    transaction = session.transactions.for_reading()
    statement, sort = plan.statement, plan.short_sort
    if form is not None and sort is not None:
        statement, form.sort = sort.statement, sort.in_c
    params = statement.params
    values = args if params.as_given == len(args) else params.build(args, session.supply)
    packets = rows = None
    if transaction is None:
        session.transactions.end_autocommit_read()
        shard = storage.shards[SINGLE_SHARD]
        if form is not None:
            packets = shard.packets(statement, values, form, session.watch)
        else:
            rows = list(shard.query(statement, values, inline=False, watch=session.watch))
    else:
        reader = transaction.reader(SINGLE_SHARD)
        if form is not None:
            packets = reader.packets(statement, values, form)
        else:
            rows = list(reader.query(statement, values, inline=False))
    if storage.gate is not None:  # resharding has begun meanwhile
        raise PlanOutdated
    if packets is not None:
        count = packets.count
    elif rows is not None:
        count = len(rows)
    else:
        return run_plans.run(session, plan, args)

    diagnostics = session.diagnostics
    diagnostics.row_count = -1
    diagnostics.found_rows = count if plan.offset is None else plan.found_rows(count, args, session.supply)
    session.status_counters.counts["Com_select"] += 1
    result = Result(plan.columns, None if rows is None else iter(rows), context.warnings_count, session.status)
    result.packets, result.ready = packets, True
    return result
