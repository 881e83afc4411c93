"""Binding of row comparisons, such as `(a, b) < (1, 2)`, and of IN lists."""

from __future__ import annotations

from functools import partial
from typing import Final

from fauna.errors import error
from fauna.ir.expressions import (
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    BoundValues,
    Const,
    Op,
    Slot,
    Typed,
    all_of,
    is_volatile_call,
)
from fauna.ir.operations import Native
from fauna.parser import ast
from fauna.parser.long_lists import LISTED_MIN
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.context import BindContext, ListOutOfPlace
from fauna.sql.bind.expressions.instants import with_instants
from fauna.sql.bind.expressions.literal_widths import widest_type
from fauna.sql.bind.expressions.literals import has_too_many_digits, literal_convert, literal_value
from fauna.sql.bind.expressions.operators import any_of, compare, in_list, in_normalized_list, not_, rows_in_list
from fauna.sql.bind.expressions.subqueries import columns_of, row_of, value_over, value_query
from fauna.sql.bind.expressions.volatile import all_evaluated_once, evaluated_once
from fauna.sql.bind.queries.outer_references import as_subquery_operand
from fauna.sqltypes import BIGINT_TYPE, INTEGERS, NULL_TYPE

_QUERIES: Final = (BoundSelect, BoundSetOperation, BoundValues)
type Row = Typed | list[Row]
"""A bound operand: one value, or a row of operands."""


def row_comparison(binder: Binder, node: ast.Binary) -> Typed:
    """Bind a comparison of which either side may be a row, or a subquery that gives one."""
    context = binder.context
    # `WHERE id = (SELECT … ORDER BY RAND() LIMIT 1)` chooses one value, by which an index finds the rows.
    is_search = binder.scope.clause == "WHERE" and any(isinstance(each, ast.Name) for each in (node.left, node.right))
    sides = [_side(binder, each, once=is_search) for each in (node.left, node.right)]
    for place, side in enumerate(sides):
        if isinstance(side, _QUERIES) and len(side.outputs) > 1 and any(map(is_volatile_call, everything(side))):
            return _with_one_run(binder, node.op, side, _as_row(binder, sides[1 - place]), is_left=not place)
    rows = [_as_row(binder, side) for side in sides]
    if isinstance(rows[0], list) != isinstance(rows[1], list):
        names = ["row" if isinstance(row, list) else row.type.kind.name.lower() for row in rows]
        raise error("ILLEGAL_PARAMETER_DATA_TYPES", names[0], names[1], node.op)
    return _compared(context, node.op, rows[0], rows[1])


def _side(binder: Binder, node: ast.Expr, *, once: bool = False) -> Row | BoundQuery:
    if isinstance(node, ast.Subquery):
        return binder.bind_query(node.query, binder.scope) if once else value_query(binder, node)
    if isinstance(node, ast.RowExpr):
        return [_as_row(binder, _side(binder, item)) for item in node.items]
    return binder.scalar(node)


def _as_row(binder: Binder, side: Row | BoundQuery) -> Row:
    if not isinstance(side, _QUERIES):
        return side
    values = row_of(binder, side)
    return values[0] if len(values) == 1 else list(values)


def _with_one_run(binder: Binder, op: str, query: BoundQuery, other: Row, *, is_left: bool) -> Typed:
    """Compare inside the subquery, which might give another row if it ran once for each column."""
    context, alias = binder.context, binder.context.new_alias()

    def compared(row: Row) -> Typed:
        return _compared(context, op, row, other) if is_left else _compared(context, op, other, row)

    for value, _ in _pairs(other, other):
        as_subquery_operand(context, binder.scope, value)
    query = with_instants(context, query)
    result = value_over(query, alias, compared(list(columns_of(context, query, alias))))
    if op != "<=>":
        return result
    without_row = compared([Const(NULL_TYPE, True, None) for _ in query.outputs])
    return Op(result.type, False, "COALESCE", (result, without_row), Native("COALESCE"))


def _pairs(left: Row, right: Row) -> list[tuple[Typed, Typed]]:
    """Pair the values of two operands of the same structure, from left to right."""
    if not isinstance(left, list) and not isinstance(right, list):
        return [(left, right)]
    if not isinstance(left, list) or not isinstance(right, list) or len(left) != len(right):
        raise error("OPERAND_COLUMNS", len(left) if isinstance(left, list) else 1)
    return [pair for one, other in zip(left, right, strict=True) for pair in _pairs(one, other)]


def _compared(context: BindContext, op: str, left: Row, right: Row) -> Typed:
    pairs = _pairs(left, right)
    if len(pairs) == 1:
        return compare(context, op, *pairs[0])
    if op in ("=", "<=>", "<>"):
        same = all_of([compare(context, "=" if op == "<>" else op, *pair) for pair in pairs])
        return not_(same) if op == "<>" else same
    return _ordered(context, op, pairs)


def _ordered(context: BindContext, op: str, pairs: list[tuple[Typed, Typed]]) -> Typed:
    (left, right), *rest = pairs
    if not rest:
        return compare(context, op, left, right)

    def decide(one: Typed, other: Typed) -> Typed:
        tie = all_of([compare(context, "=", one, other), _ordered(context, op, rest)])
        return any_of([compare(context, op[0], one, other), tie])

    return evaluated_once(context, left, lambda one: evaluated_once(context, right, partial(decide, one)))


def _row_in_list(context: BindContext, operand: Row, items: list[Row], negated: bool) -> Typed:
    rows = [[value for _, value in _pairs(operand, item)] for item in items]

    def among(values: list[Typed]) -> Typed:
        result = any_of([_compared(context, "=", list(values), list(row)) for row in rows])
        return not_(result) if negated else result

    return all_evaluated_once(context, [value for value, _ in _pairs(operand, operand)], among)


def in_list_node(binder: Binder, node: ast.InList) -> Typed:
    if isinstance(node.operand, ast.RowExpr) and len(node.items) >= LISTED_MIN and binder.context.packs_lists:
        width = len(node.operand.items)
        if all(isinstance(item, ast.RowExpr) and len(item.items) == width for item in node.items):
            listed = _rows_in_list(binder, node, node.operand)
            if listed is not None:
                return listed
    if isinstance(node.operand, ast.RowExpr) or isinstance(node.operand, ast.Subquery) and _has_row(node.items):
        operand, *rows = [_as_row(binder, _side(binder, each)) for each in (node.operand, *node.items)]
        if not isinstance(operand, list) and all(isinstance(row, Typed) for row in rows):
            return _in_list(binder.context, operand, [row for row in rows if isinstance(row, Typed)], node.negated)
        return _row_in_list(binder.context, operand, rows, node.negated)
    if len(node.items) == 1 and isinstance(node.items[0], ast.Literal) and node.items[0].index in binder.context.slots.lists:
        return _in_normalized_list(binder, node, node.items[0])
    return _in_list(binder.context, binder.scalar(node.operand), [binder.scalar(i) for i in node.items], node.negated)


def _has_row(items: tuple[ast.Expr, ...]) -> bool:
    return any(isinstance(item, (ast.RowExpr, ast.Subquery)) for item in items)


def _in_list(context: BindContext, operand: Typed, items: list[Typed], negated: bool) -> Typed:
    return evaluated_once(context, operand, lambda value: in_list(context, value, items, negated))


def _in_normalized_list(binder: Binder, node: ast.InList, first: ast.Literal) -> Typed:
    """Bind IN with a normalized list.  first: its first literal, which gives the kind; integers may have any width."""
    assert first.index is not None
    if has_too_many_digits(first):
        raise ListOutOfPlace
    binder.context.slots.used.add(first.index)
    scope = binder.context.scope
    sql_type = widest_type(first, literal_value(first, scope)[0])
    if sql_type.kind in INTEGERS:
        sample = Slot(BIGINT_TYPE, False, first.index)
    else:
        sample = Slot(sql_type, False, first.index, literal_convert(first, sql_type, scope))
    return in_normalized_list(binder.context, binder.scalar(node.operand), sample, node.negated)


def _rows_in_list(binder: Binder, node: ast.InList, operand: ast.RowExpr) -> Typed | None:
    columns = zip(*[item.items for item in node.items if isinstance(item, ast.RowExpr)], strict=True)
    if any(isinstance(value, ast.RowExpr) for value in operand.items):
        return None
    bound = [[binder.scalar(value) for value in column] for column in columns]
    return rows_in_list(binder.context, [binder.scalar(value) for value in operand.items], bound, node.negated)
