"""Evaluation of expressions in a routine body, and assignment of their values."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from time import monotonic
from typing import TYPE_CHECKING, Any, Final

from fauna.errors import SqlError, error
from fauna.plan.query import QueryPlan
from fauna.session import locking_reads, reading
from fauna.session.audit import hooks
from fauna.session.evaluation import begin_query, end_query
from fauna.session.function_calls import one_snapshot, transaction_of_calls
from fauna.session.privileges.check import must_hold_all
from fauna.session.routines.fast_expressions import OutOfRange, quick
from fauna.session.routines.frame import Frame, Value
from fauna.session.routines.linked import types_of
from fauna.session.routines.taken_hashes import must_not_compare_hashes, note_hashes
from fauna.session.statement import Statement
from fauna.sql import user_variables
from fauna.sql.bind.expressions.coerce import is_hex_type
from fauna.sql.bind.expressions.expression_text import with_names
from fauna.sql.convert.timestamp import as_local_time
from fauna.sql.routines import code
from fauna.sql.routines.code import Expression, Target
from fauna.sql.routines.markers import with_fields
from fauna.sql.user_variables import UNDEFINED, kept, type_in_variable
from fauna.sqltypes import BIGINT_TYPE, INTEGERS, NULL_TYPE, MustMove, Row, SqlType, Stored, integer_range

if TYPE_CHECKING:
    from fauna.session.state import State


def arguments(session: State, frame: Frame, slots: Sequence[Target]) -> list[Value]:
    """Return the values of these variables."""
    values = frame.values
    return [values[slot] if type(slot) is int else _user_variable(session, slot) for slot in slots]  # type: ignore[arg-type]


def fields_of(frame: Frame, row: code.Row) -> dict[str, Value]:
    """Return all fields of a row variable, in order."""
    named = {name: frame.values[slot] for name, slot in row.fields.items()}
    return frame.fields.get(row, {}) | named


def begin_statement(session: State, frame: Frame, given: list[Value]) -> Statement:
    """Begin a statement or expression of the body.  It has its own NOW(), except inside another statement."""
    around, before = frame.around, session.statement
    assert around is not None
    running = session.statement = Statement(around.text, given, False, around.started_s)
    running.note, running.outermost = before.note, around.outermost or around
    if session.transactions.within:
        if around.inline:
            if monotonic() > running.outermost.leaves_at_s:
                raise MustMove
            running.inline, running.undos = True, around.undos
        running.used, running.writes = around.used, around.writes
        running.selects, running.lax_sources = around.selects, around.lax_sources
        if running.outermost.body_plans is not None:
            running.wide, running.constants_by_row = running.outermost.body_plans.get(frame.position, (False, False))
    else:
        running.started_s = session.storage.clock.statement_s()
    return running


def _user_variable(session: State, name: str) -> Value:
    found = session.variables.user_defined.get(name[1:].lower())
    return (type_in_variable(found[0]), found[1]) if found is not None else (UNDEFINED, None)


def quickly(frame: Frame, expression: Expression) -> Any:
    """Return the value if the fast path (`quick`) can compute it, or `SLOWLY` if it needs the engine."""
    kept = frame.linked.quick.get(id(expression))
    values = frame.values
    if kept is None:
        slots = [slot for slot in expression.slots if isinstance(slot, int)]
        types = tuple([values[slot][0] for slot in slots]) if len(slots) == len(expression.slots) else None
        compute = quick(expression.node, types) if types is not None else None
        kept = frame.linked.quick[id(expression)] = compute, tuple(zip(slots, types or (), strict=False))
    compute, needed = kept
    if compute is None:
        return SLOWLY
    given = []
    for slot, sql_type in needed:
        own, value = values[slot]
        if own is not sql_type:
            return SLOWLY
        given.append(value)
    try:
        return compute(given)
    except OutOfRange:
        return SLOWLY


SLOWLY: Final = object()
FITS: Final = {kind: integer_range(SqlType(kind))[1] for kind in INTEGERS}
"""The upper bound of each integer type; any smaller magnitude fits."""


def evaluated(session: State, frame: Frame, expression: Expression) -> Value:
    """Return the type and value of an expression."""
    value = quickly(frame, expression)
    if value is not SLOWLY:
        return BIGINT_TYPE, value
    given = arguments(session, frame, expression.slots)
    rows = [fields_of(frame, row) for row in expression.rows.values()]
    given += [value for fields in rows for value in fields.values()]
    widths = tuple(map(len, rows))
    must_not_compare_hashes(session, with_fields(expression, widths).node if rows else expression.node, given)
    has_context = session.statement.has_context
    begin_statement(session, frame, given).has_context = has_context
    prepared = frame.linked.expression(expression, widths)
    types, args = types_of(given), [value for _, value in given]

    def attempt() -> Value:
        plan = session.plan_prepared(prepared, types, args)
        assert isinstance(plan, QueryPlan)
        with one_snapshot(session, plan.requirements.calls):
            return _first(session, plan, args)

    try:
        return session.guarded(attempt)
    except SqlError as problem:
        names = [f"{frame.code.names[slot]}@{slot}" if isinstance(slot, int) else slot for slot in expression.slots]
        raise with_names(problem, names) from None


def _first(session: State, plan: QueryPlan, args: Sequence[Stored]) -> Value:
    """Return the only value of the only row."""
    if session.security.audited and plan.opens_tables:
        hooks.planned(session, plan)
    if plan.requirements.held_by is not session.security.granted_privileges:
        must_hold_all(session, plan.requirements)
    begin_query(session, plan)
    statement, inline = plan.statement, session.statement.inline
    if inline and (plan.locking or plan.past):
        raise MustMove
    if plan.locking:
        found: Any = locking_reads.all_rows(session, plan, args)
    elif plan.past:
        found = reading.read_past(session, statement, plan.distribution, args)
    elif plan.tables:
        transaction = session.transactions.for_reading()
        found = list(reading.read_in_body(session, transaction, statement, plan.distribution, args))
    elif (transaction := transaction_of_calls(session, statement)) is not None:
        found = list(reading.read(session, transaction, statement, plan.distribution, args, inline))
    else:
        params = statement.params.build(args, session.supply)
        found = session.instance.means.without_tables.query(statement.sql, params, inline=inline, watch=session.watch)
    rows: list[Row] = list(found)
    end_query(session, plan)
    if len(rows) > 1:
        raise error("SUBQUERY_NO_1_ROW")
    if rows and plan.columns[0].form:
        note_hashes(session, plan.columns, rows[0])
    return plan.columns[0].sql_type, rows[0][0] if rows else None


def is_true(session: State, frame: Frame, expression: Expression) -> bool:
    """Evaluate a condition; NULL is not true."""
    sql_type, value = evaluated(session, frame, expression)
    if value is None:
        return False
    if isinstance(value, (int, float)):
        return value != 0
    return truth(session, frame, sql_type, value)


def truth(session: State, frame: Frame, sql_type: SqlType, value: Stored) -> bool:
    """Return the truth value of text, bytes or a wide decimal, by converting it to a number."""
    from fauna.sql.convert import Mode, conversion
    from fauna.sqltypes import DOUBLE_TYPE

    if is_hex_type(sql_type) and isinstance(value, bytes):
        return any(value)
    function = conversion(sql_type, DOUBLE_TYPE, Mode.IMPLICIT)
    return bool(function(value) if function is not None else value)


def give_back(session: State, caller: Frame | None, values: Iterable[tuple[Target, str, Value]]) -> None:
    """Copy OUT parameters to the calling body's variables or to user variables."""
    for target, name, value in values:
        if isinstance(target, str):
            user_variables.store(session.variables.user_defined, target[1:], kept(*as_local_time(*value, session.zone())))
        else:
            assert caller is not None
            assign(session, caller, target, name, value)


def assign(session: State, frame: Frame, target: Target, name: str, given: Value) -> None:
    """Assign to a routine variable, converting to its type, or to a user variable."""
    sql_type, value = given
    if isinstance(target, str):
        user_variables.store(session.variables.user_defined, target[1:], kept(*as_local_time(sql_type, value, session.zone())))
        return
    own = frame.values[target][0]
    if own is NULL_TYPE:
        frame.values[target] = given
        return
    try:
        frame.values[target] = own, frame.linked.stored(session, sql_type, own, name, value)
    except SqlError:
        frame.values[target] = own, None  # as in MariaDB, a handler that continues sees NULL
        raise
