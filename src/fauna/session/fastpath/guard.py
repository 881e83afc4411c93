"""The checks that fast paths share: which plans they may run, and whether a cached statement is still valid."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.required_privileges import RequiredPrivileges

if TYPE_CHECKING:
    from fauna.session.state import State


def plain_query(session: State, plan: Plan | None) -> QueryPlan | None:
    """Return the plan if it has no side effects, reads the only shard, and finds as many rows as it sends."""
    if type(plan) is not QueryPlan or not plan.in_c or plan.distribution is not None or session.storage.gate is not None:
        return None
    return plan if plan.offset is None else None


def may_run(session: State, scope_key: int, requirements: RequiredPrivileges) -> bool:
    """Return whether the plan and its privilege check are still valid, and the general executor would only run the plan."""
    scope, security = session.scope, session.security
    if session.scope_is_old or scope.key != scope_key or scope.catalog is not session.storage.catalog:
        return False
    if (
        security.restricted
        or security.audited
        or requirements.held_by is not security.granted_privileges
        or session.table_locks.active
    ):
        return False
    return not (session.variables.values["max_statement_time"] or session.hashes.used)
