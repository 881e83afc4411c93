"""Binding and planning of a statement for a session."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Final

from fauna.errors import SqlError
from fauna.execute.engine import COMPILER
from fauna.parser import ast, parse
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.required_privileges import RequiredPrivileges
from fauna.session import long_planning, reading, system_time
from fauna.session.privileges.check import must_hold_all, refusal_of_failed
from fauna.session.system_tables import SYSTEM_TABLES
from fauna.session.table_readers import estimated_rows
from fauna.shard.supervisor import shielded
from fauna.sql.bind.context import BindContext, RebindOptions, RowPolicies, SlotTypes
from fauna.sql.bind.queries.times import Times
from fauna.sql.bind.statement import bind_statement
from fauna.sql.bind.used_variables import SystemVariables, UserVariables
from fauna.sql.user_variables import UNDEFINED, type_in_variable
from fauna.sqltypes import SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_KEPT_CHARACTERS_MAX: Final = 1024


def bind(
    session: State, statement: ast.Statement, marker_types: tuple[SqlType, ...] = (), args: Sequence[Stored] = (), *,
    wide: bool = False,
) -> Plan:  # fmt: skip
    """Return a plan that treats the statement's literals as constants, for these arguments.

    wide: no DECIMAL is computed in 64 bits, for a caller that cannot start again after an overflow."""
    context = bind_context(session, SlotTypes(marker_types), args)
    return planned(session, with_wide_decimals(context) if wide else context, statement)


def with_wide_decimals(context: BindContext) -> BindContext:
    """Return a context in which no DECIMAL is computed in 64 bits."""
    return replace(context, again=replace(context.again, wide=True))


def planned(
    session: State,
    context: BindContext,
    statement: ast.Statement,
    ask: Callable[[State, RequiredPrivileges], None] = must_hold_all,
) -> Plan:
    """Return the plan if the session has the required privileges.  Each execution checks them again."""
    try:
        plan = long_planning.bound(session, bind_statement, context, statement)
    except SqlError as problem:
        refused = refusal_of_failed(session, context, statement, problem, ask)
        if refused is not None:
            raise refused from None
        raise
    if plan.requirements.held_by is not session.security.granted_privileges:
        ask(session, plan.requirements)
    return plan


def bind_context(session: State, slots: SlotTypes, args: Sequence[Stored] | None = ()) -> BindContext:
    """Return the session's bind context.  `args` are the execution's arguments, or None if they are not yet known."""
    scope = session.current_scope()
    past, by_row = session.instance.past, session.statement.constants_by_row
    settings = scope.settings
    postponed = args is None and (settings.safe_updates or settings.max_join_size is not None)
    if postponed:  # PREPARE succeeds; each EXECUTE is checked
        settings = replace(settings, safe_updates=False, max_join_size=None)
    return BindContext(
        session.seen(scope.catalog),  # not a newer catalog: the plan is cached under this version
        settings,
        slots,
        _parse_query,
        SYSTEM_TABLES,
        UserVariables(partial(_variable_type, session)),
        SystemVariables(partial(_SYSTEM_VARIABLE, session)),
        Times(system_time.SessionPastReader(session, past, scope.catalog, args) if past is not None else None),
        COMPILER,
        again=RebindOptions(session.statement.wide, by_row),
        volatile=by_row or postponed,
        policies=RowPolicies(session.security.subject()),
        row_count=partial(_ESTIMATED_ROWS, session),
        remote=session.remote is not None,
        program=session.functions.by_name,
        evaluate=partial(_CONSTANT_VALUE, session),
    )


def _constant_value(session: State, expr: ast.Expr) -> Stored:
    """Compute an expression that reads no table and has no markers."""
    query = ast.Select((ast.SelectItem(expr, "v", ""),), limit=ast.Limit(ast.Literal(ast.LiteralKind.INTEGER, 1)))
    plan = bind(session, ast.QueryStatement(query, is_value=True), wide=True)
    assert isinstance(plan, QueryPlan)
    rows = list(reading.read(session, None, plan.statement, plan.distribution, ()))
    return rows[0][0]


def _parse_query(text: str) -> ast.Query:
    """Parse the query of a view or stored expression, whose text is in the default sql_mode."""
    statement = _parse_short(text) if len(text) <= _KEPT_CHARACTERS_MAX else parse(text, 0)
    assert isinstance(statement, ast.QueryStatement)
    return statement.query


@lru_cache(maxsize=512)
def _parse_short(text: str) -> ast.Statement:
    return parse(text, 0)


def _variable_type(session: State, name: str) -> SqlType:
    found = session.variables.user_defined.get(name)
    return type_in_variable(found[0]) if found is not None else UNDEFINED


def _system_variable(session: State, name: str, scope: str | None) -> object:
    return session.system_variable(name, scope)


_CONSTANT_VALUE: Final = shielded(_constant_value)
_ESTIMATED_ROWS: Final = shielded(estimated_rows)
_SYSTEM_VARIABLE: Final = shielded(_system_variable)
