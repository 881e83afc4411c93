"""Compilation of table expressions to SQLite text: generated columns, CHECK constraints and defaults."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite.encrypted_columns import json_check
from fauna.errors import SqlError, error
from fauna.ir.expressions import ColumnRef, Const, Op, SessionValue, Typed
from fauna.parser import ast, parse
from fauna.parser.deparse import deparse
from fauna.plan.context import DateModes, current, using
from fauna.plan.parameters import value_of
from fauna.session.binding import bind_context, with_wide_decimals
from fauna.session.evaluation import evaluate
from fauna.sql.bind.bound_trees import contains, rewritten
from fauna.sql.bind.context import BindContext, SlotTypes
from fauna.sql.bind.expressions.assignment import for_definition, stored
from fauna.sql.bind.expressions.coerce import shown, unrounded
from fauna.sql.bind.expressions.dispatch import ExpressionBinder
from fauna.sql.bind.expressions.long_decimals import with_all_decimals
from fauna.sql.bind.queries.functional_indexes import uses_current_date
from fauna.sql.bind.queries.query import QueryBinder
from fauna.sql.bind.queries.query_plan import may_overflow
from fauna.sql.bind.scope import STORED_CLAUSE, Scope, ScopeSource
from fauna.sql.bind.trace import Trace
from fauna.sql.bind.writes.generated_columns import scope_of_table
from fauna.sql.convert import StoreLabel, store_conversion
from fauna.sql.convert.timestamp import instant_of_shown, lasting_name
from fauna.sql.pass_through.verdict import unlisted_in_definition
from fauna.sqltypes import FLOATS, Kind, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State


def fresh_context(session: State) -> BindContext:
    """Return a bind context in which literals are constants."""
    return bind_context(session, SlotTypes())


def parse_expression(text: str) -> ast.Expr:
    """Parse an expression stored in the catalog."""
    statement = parse(f"SELECT {text}", 0)
    assert isinstance(statement, ast.QueryStatement) and isinstance(statement.query, ast.Select)
    return statement.query.items[0].expr


def compile_expression(
    session: State, table: Table, expr: ast.Expr, column: Column | None = None, *, of_index: bool = False
) -> tuple[str, SqlType]:
    """Compile an expression of a table's definition to SQLite text over the table's own columns.

    column    the column that gets the value (see `for_definition`).  Unless it is generated, the expression is its default and
              only the running statement evaluates the text, so NOW() and the like become constants.
    of_index  the expression is a functional key part, which stands for its value in any session
    """
    once = column is not None and not column.generated
    of_index = of_index or column is not None and column.is_functional

    def fixed(node: object) -> Typed | None:
        return Const(node.type, node.nullable, value_of(node)((), session.supply)) if isinstance(node, SessionValue) else None

    context = fresh_context(session)
    if once:
        settings = replace(context.scope.for_stored_text(), time_zone=lasting_name(context.scope.time_zone))
    else:
        settings = scope_of_table(context.scope, table, of_index=of_index)
    context = replace(context, scope=settings, packs_lists=False)
    scope = _row_scope(table)
    dates = current().dates if once else DateModes()
    with using(replace(current(), muted=True, dates=dates)):  # no execution could report these warnings
        bound = _bound(context, scope, expr)
        if may_overflow(unrounded(bound)):  # no statement could compile the table's definition again
            bound = _bound(with_wide_decimals(context), scope, expr)
        # A key part has a quotient's displayed digits, so that values which compare as equal are duplicates.
        bound = shown(bound) if of_index and column is None else unrounded(bound)
        bound = bound if column is None else for_definition(context, bound, column)
        bound = rewritten(bound, fixed) if once else bound
    text = context.compiler.expression(bound)
    # An existing index has its column, and must still compile for TRUNCATE and replay.
    if text is None or of_index and column is None and contains(bound, uses_current_date):
        raise error("GENERATED_FUNCTION_NOT_ALLOWED", deparse(expr), "CHECK or GENERATED ALWAYS AS", table.name)
    return text, bound.type


def unlisted_expressions(session: State, table: Table) -> Iterator[tuple[str, str]]:
    """Yield the generated columns and checks that MariaDB may compute differently, each with the part that is the reason."""
    checks = [(None, check.text) for check in table.checks if check.enforced and check.text != json_check(check.column)]
    for column, text in [*[(each, each.generated) for each in table.columns if each.generated], *checks]:
        context, expr, trace = fresh_context(session), parse_expression(text), Trace()
        context = replace(context, scope=scope_of_table(context.scope, table), packs_lists=False, trace=trace)
        try:
            with using(replace(current(), muted=True, dates=DateModes())):
                _bound(context, _row_scope(table), expr)
        except SqlError:
            yield text, "what only MariaDB understands"
        else:
            if part := unlisted_in_definition(expr, trace, table, column):
                yield text, part


def _row_scope(table: Table) -> Scope:
    scope = Scope(clause=STORED_CLAUSE)
    columns: list[tuple[str, Typed]] = [
        (c.name, ColumnRef(c.sql_type, c.nullable, "", c.physical, c.name, table.name, table, c, unmasked=True))
        for c in table.columns
    ]
    scope.add(ScopeSource(table.name, table.schema, "", columns))
    return scope


def _bound(context: BindContext, scope: Scope, expr: ast.Expr) -> Typed:
    return ExpressionBinder(context, scope, QueryBinder(context).subquery).scalar(expr)


def compile_generated(session: State, table: Table, column: Column) -> tuple[str, Callable[[Stored], Stored]]:
    """Return the SQLite text of a generated column's expression, and the conversion of its value to the column's type.

    The conversion is silent; writing the row reports values that do not fit.
    """
    is_timestamp = column.sql_type.kind is Kind.TIMESTAMP
    text, source = compile_expression(session, table, parse_expression(column.generated), column)
    zone = (table.time_zone or session.zone()) if is_timestamp and source.kind is not Kind.TIMESTAMP else "UTC"
    convert = store_conversion(source, column.sql_type, StoreLabel("", "", column.name))

    def held(value: Stored) -> Stored:
        with using(replace(current(), muted=True, strict=False)):
            value = value if convert is None else convert(value)
        return instant_of_shown(zone, value) if is_timestamp else value

    return text, held


def convert_constant(session: State, expr: ast.Expr, sql_type: SqlType, name: str) -> Stored:
    """Convert a constant for a column of that name, with the errors and notes of a strict assignment."""
    context, column = fresh_context(session), Column(name, 1, sql_type)
    table = Table("", "t", 0, (column,))
    node = ExpressionBinder(context, Scope(), QueryBinder(context).subquery).scalar(expr)
    if sql_type.kind in FLOATS:
        node = with_all_decimals(node)
    if isinstance(node, Op) and node.name == "NEG":  # the binder does not fold the negation of a wide DECIMAL
        held, negative = evaluate(session, expr)
        node = Const(held, negative is None, negative)
    if not isinstance(node, Const):
        raise error("INVALID_DEFAULT", name)
    value = stored(context, node, table, column)
    if isinstance(value, Const):
        return value.value
    # A value that depends on sql_mode, such as a zero date, is not a plan constant; use the running statement's mode.
    running = current()
    strict = replace(running, strict=True, storing=True, row=0)
    given = stored(context, SessionValue(node.type, node.nullable, "default"), table, column)
    assert isinstance(given, SessionValue)
    result = node.value
    with using(strict):
        for convert in given.convert:
            result = convert(result)
    running.warnings_count = strict.warnings_count
    return result
