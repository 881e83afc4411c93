"""Expressions that return one of their arguments, and so inherit the arguments' properties."""

from __future__ import annotations

from typing import Final

from fauna.ir.expressions import AggregateOp, Op
from fauna.ir.operations import Case

_ANY_ARGUMENT: Final = frozenset({"MIN", "MAX", "ANY_VALUE", "COALESCE", "IFNULL", "GREATEST", "LEAST", "CONVERT", "VALUE"})
_ROW_VALUES: Final = frozenset({"FIRST_VALUE", "LAST_VALUE", "NTH_VALUE", "LAG", "LEAD"})


def value_places(node: Op | AggregateOp) -> range:
    """Return the positions of the arguments of which `node` returns one."""
    count = len(node.args)
    if isinstance(node.operation, Case):
        return range(count // 2, count)
    if node.name in ("IF", "NULLIF", "NVL2"):
        return range(1, count)
    if node.name == "LAST ARGUMENT":
        return range(count - 1, count)
    if node.name == "PERCENTILE_DISC":
        return range(1)
    if node.name in _ROW_VALUES:
        return range(0, count, 2)
    return range(count if node.name in _ANY_ARGUMENT else 0)
