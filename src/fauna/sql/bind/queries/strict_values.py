"""Strict mode for the select list of SELECT … INTO a routine's variables: see `sql.runtime.assigned_values`."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.ir.expressions import BoundQuery, BoundSelect, Convert, Op, OutputColumn, QueryOp, Slot, Typed, is_volatile_call
from fauna.ir.operations import CallbackFunction
from fauna.plan.context import current
from fauna.sql.bind.bound_trees import contains, rewritten
from fauna.sqltypes import NULL_TYPE, Stored

_BEGIN: Final = Op(NULL_TYPE, True, "ASSIGNING", (), CallbackFunction("assigning_"))


def with_strict_values(query: BoundQuery, lenient: tuple[int, ...]) -> BoundQuery:
    """Check the computed outputs, except at the places `lenient`.  DISTINCT and set operations only warn, as in MariaDB."""
    if not isinstance(query, BoundSelect) or query.distinct:
        return query
    # A sort key gets its own copy of a checked output, which must not repeat a side effect.
    keys = {key.position for key in query.order_by if key.expr is None or contains(key.expr, is_volatile_call)}
    outputs = [output if place in keys or place in lenient else _checked(output) for place, output in enumerate(query.outputs, 1)]
    changed = {place for place, (new, old) in enumerate(zip(outputs, query.outputs, strict=True), 1) if new is not old}
    order = [replace(key, position=0) if key.position in changed else key for key in query.order_by]
    return replace(query, outputs=tuple(outputs), order_by=tuple(order))


def _checked(output: OutputColumn) -> OutputColumn:
    value = rewritten(output.expr, _strict_argument)
    if isinstance(value, (Op, QueryOp)):
        value = Op(value.type, value.nullable, "ASSIGNED", (_BEGIN, value), CallbackFunction("assigned_"))
    return output if value is output.expr else replace(output, expr=value)


def _strict_argument(node: object) -> Typed | None:
    """Return an argument whose conversions, which run before the query, are strict.  None: another node."""
    if not isinstance(node, Slot) or not node.convert or node.conditional:
        return None
    return replace(node, convert=tuple(map(_strict, node.convert)))


def _strict(convert: Convert) -> Convert:
    def strictly(value: Stored) -> Stored:
        context = current()
        storing, context.storing = context.storing, True
        try:
            return convert(value)
        finally:
            context.storing = storing

    return strictly
