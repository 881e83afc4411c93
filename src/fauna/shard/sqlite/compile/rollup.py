"""The expressions of one level of WITH ROLLUP, in which the last group keys are NULL."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fauna.ir.expressions import Const, Op, Slot, Typed, same_value
from fauna.ir.operations import AND, PLAIN, Case
from fauna.sqltypes import BOOL_TYPE


def at_level(node: Typed, keys: Sequence[Typed], level: int) -> Typed:
    """Return `node` for the rows that are grouped by the first `level` keys.  Aggregates still see every key."""
    place = _place(node, keys)
    if place is not None:
        return node if place < level else Const(node.type, True, None)
    if not isinstance(node, Op):
        return node
    if node.name == "GROUPING":
        bits = 0
        for arg in node.args:
            bits = bits * 2 + ((_place(arg, keys) or 0) >= level)
        return Const(node.type, False, bits)
    result = replace(node, args=tuple([at_level(arg, keys, level) for arg in node.args]))
    for place, key in enumerate(keys):
        markers: list[tuple[Slot, Slot]] = []
        if same_value(node, key, markers):  # it is this key in the runs that give these markers equal values
            tests = tuple([Op(BOOL_TYPE, False, "<=>", pair, PLAIN["<=>"]) for pair in markers])
            as_key = node if place < level else Const(node.type, True, None)
            result = Op(node.type, True, "CASE", (Op(BOOL_TYPE, False, "AND", tests, AND), as_key, result), Case())
    return result


def _place(node: Typed, keys: Sequence[Typed]) -> int | None:
    return next((place for place, key in enumerate(keys) if same_value(node, key)), None)
