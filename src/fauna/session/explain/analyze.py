"""The ANALYZE statement, which runs a statement, discards its rows and keeps the measurements."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

from fauna.errors import unsupported
from fauna.plan.context import StatementContext
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.session import run_plans
from fauna.session.evaluation import batches

if TYPE_CHECKING:
    from fauna.session.state import State


class Measured(NamedTuple):
    """The measurements of ANALYZE.

    total_ms   the duration of the whole statement
    counted    rows read and rows left after filtering, by the table's SQL alias: see `sql.bind.queries.analyze`
    changed    rows matched by an UPDATE or DELETE; None for a query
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
    for _ in batches(session, plan):
        pass
    return Measured(_since(started), _counted(context))


def _counted(context: StatementContext) -> dict[tuple[str, str], int]:
    return {key: count for key, count in context.scratch.items() if isinstance(key, tuple) and isinstance(count, int)}


def _since(started: float) -> float:
    return (time.perf_counter() - started) * 1000
