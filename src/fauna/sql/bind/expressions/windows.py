"""Calls of aggregates, and of functions over a window."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from fauna.errors import error, unsupported
from fauna.ir.expressions import (
    AggregateOp,
    ColumnRef,
    Op,
    OrderKey,
    Typed,
    WindowOp,
    has_window_call,
    is_random_call,
    is_volatile_call,
)
from fauna.ir.operations import CallbackFunction, Case, LibraryAggregate
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.bound_trees import contains
from fauna.sql.bind.expressions.coerce import shown, to_real
from fauna.sql.bind.expressions.json_comparison import distinct_value
from fauna.sql.bind.expressions.ordering import sorted_by, unsorted
from fauna.sql.bind.queries.outer_references import anchored, as_outer_aggregate, in_aggregate
from fauna.sql.bind.queries.select_names import SelectNames
from fauna.sql.bind.security.hashed import must_not_have
from fauna.sql.functions.aggregates import VARIANCES
from fauna.sqltypes import CHARS, NUMERIC, Kind, SqlType

_PERCENTILES: Final = frozenset({"PERCENTILE_CONT", "PERCENTILE_DISC"})
_WHOLE_PARTITION: Final = "ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING"
_PERCENTILE_TYPE: Final = SqlType(Kind.DOUBLE, 18, 10)


def aggregate(binder: Binder, node: ast.AggregateCall) -> Typed:
    if binder.aggregates is None and binder.scope.parent is None:
        raise error("INVALID_GROUP_FUNC_USE")
    bound = _bind_aggregate(binder, node)
    outer = as_outer_aggregate(binder.context, binder.scope, bound, may_stay=binder.aggregates is not None)
    if outer is not None:
        return _uncut(binder, node, outer)
    if binder.aggregates is None:
        raise error("INVALID_GROUP_FUNC_USE")
    bound = anchored(binder.context, binder.scope, bound)
    binder.aggregates.append(bound)
    return _uncut(binder, node, bound)


def _uncut(binder: Binder, node: ast.AggregateCall | ast.Call, result: Typed) -> Typed:
    """Make GROUP_CONCAT in a row policy fail instead of dropping values, since the reader chooses its limit."""
    if node.name != "GROUP_CONCAT" or not binder.context.policies.applying:
        return result
    return Op(result.type, True, "UNCUT", (result,), CallbackFunction("uncut_", (result.type.collation,)))


def _bind_aggregate(binder: Binder, node: ast.AggregateCall) -> Typed:
    from fauna.sql.bind.expressions.aggregates import bind_aggregate

    outer, binder.aggregates = binder.aggregates, None
    try:
        with in_aggregate(binder.scope):
            args = [binder.scalar(a) for a in node.args]
            if node.distinct and node.name not in ("MIN", "MAX"):
                args = [shown(arg) for arg in args]
            order = tuple(order_key(binder, _by_argument(binder, item, node)) for item in node.order_by)
    finally:
        binder.aggregates = outer
    _must_not_nest([*args, *[key.expr for key in order if key.expr is not None]])
    if node.name == "GROUP_CONCAT" and node.distinct and not order:  # MariaDB and MySQL give the values sorted
        order = tuple([_sort_key(arg) for arg in args if not contains(arg, is_volatile_call)])
    if node.name != "COUNT" or node.distinct:
        must_not_have(node.name, [*args, *[key.expr for key in order if key.expr is not None]])
    return bind_aggregate(binder, node, args, order)


def _by_argument(binder: Binder, item: ast.OrderItem, node: ast.AggregateCall) -> ast.OrderItem:
    """Resolve a position in the ORDER BY of GROUP_CONCAT, which means one of its arguments."""
    if not isinstance(item.expr, ast.Literal) or item.expr.kind is not ast.LiteralKind.INTEGER:
        return item
    position = binder.constant(item.expr)
    if not isinstance(position, int) or not 1 <= position <= len(node.args):
        raise error("BAD_FIELD", position, "ORDER BY")
    return replace(item, expr=node.args[position - 1])


def _must_not_nest(args: Iterable[Typed]) -> None:
    if any(map(has_window_call, args)):
        raise error("WINDOW_FUNCTION_AS_ARGUMENT")


def order_key(binder: Binder, item: ast.OrderItem) -> OrderKey:
    return _sort_key(shown(binder.scalar(item.expr)), item.descending)


def _sort_key(expr: Typed, descending: bool = False) -> OrderKey:
    collation = expr.type.collation if expr.type.kind in CHARS else ""
    return sorted_by(OrderKey(expr, 0, descending, collation))


def window(binder: Binder, node: ast.WindowCall) -> Typed:
    from fauna.sql.bind.expressions import functions as core
    from fauna.sql.bind.expressions.frames import bind_frame

    if binder.scope.clause == "WINDOW":
        raise error("WINDOW_FUNCTION_IN_WINDOW_SPEC")
    if binder.scope.clause not in ("SELECT", "ORDER"):
        raise error("WRONG_PLACEMENT_OF_WINDOW_FUNCTION")
    spec = _window_spec(binder, node.window)
    partition, order = _keys(binder, spec)
    if isinstance(node.function, ast.AggregateCall):
        function = _window_aggregate(binder, node.function)
    elif node.function.name in _PERCENTILES:
        function = _percentile(binder, node.function, order)
        return WindowOp(function.type, True, function, partition, order, _WHOLE_PARTITION)
    else:
        function = core.window_function(binder, node.function)
    assert isinstance(function, (Op, AggregateOp))
    _must_not_nest(function.args)
    extra = function.extra_scale
    order, frames = bind_frame(binder, spec.frame, order)
    nullable = function.name not in ("BIT_AND", "BIT_OR", "BIT_XOR")
    results = [WindowOp(function.type, nullable, function, partition, order, frame.text, extra) for frame in frames]
    if len(results) == 1:
        return _uncut(binder, node.function, results[0])
    chosen = Op(function.type, True, "CASE", (*[frame.condition() for frame in frames[:-1]], *results), Case(), extra)
    return _uncut(binder, node.function, chosen)


def select_item(binder: Binder, node: ast.Expr) -> Typed:
    """Bind an item of the select list.  A random item is bound once, so that `stages` finds all its mentions."""
    known = binder.scope.select.random_items if binder.scope.select is not None else {}
    value = known.get(id(node)) or binder.scalar(node)
    if type(value) is not ColumnRef and contains(value, is_random_call):
        known[id(node)] = value
    return value


class _SelectItems(SelectNames):
    """The aliases of a select list that is still being bound, for the window specifications in it."""

    def __init__(self, binder: Binder, items: Iterable[ast.SelectItem]) -> None:
        super().__init__()
        self._binder = binder
        self._items = {item.alias.lower(): item.expr for item in reversed(list(items)) if item.alias is not None}

    def key(self, node: ast.Expr) -> Typed:
        """Bind a sort key.  If it is just a name, then as in ORDER BY an alias comes before a column of FROM."""
        expr = self._items.get(node.parts[0].lower()) if isinstance(node, ast.Name) and len(node.parts) == 1 else None
        if expr is None or any(isinstance(part, ast.WindowCall) for part in walk(expr)):
            return self._binder.scalar(node)
        return select_item(self._binder, expr)

    def find(self, name: str, clause: str) -> Typed | None:
        expr = self._items.get(name.lower())
        if expr is None:
            return None
        self._binder.aliases = SelectNames()  # an item cannot name another one
        try:
            return select_item(self._binder, expr)
        finally:
            self._binder.aliases = self


def _keys(binder: Binder, spec: ast.WindowSpec) -> tuple[tuple[Typed, ...], tuple[OrderKey, ...]]:
    """Bind PARTITION BY and ORDER BY, in which a name that FROM lacks is an alias of the select list."""
    scope = binder.scope
    clause, aliases = scope.clause, binder.aliases
    scope.clause = "WINDOW"
    binder.aliases = items = _SelectItems(binder, scope.select.items if scope.select is not None else ())
    try:
        partition = tuple([distinct_value(shown(binder.scalar(key))) for key in spec.partition_by])
        return partition, tuple([_sort_key(shown(items.key(item.expr)), item.descending) for item in spec.order_by])
    finally:
        scope.clause, binder.aliases = clause, aliases


def _window_aggregate(binder: Binder, node: ast.AggregateCall) -> Typed:
    from fauna.sql.bind.expressions.aggregates import bind_aggregate

    if node.distinct and node.name not in ("MIN", "MAX"):
        raise unsupported("DISTINCT in a window function")
    if node.order_by or node.limit is not None:
        raise unsupported(f"ORDER BY or LIMIT in {node.name} as a window function; order the window instead")
    args = [shown(binder.scalar(a)) for a in node.args]  # MariaDB reads them from a temporary table
    bound = bind_aggregate(binder, node, args, ())
    if node.name in VARIANCES:
        assert isinstance(bound, AggregateOp)
        return replace(bound, operation=LibraryAggregate(f"WINDOW_{node.name}"))
    return bound


def _percentile(binder: Binder, node: ast.Call, order: tuple[OrderKey, ...]) -> Typed:
    name = node.name.lower()
    if len(node.args) != 1 or len(order) != 1 or order[0].expr is None:
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", name)
    key, fraction = unsorted(order[0].expr), binder.scalar(node.args[0])
    must_not_have(node.name, [key, fraction])
    _must_not_nest([fraction])
    if node.name == "PERCENTILE_CONT" and key.type.kind not in NUMERIC and key.type.kind is not Kind.YEAR:
        raise error("PERCENTILE_KEY_TYPE", name)
    if fraction.type.kind not in NUMERIC:
        raise error("PERCENTILE_ARGUMENT_TYPE", name)
    value, result = (to_real(key), _PERCENTILE_TYPE) if node.name == "PERCENTILE_CONT" else (shown(key), key.type)
    return AggregateOp(result, True, node.name, (value, to_real(fraction)), LibraryAggregate(node.name))


def named_windows(select: ast.Select) -> dict[str, ast.WindowSpec]:
    """Return the windows of the WINDOW clause by their lower-case names."""
    windows: dict[str, ast.WindowSpec] = {}
    for name, spec in select.windows:
        if name.lower() in windows:
            raise error("DUP_WINDOW_NAME", name)
        windows[name.lower()] = spec
    return windows


def check_unused_windows(binder: Binder, select: ast.Select) -> None:
    """Check the names and privileges of the windows that no function uses, because a cluster's MariaDB may evaluate them."""
    specs = [part for part in walk((select.items, select.order_by), without=(ast.Query,)) if isinstance(part, ast.WindowSpec)]
    used: set[str] = set()
    while specs:
        name = (specs.pop().name or "").lower()
        if name in binder.windows and name not in used:
            used.add(name)
            specs.append(binder.windows[name])
    for name, spec in binder.windows.items():
        if name not in used:
            if any(isinstance(part, ast.Query) for part in walk(spec)):
                raise unsupported(f"a subquery in the unused window '{name}'; remove the window")
            for expr in (*spec.partition_by, *[item.expr for item in spec.order_by]):
                binder.scalar(expr)


def _window_spec(binder: Binder, window: ast.WindowSpec, within: tuple[str, ...] = ()) -> ast.WindowSpec:
    """Return the window with what it inherits.  within: the named windows that are being resolved."""
    if window.name is None:
        return window
    base = binder.windows.get(window.name.lower())
    if base is None or window.name.lower() in within:
        raise error("WRONG_WINDOW_SPEC_NAME", window.name)
    base = _window_spec(binder, base, (*within, window.name.lower()))
    if window.partition_by:
        raise error("WINDOW_REDEFINES_PARTITION", window.name)
    if window.order_by and base.order_by:
        raise error("WINDOW_REDEFINES_ORDER", window.name)
    if base.frame is not None and (window.order_by or window.frame is not None):
        raise error("WINDOW_INHERITS_FRAME", window.name)
    return ast.WindowSpec(None, base.partition_by, window.order_by or base.order_by, window.frame or base.frame)
