"""Evaluation of expressions outside a query, for SET, DO, CALL, KILL and similar statements."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from typing import TYPE_CHECKING, Final

from fauna.catalog.charsets import string_codec
from fauna.catalog.values import text_of, to_python
from fauna.errors import error
from fauna.parser import ast
from fauna.parser.raw_text import of_statement
from fauna.plan.context import NO_CONDITIONS
from fauna.plan.query import QueryPlan
from fauna.session import reading, table_access
from fauna.session.audit import hooks
from fauna.session.binding import bind
from fauna.session.function_calls import begin_calls, end_calls, one_snapshot, transaction_of_calls
from fauna.session.routines.replans import must_be_repeatable
from fauna.shard.engine_errors import PlanOutdated
from fauna.sqltypes import FLOATS, INT64_MAX, INTEGERS, Kind, MustMove, MustWait, Row, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_REPLANS_MAX: Final = 8
_ONE: Final = ast.Limit(ast.Literal(ast.LiteralKind.INTEGER, 1))
_BATCH_ROWS: Final = 512


def evaluate(session: State, expr: ast.Expr, *, in_utc: bool = False) -> tuple[SqlType, Stored]:
    """Return the type and value of an expression; its markers are the parameters of the running statement.

    in_utc: a TIMESTAMP is returned as a routine's variable holds it.
    """
    return _replanned(session, lambda: _evaluated(session, expr, in_utc))


def evaluate_all(session: State, exprs: Sequence[ast.Expr]) -> None:
    """Compute expressions for their effects, in order and as one query."""
    query = ast.Select(tuple([ast.SelectItem(expr, f"v{place}", "") for place, expr in enumerate(exprs)]), limit=_ONE)
    _replanned(session, lambda: queried(session, query))


def _replanned[Found](session: State, attempt: Callable[[], Found]) -> Found:
    saved = session.variables.save()
    try:
        for _ in range(_REPLANS_MAX):
            try:
                return attempt()
            except PlanOutdated:
                session.scope_changed()  # slots have moved since the statement began
            must_be_repeatable(session)
            session.variables.restore(saved)
        return attempt()
    except MustWait, MustMove:
        session.variables.restore(saved)
        raise


def argument_value(session: State, expr: ast.Expr, *, in_utc: bool = False) -> tuple[SqlType, Stored]:
    """Evaluate like `evaluate`, except that a statement parameter keeps its type and needs no query."""
    if isinstance(expr, ast.Marker) and session.statement.params[expr.index][0].kind is not Kind.TIMESTAMP:
        return session.statement.params[expr.index]
    return evaluate(session, expr, in_utc=in_utc)


def plain_value(sql_type: SqlType, value: Stored) -> Stored:
    """Return a value for code that ignores its type.  The stored form of a DECIMAL, TIME, ENUM or SET would be misread there.

    A whole number becomes an integer, another number a float, and any other value its text."""
    if value is None:
        return None
    if sql_type.kind in INTEGERS or sql_type.kind in FLOATS or sql_type.kind is Kind.DECIMAL:
        number = to_python(sql_type)(value)
        return int(number) if number == int(number) and abs(number) <= INT64_MAX else float(number)
    return text_of(sql_type)(value) if sql_type.kind in (Kind.TIME, Kind.ENUM, Kind.SET) else value


def evaluated_text(session: State, expr: ast.Expr) -> str:
    """Return an expression's value as text, or 'NULL'.  Bytes are decoded in the connection's character set."""
    value = plain_value(*evaluate(session, expr))
    if isinstance(value, bytes):
        return of_statement(value, string_codec(session.current_scope().settings.collation))
    return "NULL" if value is None else str(value)


def _evaluated(session: State, expr: ast.Expr, in_utc: bool) -> tuple[SqlType, Stored]:
    # An explicit LIMIT, so that sql_select_limit does not apply
    query = ast.Select((ast.SelectItem(expr, "v", ""),), limit=_ONE)
    types, rows = queried(session, query, in_utc=in_utc)
    if len(rows) > 1:
        raise error("SUBQUERY_NO_1_ROW")
    return types[0], rows[0][0] if rows else None


def queried(session: State, query: ast.Query, *, in_utc: bool = False) -> tuple[list[SqlType], list[Row]]:
    """Return the column types and all rows of a query that is part of the running statement."""
    args = [value for _, value in session.statement.params]
    types = tuple([sql_type for sql_type, _ in session.statement.params])
    statement = ast.QueryStatement(query, is_value=True, in_utc=in_utc)
    plan = bind(session, statement, types, args)
    if isinstance(plan, QueryPlan) and plan.may_overflow:
        plan = bind(session, statement, types, args, wide=True)
    assert isinstance(plan, QueryPlan)
    if plan.opens_tables:
        session.diagnostics.context.earlier = NO_CONDITIONS
        if session.security.audited:
            hooks.planned(session, plan)
    begin_query(session, plan)
    if session.statement.inline and (plan.locking or plan.past):
        raise MustMove
    with one_snapshot(session, plan.requirements.calls):
        rows = _all_rows(session, plan, args)
    end_query(session, plan)
    return [column.sql_type for column in plan.columns], rows


def _all_rows(session: State, plan: QueryPlan, args: Sequence[Stored]) -> list[Row]:
    from fauna.session import locking_reads

    if plan.locking:
        return locking_reads.all_rows(session, plan, args)
    if plan.past:
        return list(reading.read_past(session, plan.statement, plan.distribution, args))
    transaction = session.transactions.for_reading() if plan.tables else transaction_of_calls(session, plan.statement)
    return list(reading.read_for_value(session, transaction, plan.statement, plan.distribution, args, session.statement.inline))


def batches(session: State, plan: QueryPlan) -> Iterator[Sequence[Row]]:
    """Yield the rows of a non-locking query without arguments, for a statement that consumes all of them itself."""
    begin_query(session, plan)
    transaction = session.transactions.for_reading()
    with closing(reading.read(session, transaction, plan.statement, plan.distribution, ())) as rows:
        while batch := rows.fetch(_BATCH_ROWS):
            yield batch
    end_query(session, plan)


def begin_query(session: State, plan: QueryPlan) -> None:
    """Prepare the locks, sequences and stored functions of a query that is part of the running statement."""
    if session.table_locks.active:
        table_access.check_plan(session, plan.requirements)
    if plan.sequences:
        session.sequences_ready(plan.sequences)
    if plan.requirements.calls:
        begin_calls(session, plan)


def end_query(session: State, plan: QueryPlan) -> None:
    """Keep the effects of a query that `begin_query` has prepared."""
    session.diagnostics.keep_insert_id(session.diagnostics.context)
    session.sequences_moved()
    if plan.requirements.calls:
        end_calls(session)
