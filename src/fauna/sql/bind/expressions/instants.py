"""TIMESTAMP values as instants.

A TIMESTAMP is stored in UTC.  An expression that reads one is wrapped in the conversion to the session's time zone
(`in_session_zone`), which maps two instants to one local time when clocks go back.  Whatever stores, compares, sorts or groups
TIMESTAMPs therefore takes the conversion off again (`instant_of`), which also leaves indexes usable.  In UTC nothing is wrapped.
The variables, parameters and results of routines and triggers hold UTC too.
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from functools import partial
from typing import Final

from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    Const,
    DerivedSource,
    Op,
    OrderKey,
    OutputColumn,
    QueryOp,
    SessionValue,
    Slot,
    Typed,
    WindowOp,
    has_window,
)
from fauna.ir.operations import CallbackFunction
from fauna.nodes import replace
from fauna.sql.bind.bound_trees import rewritten, with_outer
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.forms import output_form
from fauna.sql.bind.expressions.selectors import value_places
from fauna.sql.convert.timestamp import shown_timestamp
from fauna.sqltypes import CHARS, Kind, SqlType

INSTANT: Final = "instant"
"""The form of a derived table's TIMESTAMP column that holds UTC, as a base table's does."""
_TO_LOCAL: Final = "tsl"


def in_session_zone(context: BindContext, node: Typed) -> Typed:
    """Convert a stored value to the session's time zone, if it is a TIMESTAMP."""
    return in_zone(context.scope.time_zone, node)


def in_zone(zone: str, node: Typed) -> Typed:
    """Convert a stored value to a time zone, if it is a TIMESTAMP."""
    if zone == "UTC" or node.type.kind is not Kind.TIMESTAMP:
        return node
    if isinstance(node, Slot) and node.declared and not node.convert:  # it stays a constant, by which a row or a shard is found
        return replace(node, convert=(partial(shown_timestamp, zone, node.type.scale),))
    return Op(node.type, node.nullable, "TIMESTAMP", (node,), CallbackFunction(_TO_LOCAL, (zone, node.type.scale)))


def column_in_session_zone(context: BindContext, node: Typed) -> Typed:
    """Convert a column that holds instants; return any other expression unchanged."""
    holds_instants = isinstance(node, ColumnRef) and (node.table is not None or node.form == INSTANT)
    return in_session_zone(context, node) if holds_instants else node


def converted_instant(node: Typed) -> Typed | None:
    """Return the operand of `in_session_zone`, if `node` is its result."""
    if isinstance(node, Op) and isinstance(node.operation, CallbackFunction) and node.operation.name == _TO_LOCAL:
        return node.args[0]
    return None


def instant_of(context: BindContext, node: Typed) -> Typed | None:
    """Return the expression for the UTC value of a TIMESTAMP expression; None if only its local time is known."""
    if node.type.kind is not Kind.TIMESTAMP or context.scope.time_zone == "UTC":
        return None
    if (stored := converted_instant(node)) is not None:
        return stored
    if isinstance(node, Slot) and [getattr(step, "func", None) for step in node.convert] == [shown_timestamp]:
        return replace(node, convert=())
    if isinstance(node, QueryOp) and node.name == "SUBQUERY" and node.query.outputs[0].form != INSTANT:
        query = with_instants(context, node.query)
        return replace(node, query=query) if query.outputs[0].form == INSTANT else None
    if isinstance(node, WindowOp):
        function = instant_of(context, node.function)
        return None if function is None else replace(node, function=function)
    if not isinstance(node, (Op, AggregateOp)):
        return None
    places = value_places(node)
    instants = all_instants(context, [node.args[place] for place in places])
    if instants is None:
        return None
    found = dict(zip(places, instants, strict=True))
    return replace(node, args=tuple([found.get(place, arg) for place, arg in enumerate(node.args)]))


def all_instants(context: BindContext, nodes: Sequence[Typed]) -> list[Typed] | None:
    """Return the instants of operands that are all TIMESTAMPs or NULL; otherwise None."""
    instants: list[Typed] = []
    for node in nodes:
        instant = node if node.type.kind is Kind.NULL else instant_of(context, node)
        if instant is None:
            return None
        instants.append(instant)
    return instants if any(node.type.kind is not Kind.NULL for node in nodes) else None


def instant_to_store(context: BindContext, node: Typed) -> Typed | None:
    """Return `instant_of` a value that a TIMESTAMP column is assigned.  NOW() and FROM_UNIXTIME() are instants too."""
    if isinstance(node, Op) and node.name == "NOW" and context.scope.time_zone != "UTC":
        args = [replace(arg, name="utc_now") if isinstance(arg, SessionValue) and arg.name == "now" else arg for arg in node.args]
        return replace(node, type=SqlType(Kind.TIMESTAMP, scale=node.type.scale), name="UTC_TIMESTAMP", args=tuple(args))
    if _is_from_unixtime(node) and context.scope.time_zone != "UTC":
        assert isinstance(node, Op)
        seconds, zone = node.args
        return replace(node, type=SqlType(Kind.TIMESTAMP, scale=node.type.scale), args=(seconds, Const(zone.type, False, "UTC")))
    if isinstance(node, QueryOp) and node.name == "SUBQUERY" and isinstance(node.query, BoundSelect) and not node.query.source:
        query = with_instants(context, node.query, stored=(0,))
        if query.outputs[0].form == INSTANT:
            return replace(node, type=query.outputs[0].expr.type, query=query)
    return instant_of(context, node)


def _is_from_unixtime(node: Typed) -> bool:
    """Return whether this is a call without a format, whose result no cast has changed."""
    is_call = isinstance(node, Op) and node.name == "FROM_UNIXTIME" and len(node.args) == 2
    return is_call and node.type.kind is Kind.DATETIME


def as_instant(context: BindContext, node: Typed, column: str) -> Typed:
    """Return the UTC value of a TIMESTAMP for a column of the form INSTANT; a local time is converted as when it is stored."""
    if node.type.kind is Kind.NULL:
        return node
    to_utc = CallbackFunction("ts_utc", (context.scope.time_zone, "", "", column))
    return instant_of(context, node) or Op(node.type, node.nullable, "UTC", (node,), to_utc)


def instant_or_datetime(context: BindContext, node: Typed) -> Typed:
    """Return a value whose type is TIMESTAMP only if it is in UTC."""
    if node.type.kind is not Kind.TIMESTAMP or context.scope.time_zone == "UTC":
        return node
    return instant_of(context, node) or replace(node, type=node.type.with_(kind=Kind.DATETIME))


def instant_for_variable(context: BindContext, node: Typed) -> Typed:
    """Return `instant_or_datetime` of a value that a routine's parameter is given.  Here NOW() is an instant too."""
    return instant_to_store(context, node) or instant_or_datetime(context, node)


def with_instants(context: BindContext, query: BoundQuery, stored: Container[int] = ()) -> BoundQuery:
    """Make a query that another one reads return instants, marked with the form INSTANT.

    stored  the positions of the outputs that go straight into TIMESTAMP columns"""
    if context.scope.time_zone == "UTC" or not isinstance(query, BoundSelect):
        return query
    outputs = []
    for place, output in enumerate(query.outputs):
        instant = (instant_to_store if place in stored else instant_of)(context, output.expr)
        outputs.append(output if instant is None else replace(output, expr=instant, form=INSTANT))
    return replace(query, outputs=tuple(outputs))


def ordered_by_instants(context: BindContext, query: BoundQuery) -> BoundQuery:
    """Make a query sort, group and remove duplicates by instants.  Its outputs stay local times."""
    if context.scope.time_zone == "UTC":
        return query
    if isinstance(query, BoundSetOperation):
        return _set_operation(context, query)
    if not isinstance(query, BoundSelect):
        return query
    select = _distinct_as_groups(context, query)
    if select.rollup:
        select = _keys_from_instants(context, select)
    select = replace(
        select,
        outputs=tuple([replace(output, expr=aggregated_by_instants(context, output.expr)) for output in select.outputs]),
        group_by=instant_keys(context, select.group_by),
        having=None if select.having is None else aggregated_by_instants(context, select.having),
        order_by=select.order_by if select.distinct else instant_keys(context, select.order_by),
    )
    return _distinct_instants(context, select, query.outputs) if select.distinct else select


def _distinct_instants(context: BindContext, select: BoundSelect, written: Sequence[OutputColumn]) -> BoundQuery:
    """Apply the DISTINCT of a query with groups or windows to instants.  written: the outputs that ORDER BY may repeat."""
    places = {place for place, output in enumerate(select.outputs) if instant_of(context, output.expr) is not None}
    if not places:
        return select
    positions = [
        key.position or next((place for place, output in enumerate(written, 1) if output.expr == key.expr), 0)
        for key in select.order_by
    ]
    if not all(positions):
        return select
    order = tuple([replace(key, position=position) for key, position in zip(select.order_by, positions, strict=True)])
    return _converted_last(context, replace(select, order_by=order), places)


def _keys_from_instants(context: BindContext, select: BoundSelect) -> BoundSelect:
    """Compute each mention of a group key from its instant, because ROLLUP replaces only that with NULL."""
    keys = [(key.expr, instant_of(context, key.expr)) for key in select.group_by if key.expr is not None]

    def from_instant(node: Typed) -> Typed:
        for key, instant in keys:
            if instant is not None and node == key:
                return in_session_zone(context, instant)
        return replace(node, args=tuple(map(from_instant, node.args))) if isinstance(node, Op) else node

    outputs = tuple([replace(output, expr=from_instant(output.expr)) for output in select.outputs])
    return replace(select, outputs=outputs, having=select.having and from_instant(select.having))


def instant_keys(context: BindContext, keys: Sequence[OrderKey]) -> tuple[OrderKey, ...]:
    """Replace the TIMESTAMPs among sort or group keys with their instants."""
    out = []
    for key in keys:
        instant = None if key.expr is None else instant_of(context, key.expr)
        if instant is not None:
            key = replace(key, expr=instant, position=0)
        out.append(key if key.expr is None else replace(key, expr=aggregated_by_instants(context, key.expr)))
    return tuple(out)


def _distinct_as_groups(context: BindContext, select: BoundSelect) -> BoundSelect:
    """Rewrite DISTINCT, which would compare local times, as GROUP BY, which can compare values that are not outputs."""
    exprs = [output.expr for output in select.outputs]
    if not select.distinct or select.aggregate or has_window(select):
        return select
    if all(instant_of(context, expr) is None for expr in exprs):
        return select
    keys = tuple([OrderKey(expr, collation=expr.type.collation if expr.type.kind in CHARS else "") for expr in exprs])
    return replace(select, distinct=False, aggregate=True, group_by=keys)


def aggregated_by_instants(context: BindContext, node: Typed) -> Typed:
    """Make the aggregates and window functions in `node` work on instants."""
    if isinstance(node, Op):
        args = tuple([aggregated_by_instants(context, arg) for arg in node.args])
        return node if all(new is old for new, old in zip(args, node.args, strict=True)) else replace(node, args=args)
    if isinstance(node, WindowOp):
        partition = tuple([instant_of(context, each) or each for each in node.partition_by])
        node = replace(node, partition_by=partition, order_by=instant_keys(context, node.order_by))
    elif isinstance(node, AggregateOp):
        args = tuple([instant_of(context, arg) or arg for arg in node.args]) if node.name == "COUNT" else node.args
        node = replace(node, args=args, order_by=instant_keys(context, node.order_by))
    else:
        return node
    function = node.function if isinstance(node, WindowOp) else node
    # A cast to DATETIME has changed only the type of the call.
    own = function.args[0].type if isinstance(function, AggregateOp) and function.name in ("MIN", "MAX") else node.type
    instant = instant_of(context, replace(node, type=own))
    return node if instant is None else replace(in_session_zone(context, instant), type=node.type)


def instant_places(context: BindContext, query: BoundSetOperation) -> set[int]:
    """Return the places of the outputs in which a set operation combines instants."""
    if context.scope.time_zone == "UTC":
        return set()
    members = _members(query)
    if not all(isinstance(member, BoundSelect) for member in members):
        return set()
    return {
        place
        for place in range(len(query.outputs))
        if all_instants(context, [member.outputs[place].expr for member in members]) is not None
    }


def _set_operation(context: BindContext, query: BoundSetOperation) -> BoundQuery:
    """Combine the members' instants, and convert the combined rows."""
    places = instant_places(context, query)
    return _converted_last(context, query, places) if places else query


def _converted_last(context: BindContext, query: BoundSelect | BoundSetOperation, places: set[int]) -> BoundSelect:
    """Compute a query with instants in these outputs, then sort and convert its rows."""
    alias = context.new_alias()
    columns = [ColumnRef(o.expr.type, o.expr.nullable, alias, o.alias, o.name, form=output_form(o)) for o in query.outputs]
    outputs = [
        replace(output, expr=in_session_zone(context, column) if place in places else column)
        for place, (output, column) in enumerate(zip(query.outputs, columns, strict=True))
    ]
    named = {column.physical: column for column in columns}

    def qualified(part: object) -> Typed | None:
        """Qualify an output column in ORDER BY, which names it without a row source."""
        if not isinstance(part, ColumnRef) or part.source:
            return None
        return with_outer(named[part.physical], (alias,), part.outer) if part.physical in named else None

    order = tuple([
        replace(key, expr=columns[key.position - 1] if key.position else rewritten(key.expr, qualified), position=0)
        for key in query.order_by
    ])  # fmt: skip
    order = instant_keys(context, order)
    rows = replace(_of_instants(context, query, places), order_by=(), limit=None, offset=None)
    return BoundSelect(tuple(outputs), DerivedSource(rows, alias), order_by=order, limit=query.limit, offset=query.offset)


def _members(query: BoundQuery) -> list[BoundQuery]:
    members: list[BoundQuery] = []
    while isinstance(query, BoundSetOperation) and (not members or not query.order_by):
        members.append(query.right)
        query = query.left
    return [*members, query]


def _of_instants(context: BindContext, query: BoundQuery, places: set[int]) -> BoundQuery:
    if isinstance(query, BoundSetOperation):
        return replace(query, left=_of_instants(context, query.left, places), right=_of_instants(context, query.right, places))
    outputs: list[OutputColumn] = [
        replace(output, expr=instant_of(context, output.expr) or output.expr) if place in places else output
        for place, output in enumerate(query.outputs)
    ]
    return replace(query, outputs=tuple(outputs))
