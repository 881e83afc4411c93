"""ANALYZE: the statement is run, its rows are thrown away, and what it took is kept."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

from fauna.errors import unsupported
from fauna.plan.context import StatementContext
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.session import reading, run_plans

if TYPE_CHECKING:
    from fauna.session.state import State


class Measured(NamedTuple):
    """total_ms   of the whole statement
    counted    rows that were read, and that were left, by the table's SQL alias: see `sql.bind.analyze`
    changed    rows that an UPDATE or DELETE has met; None of a query
    """

    total_ms: float
    counted: Mapping[tuple[str, str], int]
    changed: int | None = None


def run(session: State, plan: Plan) -> Measured:
    started = time.perf_counter()
    if not isinstance(plan, QueryPlan):
        run_plans.run(session, plan, ())
        return Measured(_since(started), {}, session.diagnostics.context.matched or max(session.diagnostics.row_count, 0))
    if plan.locking or plan.into:
        raise unsupported("ANALYZE of a SELECT … INTO or FOR UPDATE")
    context = session.new_context(storing=False)
    transaction = session.transactions.for_reading()
    reads = plan.reads((), session.supply)
    rows = reading.read(session, transaction, plan.statement, plan.distribution, (), reads)
    while rows.fetch(256):
        pass
    return Measured(_since(started), _counted(context))


def _counted(context: StatementContext) -> dict[tuple[str, str], int]:
    return {key: count for key, count in context.scratch.items() if isinstance(key, tuple) and isinstance(count, int)}


def _since(started: float) -> float:
    return (time.perf_counter() - started) * 1000
