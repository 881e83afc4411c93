"""Comparing and grouping values of MySQL's JSON type, which `->` and CAST AS JSON give, by JSON type and value.

9 equals 9.0, and neither equals "9".  A number or a string that is compared with such a value is a JSON scalar.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.ir.expressions import BoundSelect, Op, OrderKey, Typed, has_window
from fauna.ir.operations import SAME, CallbackFunction
from fauna.sql.bind.expressions.coerce import retyped, to_text
from fauna.sql.bind.expressions.extracted import is_json_typed, without_json_type
from fauna.sql.bind.expressions.forms import JSON_TYPED, form_of
from fauna.sql.bind.expressions.ordering import sorted_by
from fauna.sql.functions.letters import letters_of
from fauna.sqltypes import CHARS, FLOATS, INTEGERS, TEMPORAL, Kind

_BY_VALUE: Final = frozenset({"=", "<=>", "<>", "<", "<=", ">", ">=", "IN"})  # MySQL's BETWEEN converts to SQL values
_SCALARS: Final = CHARS | INTEGERS | FLOATS | {Kind.DECIMAL, Kind.ENUM, Kind.SET, Kind.NULL}


def as_json_values(operands: list[Typed], operation: str) -> list[Typed]:
    """Return the operands of a comparison as JSON values if one is of that type and the others are numbers or strings."""
    typed = next(filter(is_json_typed, operands), None)
    if typed is None or operation not in _BY_VALUE:
        return operands
    if any(node.type.kind in TEMPORAL for node in operands):  # a JSON string does not equal a date
        return [without_json_type(node) for node in operands]
    if any(node.type.kind not in _SCALARS for node in operands):
        return operands
    return [
        node if form_of(node) == "json" else Op(typed.type, node.nullable, JSON_TYPED, (_json_text(node, typed),), SAME)
        for node in operands
    ]


def _json_text(scalar: Typed, typed: Typed) -> Typed:
    letter = letters_of([scalar])
    if letter == "n":
        return scalar
    if letter == "b":
        return Op(typed.type, scalar.nullable, "CAST", (scalar,), CallbackFunction("json_cast", (letter,)))
    text = to_text(retyped(scalar, scalar.type.with_(zerofill=False)) if scalar.type.zerofill else scalar, "utf8mb4_bin")
    # With the letter of bytes, json_cast quotes a text instead of parsing it.
    return Op(typed.type, scalar.nullable, "CAST", (text,), CallbackFunction("json_cast", ("x",))) if letter == "s" else text


def distinct_value(node: Typed) -> Typed:
    """Return what tells the values of `node` apart."""
    key = sorted_by(OrderKey(node)).expr if is_json_typed(node) else None
    return node if key is None else key


def grouped_by_json_value(select: BoundSelect) -> BoundSelect:
    """Make GROUP BY and DISTINCT tell JSON values apart by value.  Each group shows the text of one of its rows."""
    if select.rollup:
        return select
    if select.distinct and not select.aggregate and any(is_json_typed(output.expr) for output in select.outputs):
        if has_window(select) or select.source is None:
            return select
        values = [output.expr for output in select.outputs]
        keys = tuple(OrderKey(value, collation=value.type.collation if value.type.kind in CHARS else "") for value in values)
        select = replace(select, distinct=False, aggregate=True, group_by=keys)
    if not any(map(_is_json_key, select.group_by)):
        return select
    return replace(select, group_by=tuple(sorted_by(key) if _is_json_key(key) else key for key in select.group_by))


def _is_json_key(key: OrderKey) -> bool:
    return key.expr is not None and is_json_typed(key.expr)
