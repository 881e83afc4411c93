"""Plans for normalized statements: looked up by digest, or built and cached."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final

from fauna import deferred
from fauna.errors import SqlError, error
from fauna.parser import Parsed, ast
from fauna.parser.normalize import Normalized, normalize, spelling_of
from fauna.plan.plan import CachedPlan, Plan, width_of
from fauna.plan.writing import InsertPlan
from fauna.session import system_time
from fauna.session.binding import bind_context, planned
from fauna.session.long_planning import bound, scanned
from fauna.session.plan_cache import with_variables
from fauna.sql.bind.context import ListOutOfPlace, SlotTypes
from fauna.sql.bind.expressions.literal_widths import exposed_literals
from fauna.sql.bind.used_variables import VariableRead
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State

WRONG_VALUE_COUNT: Final = 1136
_SETS_INSERT_ID: Final = deferred.pattern(r"last_insert_id`?\s*\(\s*[^\s)]", re.IGNORECASE)


class MustPlanRowsTogether(Exception):
    """A signal that the rows of an INSERT must be planned together."""


def plan_key(session: State) -> int:
    """Return the key of the session's scope in plan caches.  Plans with `constants_by_row` have a key of their own."""
    key = (session.current_scope() if session.scope_is_old else session.scope).key  # a body may have changed the context
    return -key if session.statement.constants_by_row else key


def plan_of(session: State, normalized: Normalized, parsed: Parsed | None) -> Plan:
    """Return a cached plan that fits the text, or a new one.  `parsed` is the syntax tree, if it is already known."""
    plan: Plan | None = None
    plans, key = session.instance.plans, plan_key(session)
    if not session.statement.wide:  # a wide statement needs its own plan
        plan = plans.find(normalized.digest, key, normalized)
        if plan is not None:
            return plan
        kept = plans.find_past(normalized.digest, key)
        plan = system_time.cached_plan(session, kept, normalized.literals, normalized.text) if kept else None
        variables = plans.variables.get((normalized.digest, key))
        if variables is not None:
            values = [session.system_variable(name, scope) for name, scope in variables]
            plan = plans.find(with_variables(normalized.digest, values), key, normalized)
    return plan if plan is not None else _bound(session, normalized, parsed)


def _bound(session: State, normalized: Normalized, parsed: Parsed | None = None) -> Plan:
    plans, key = session.instance.plans, plan_key(session)
    if parsed is None:
        parsed = scanned(session, plans.texts.parse, normalized.text, session.scope.flags)
    literals = normalized.first_row()
    lists = frozenset([i for i, value in enumerate(literals) if type(value) is tuple])
    if not lists.isdisjoint(parsed.naming):
        raise ListOutOfPlace
    exposed = bound(session, exposed_literals, parsed.statement) if parsed.computes_columns and literals else frozenset()
    context = bind_context(session, SlotTypes(normalized=True, lists=lists, exposed=exposed), literals)
    statement = parsed.statement
    free: set[int] = set()
    if isinstance(statement, ast.SetForStatement):
        free = set(range(statement.literals))
        statement = statement.statement
    held: dict[VariableRead, object] = {}
    context.system.held = held
    context.volatile = False  # see `plan_key`
    plan = planned(session, context, statement)
    if not context.volatile:
        digest = normalized.digest
        if held:
            plans.keep_variables(digest, key, tuple(held))
            digest = with_variables(digest, list(held.values()))
        unused = set(range(parsed.literals)) - context.slots.used
        pinned = (context.slots.pinned | set(parsed.structural) | set(parsed.naming) | unused) - free
        cached = CachedPlan(
            plan,
            tuple([(i, literals[i]) for i in sorted(pinned)]),
            tuple(context.times.moments),
            tuple([(i, width_of(literals[i])) for i in sorted(exposed - pinned)]),
            spelling_of(normalized.text, session.scope.flags, parsed.naming_spans),
        )
        plans.add(digest, key, cached)
    return plan


# ── INSERT … VALUES of many rows ─────────────────────────────────────────────────────────────────────────────────


def insert_plans(session: State, normalized: Normalized) -> list[tuple[InsertPlan, list[tuple[Any, ...]]]]:
    """Return plans and arguments; rows with one digest share a plan.  Raise MustPlanRowsTogether if rows cannot be planned
    separately."""
    segments = [normalized, *normalized.more]
    found: list[tuple[InsertPlan, list[tuple[Any, ...]]]] = []
    statement, plans, key = session.statement, session.instance.plans, session.scope.key
    statement.times = []
    has_variables = any("@" in segment.digest for segment in segments)
    if len(segments) > 1 and any(_SETS_INSERT_ID.search(segment.digest) for segment in segments):
        raise MustPlanRowsTogether  # later rows may read the value
    for segment in segments:
        rows = rows_of(segment)
        kept = not (statement.wide or statement.constants_by_row)
        plan = plans.find(segment.digest, key, segment) if kept else None
        unchecked = rows[1:]
        try:
            if plan is None:
                sample = _sample(session, segment) if found else segment
                plan = _bound(session, sample)
                if found and sample.literals != rows[0]:
                    unchecked = rows
        except SqlError as problem:
            if problem.errno == WRONG_VALUE_COUNT and len(segments) > 1 or problem.in_row and found:
                raise MustPlanRowsTogether from None  # the error needs the right row number
            raise
        if not isinstance(plan, InsertPlan):
            raise error("UNKNOWN_ERROR", "expected an INSERT statement")
        if statement.times or plan.locks:
            raise MustPlanRowsTogether  # times and row locks apply to the whole statement
        if has_variables and (plan.requirements.calls or ":=" in segment.digest and len(segments) > 1):
            raise MustPlanRowsTogether  # a row may change the type of a variable that a later row reads
        if not plans.serves(segment, key, plan, unchecked):
            raise MustPlanRowsTogether
        found.append((plan, rows))
    return found


def _sample(session: State, segment: Normalized) -> Normalized:
    """Return a segment's text with its own literals.  Its row may come from an earlier segment with the same digest."""
    sample = normalize(segment.text, session.scope.flags)
    if sample is None or sample.digest != segment.digest:
        raise MustPlanRowsTogether
    return sample


def rows_of(normalized: Normalized) -> list[tuple[Any, ...]]:
    """Return the arguments of each row."""
    literals, tail = normalized.literals, normalized.tail
    if normalized.rows == 1:
        return [(*literals, *tail)]
    width = len(literals) // normalized.rows
    return [(*literals[i : i + width], *tail) for i in range(0, len(literals), width)] if width else [tail] * normalized.rows


def literals_at(normalized: Normalized | None, row: int) -> Sequence[Stored]:
    """Return the literals of the given row."""
    if normalized is None:
        return ()
    if normalized.rows == 1 and not normalized.more:
        return normalized.literals
    rows = [row for segment in (normalized, *normalized.more) for row in rows_of(segment)]
    return rows[min(row, len(rows)) - 1]
