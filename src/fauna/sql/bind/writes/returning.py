"""Binding of the RETURNING clause."""

from __future__ import annotations

from dataclasses import replace
from typing import cast

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import ColumnRef, SessionValue, Slot, Typed, has_query, is_stored_call
from fauna.parser import ast
from fauna.parser.trees import rebuilt
from fauna.sql.bind.bound_trees import contains
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.dispatch import ExpressionBinder
from fauna.sql.bind.queries.metadata import result_columns
from fauna.sql.bind.queries.query import QueryBinder, pin_all
from fauna.sql.bind.scope import Scope, ScopeSource
from fauna.sql.bind.secrets.masks import check_returned
from fauna.sqltypes import INTEGERS, ResultColumn, SqlType


def needs_query(values: tuple[Typed, ...]) -> bool:
    """Return whether the values are beyond the engine's own RETURNING, which takes neither subqueries nor parameters.

    The engine would also call a stored function in the middle of the write: after a deletion, and before AFTER triggers."""

    def needs_own_query(part: object) -> bool:
        return isinstance(part, (Slot, SessionValue)) or is_stored_call(part)

    return any(has_query(value) or contains(value, needs_own_query) for value in values)


def echoed_positions(values: tuple[Typed, ...], written: list[Column]) -> tuple[int, ...]:
    """Return the positions of the values among the written ones, or () unless all are integers that are stored as given."""
    positions = {
        column.physical: at for at, column in enumerate(written) if column.sql_type.kind in INTEGERS and not column.secret
    }
    columns = [value.column if type(value) is ColumnRef else None for value in values]
    found = tuple([positions[column.physical] for column in columns if column is not None and column.physical in positions])
    return found if len(found) == len(values) else ()


def unqualified(values: tuple[Typed, ...]) -> tuple[Typed, ...]:
    """Return values without subqueries as the engine's own RETURNING takes them, which knows no table alias."""

    def change(node: object) -> object:
        return replace(node, source="") if isinstance(node, ColumnRef) else node

    return cast("tuple[Typed, ...]", rebuilt(values, change, without=(Table, Column, SqlType)))


def returned_columns(
    context: BindContext, queries: QueryBinder, row: ScopeSource, items: tuple[ast.SelectItem, ...]
) -> tuple[tuple[ResultColumn, ...], tuple[Typed, ...]]:
    """Return the result columns of RETURNING and their expressions."""
    scope = Scope([row])
    binder = ExpressionBinder(context, scope, queries.subquery)
    # Its text is part of every row's statement, whose parameters are the row: literals are constants in it.
    pin_all(tuple(item.expr for item in items), binder)
    normalized, context.slots.literals = context.slots.literals, False
    try:
        outputs = queries._outputs(items, scope, binder)
    finally:
        context.slots.literals = normalized
    values = tuple([output.expr for output in outputs])
    check_returned(context, values)
    return result_columns(tuple(outputs)), values
