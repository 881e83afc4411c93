"""Rows that are compared, `(a, b) < (1, 2)`, and IN with a list."""

from __future__ import annotations

from fauna.answer import BIGINT_TYPE, INTEGERS
from fauna.errors import error, unsupported
from fauna.shard.typed import Slot, Typed
from fauna.sql import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.literal_widths import widest_type
from fauna.sql.bind.literals import literal_convert, literal_value
from fauna.sql.bind.operators import all_of, any_of, compare, in_lifted_list, in_list, not_, rows_in_list
from fauna.sql.bind.subqueries import in_query
from fauna.sql.long_lists import LISTED_MIN


def row_comparison(binder: Binder, node: ast.Binary) -> Typed:
    left, right = node.left, node.right
    if isinstance(right, ast.Subquery) and isinstance(left, ast.RowExpr):
        if node.op == "=":
            return in_query(binder, ast.InQuery(left, right.query))
        raise unsupported("a row compared with a subquery other than by =")
    if not (isinstance(left, ast.RowExpr) and isinstance(right, ast.RowExpr)) or len(left.items) != len(right.items):
        raise error("OPERAND_COLUMNS", len(left.items) if isinstance(left, ast.RowExpr) else 1)
    pairs = [
        compare(
            binder.context, "=" if node.op in ("=", "<>", "<", "<=", ">", ">=") else node.op, binder.scalar(a), binder.scalar(b)
        )
        for a, b in zip(left.items, right.items, strict=True)
    ]
    if node.op in ("=", "<=>"):
        return all_of(pairs)
    if node.op == "<>":
        return not_(all_of(pairs))
    return _row_order(binder, node.op, left.items, right.items)


def _row_order(binder: Binder, op: str, left: tuple[ast.Expr, ...], right: tuple[ast.Expr, ...]) -> Typed:
    if len(left) == 1:
        return compare(binder.context, op, binder.scalar(left[0]), binder.scalar(right[0]))
    first = compare(binder.context, op[0], binder.scalar(left[0]), binder.scalar(right[0]))
    same = compare(binder.context, "=", binder.scalar(left[0]), binder.scalar(right[0]))
    return any_of([first, all_of([same, _row_order(binder, op, left[1:], right[1:])])])


def in_list_node(binder: Binder, node: ast.InList) -> Typed:
    if isinstance(node.operand, ast.RowExpr):
        for item in node.items:
            if not isinstance(item, ast.RowExpr) or len(item.items) != len(node.operand.items):
                raise error("OPERAND_COLUMNS", len(node.operand.items))
        listed = _rows_in_list(binder, node, node.operand) if len(node.items) >= LISTED_MIN else None
        if listed is not None:
            return listed
        tests: list[Typed] = []
        for item in node.items:
            tests.append(row_comparison(binder, ast.Binary("=", node.operand, item)))
        result = any_of(tests)
        return not_(result) if node.negated else result
    if len(node.items) == 1 and isinstance(node.items[0], ast.Literal) and node.items[0].index in binder.context.slots.lists:
        return _in_lifted_list(binder, node, node.items[0])
    return in_list(binder.context, binder.scalar(node.operand), [binder.scalar(i) for i in node.items], node.negated)


def _in_lifted_list(binder: Binder, node: ast.InList, first: ast.Literal) -> Typed:
    """first: of the list, for its kind; an integer may be any."""
    assert first.index is not None
    binder.context.slots.used.add(first.index)
    scope = binder.context.scope
    sql_type = widest_type(first, literal_value(first, scope)[0])
    if sql_type.kind in INTEGERS:
        sample = Slot(BIGINT_TYPE, False, first.index)
    else:
        sample = Slot(sql_type, False, first.index, literal_convert(first, sql_type, scope))
    return in_lifted_list(binder.context, binder.scalar(node.operand), sample, node.negated)


def _rows_in_list(binder: Binder, node: ast.InList, operand: ast.RowExpr) -> Typed | None:
    columns = zip(*[item.items for item in node.items if isinstance(item, ast.RowExpr)], strict=True)
    if any(isinstance(value, ast.RowExpr) for value in operand.items):
        return None
    bound = [[binder.scalar(value) for value in column] for column in columns]
    return rows_in_list(binder.context, [binder.scalar(value) for value in operand.items], bound, node.negated)
