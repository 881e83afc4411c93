"""The allow-list of the flat path: which function runs a cached plan."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.parser.normalize import Normalized
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.writing import DeletePlan, InsertPlan, UpdatePlan
from fauna.session.digest_plans import rows_of
from fauna.session.fastpath.flat_path import Path
from fauna.session.fastpath.insert_rows import Plans, insert_any
from fauna.session.fastpath.write import change, change_few, insert
from fauna.session.state import State
from fauna.sqltypes import INTEGERS, Stored


def path_of(plan: Plan) -> Path | None:
    """Return the function that can run a plan, or None. The plan keeps the choice in `path`."""
    if not plan.path:
        plan.path.append(_choose(plan))
    path: Path | None = plan.path[0]
    return path


def _choose(plan: Plan) -> Path | None:
    from fauna.session.fastpath.select import lock_row, select

    if type(plan) is QueryPlan and plan.in_c:
        return select if plan.tables and _reads_present(plan) and not plan.requirements.hashes else None
    if not isinstance(plan, (QueryPlan, InsertPlan, UpdatePlan, DeletePlan)):
        return None
    if plan.requirements.calls or plan.requirements.hashes or plan.sequences or plan.locks or getattr(plan, "notes", ()):
        return None
    if isinstance(plan, InsertPlan):
        if not _has_plain_rows(plan):
            return None
        is_one_row = len(plan.rows) == 1 and plan.rows[0].values is not None
        if is_one_row and not (plan.upsert or plan.ignore or plan.reads_back):
            return insert
        return insert_any if plan.place is None else None
    statement = plan.statement
    if not statement.is_pure or statement.reads_past:
        return None
    if isinstance(plan, QueryPlan):
        is_plain = (
            plan.locking == "WAIT" and len(plan.match) == 1 and not (plan.into or plan.count or plan.offset or plan.may_overflow)
        )
        if not is_plain:
            return None
        if plan.match[0].find.params.sources != statement.params.sources:
            return None
    elif plan.spread == "BROADCAST" or plan.ignore:
        return None
    elif plan.auto >= 0 if isinstance(plan, UpdatePlan) else plan.returning is not None:
        return None
    searches = statement.searches()
    if len(searches) != 1:
        return None
    if isinstance(plan, QueryPlan):
        return lock_row if searches[0].is_unique else None
    return change if searches[0].is_unique else change_few


def _reads_present(plan: QueryPlan) -> bool:
    return plan.distribution is None or plan.distribution.apart is None


def _has_plain_rows(plan: InsertPlan) -> bool:
    """Tell whether the rows of an INSERT can be computed twice, and each is one write to one shard."""
    if plan.selected or plan.replacement or plan.triggered or plan.view_check or plan.returned or plan.parents:
        return False
    if plan.place is not None and plan.place.everywhere or plan.spread_keys or plan.late_keys or plan.children:
        return False
    if plan.auto >= 0 and plan.columns[plan.auto].sql_type.kind not in INTEGERS:
        return False
    upsert = plan.upsert
    if upsert is not None and (upsert.by_row or upsert.keys or upsert.parents or plan.ignore or upsert.searches()):
        return False
    queries = [row.evaluate for row in plan.rows if row.evaluate is not None]
    return all(query.is_pure and not (query.tables or query.reads_past) for query in queries)


def plans_of_rows(session: State, normalized: Normalized) -> Plans | None:
    """Return the cached plans of an INSERT with several rows, and their arguments, if the flat path can run them all."""
    found: list[tuple[InsertPlan, Sequence[Sequence[Stored]]]] = []
    for segment in (normalized, *normalized.more):
        cached = session.instance.plans.kept(segment.digest, session.scope.key, segment)
        if cached is None or not isinstance(plan := cached.plan, InsertPlan) or plan.place or path_of(plan) is None:
            return None
        rows = rows_of(segment)
        if plan.requirements.held_by is not session.security.granted_privileges or not cached.serves_all(rows, segment.text):
            return None
        found.append((plan, rows))
    return found
