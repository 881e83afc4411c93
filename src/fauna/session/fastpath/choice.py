"""The allow-list of the flat path: which function runs a cached plan."""

from __future__ import annotations

from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.writing import DeletePlan, InsertPlan, UpdatePlan
from fauna.session.fastpath.flat_path import Path
from fauna.session.fastpath.select import lock_row, select
from fauna.session.fastpath.write import change, insert
from fauna.sqltypes import INTEGERS


def path_of(plan: Plan) -> Path | None:
    """Return the function that can run a plan, or None. The plan keeps the choice in `path`."""
    if not plan.path:
        plan.path.append(_choose(plan))
    path: Path | None = plan.path[0]
    return path


def _choose(plan: Plan) -> Path | None:
    if type(plan) is QueryPlan and plan.in_c:
        return select if plan.tables and plan.distribution is None and not plan.requirements.hashes else None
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
