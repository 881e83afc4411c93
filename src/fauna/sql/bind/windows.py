"""Calls of aggregates, and of functions over a window."""

from __future__ import annotations

from decimal import Decimal

from fauna.answer import CHARS, INTEGERS, Kind, SqlType
from fauna.errors import error, unsupported
from fauna.shard.typed import OrderKey, Typed, WindowOp
from fauna.sql import ast
from fauna.sql.bind import functions as core
from fauna.sql.bind.aggregates import bind_aggregate
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.hashed import must_not_have
from fauna.sql.bind.ordering import sorted_by


def aggregate(binder: Binder, node: ast.AggregateCall) -> Typed:
    if binder.aggregates is None:
        raise error("INVALID_GROUP_FUNC_USE")
    bound = _bind_aggregate(binder, node)
    binder.aggregates.append(bound)
    return bound


def _bind_aggregate(binder: Binder, node: ast.AggregateCall) -> Typed:
    outer, binder.aggregates = binder.aggregates, None
    narrowed, binder.scope.narrowed = binder.scope.narrowed, None
    try:
        args = [binder.scalar(a) for a in node.args]
        order = tuple(order_key(binder, item) for item in node.order_by)
    finally:
        binder.aggregates, binder.scope.narrowed = outer, narrowed
    if node.name != "COUNT" or node.distinct:
        must_not_have(node.name, [*args, *[key.expr for key in order if key.expr is not None]])
    return bind_aggregate(binder.context, node, args, order)


def order_key(binder: Binder, item: ast.OrderItem) -> OrderKey:
    expr = binder.scalar(item.expr)
    collation = expr.type.collation if expr.type.kind in CHARS else ""
    return sorted_by(OrderKey(expr, 0, item.descending, collation))


def window(binder: Binder, node: ast.WindowCall) -> Typed:
    if binder.scope.clause not in ("SELECT", "ORDER"):
        raise error("WRONG_PLACEMENT_OF_WINDOW_FUNCTION")
    spec_ = _window_spec(binder, node.window)
    if isinstance(node.function, ast.AggregateCall):
        function = _window_aggregate(binder, node.function)
    else:
        function = core.window_function(binder, node.function)
    partition = tuple(binder.scalar(p) for p in spec_.partition_by)
    order = tuple(order_key(binder, item) for item in spec_.order_by)
    extra = getattr(function, "extra_scale", 0)
    return WindowOp(function.type, True, function, partition, order, _frame(binder, spec_.frame, order), extra)


def _window_aggregate(binder: Binder, node: ast.AggregateCall) -> Typed:
    if node.distinct:
        raise unsupported("DISTINCT in a window function")
    args = [binder.scalar(a) for a in node.args]
    return bind_aggregate(binder.context, node, args, ())


def _window_spec(binder: Binder, window: ast.WindowSpec) -> ast.WindowSpec:
    if window.name is None:
        return window
    base = binder.windows.get(window.name.lower())
    if base is None:
        raise error("WRONG_WINDOW_SPEC_NAME", window.name)
    base = _window_spec(binder, base)
    return ast.WindowSpec(
        None, window.partition_by or base.partition_by, window.order_by or base.order_by, window.frame or base.frame
    )


def _frame(binder: Binder, frame: ast.Frame | None, order: tuple[OrderKey, ...]) -> str:
    if frame is None:
        return ""
    first = order[0].expr if order and frame.unit == "RANGE" else None
    key = first.type if first is not None else None
    start = _bound(binder, frame.start, key)
    if frame.end is None:
        return f"{frame.unit} {start}"
    return f"{frame.unit} BETWEEN {start} AND {_bound(binder, frame.end, key)}"


def _bound(binder: Binder, bound: ast.FrameBound, key: SqlType | None) -> str:
    """key: of RANGE the type of what rows are sorted by, from whose value the bound is so far; a DECIMAL is stored scaled."""
    if bound.offset is None:
        return bound.kind
    value = binder.constant(bound.offset)
    if isinstance(bound.offset, ast.Literal) and bound.offset.kind is ast.LiteralKind.DECIMAL and key is not None:
        distance = Decimal(str(value))
        if key.kind in INTEGERS and distance % 1:
            raise unsupported("RANGE with a distance from a whole number that is none")  # MariaDB rounds where it ends
    elif isinstance(value, (int, float)):
        distance = Decimal(repr(value))
    else:
        raise unsupported("a frame bound that is not a literal")
    if key is not None and key.kind is Kind.DECIMAL:
        if key.wide:
            raise unsupported("RANGE with a distance from a DECIMAL of more than 18 digits")
        distance = distance.scaleb(key.scale)
    return f"{distance:f} {bound.kind}"
