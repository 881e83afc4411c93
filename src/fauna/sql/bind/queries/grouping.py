"""GROUP BY … WITH ROLLUP: recognizing a group key in the other clauses, and GROUPING()."""

from __future__ import annotations

from dataclasses import replace

from fauna.errors import error
from fauna.ir.expressions import BoundSelect, Op, QueryOp, Typed, has_window, same_value
from fauna.ir.operations import CallbackFunction
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.bound_trees import contains, everything, rewritten
from fauna.sql.bind.context import SlotTypes
from fauna.sqltypes import Kind, SqlType


def with_shared_literals(select: ast.Select, slots: SlotTypes) -> ast.Select:
    """Give equal literals one slot, so that an expression which is written again is recognized as a key of GROUP BY.

    Whether literals are equal depends on their values, so all of the same kinds as those of the keys are pinned."""
    aliased = {item.alias.lower(): item.expr for item in select.items if item.alias is not None}
    keys: list[ast.Expr] = []
    for item in select.group_by:
        key = item.expr
        if isinstance(key, ast.Literal):
            keys += [each.expr for place, each in enumerate(select.items, 1) if place == key.value]
        else:
            names = [node.parts[0].lower() for node in walk(key) if isinstance(node, ast.Name)]
            keys += [key, *[aliased[name] for name in names if name in aliased]]
    kinds = {node.kind for node in walk(tuple(keys)) if isinstance(node, ast.Literal)}
    if not kinds:
        return select
    first: dict[ast.Literal, ast.Literal] = {}

    def shared(node: object) -> object | None:
        if not isinstance(node, ast.Literal) or node.index is None or node.kind not in kinds:
            return None
        slots.pinned.add(node.index)
        return first.setdefault(replace(node, index=None), node)

    items, group_by, having, order_by, windows = rewritten(
        (select.items, select.group_by, select.having, select.order_by, select.windows), shared
    )
    return replace(select, items=items, group_by=group_by, having=having, order_by=order_by, windows=windows)


def grouping(binder: Binder, node: ast.Call) -> Typed:
    """Bind GROUPING(key, …): one bit for each key, set in the rows that sum over it."""
    state = binder.scope.select
    if state is None or not state.rollup or binder.aggregates is None:
        raise error("INVALID_GROUP_FUNC_USE")
    if not 0 < len(node.args) < 64:
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", node.written or node.name)
    narrowed, binder.scope.narrowed = binder.scope.narrowed, None
    try:
        args = tuple([binder.scalar(arg) for arg in node.args])
    finally:
        binder.scope.narrowed = narrowed
    return Op(SqlType(Kind.BIGINT, 21), False, "GROUPING", args, CallbackFunction("grouping"))


def check_grouping(select: BoundSelect) -> None:
    """Raise error 3602 for an argument of GROUPING() that is not a key."""
    keys = [key.expr for key in select.group_by if key.expr is not None]
    if any(contains(key, _is_grouping) for key in keys):
        raise error("WRONG_GROUP_FIELD", "GROUPING")

    def check(node: object) -> object | None:
        if isinstance(node, Op) and _is_grouping(node):
            for number, arg in enumerate(node.args, 1):
                if not any(same_value(arg, key) for key in keys):
                    raise error("GROUPING_ARGUMENT", number)
        return node if isinstance(node, QueryOp) else None

    rewritten((select.outputs, select.having, select.order_by), check)


def _is_grouping(node: object) -> bool:
    return isinstance(node, Op) and node.name == "GROUPING"


def needs_finished_totals(select: BoundSelect) -> bool:
    """Tell whether a SELECT … WITH ROLLUP does something that must see the rows of all levels together."""
    if select.order_by or select.distinct or has_window(select):
        return True
    return any(isinstance(part, QueryOp) for part in everything((select.outputs, select.having)))
