"""The terms of a condition, and what they read."""

from __future__ import annotations

from fauna.ir.expressions import AggregateOp, ColumnRef, Op, QueryOp, Typed, WindowOp


def conjuncts(node: Typed) -> list[Typed]:
    """Return the terms of a conjunction."""
    if isinstance(node, Op) and node.name == "AND":
        return [term for arg in node.args for term in conjuncts(arg)]
    return [node]


def mentions(node: Typed, source: str) -> bool:
    """Return whether `node` reads a column of the row source with that SQL alias; any subquery counts as reading it."""
    if isinstance(node, ColumnRef):
        return node.source == source
    if isinstance(node, QueryOp):
        return True
    if isinstance(node, (Op, AggregateOp)):
        return any(mentions(a, source) for a in node.args)
    return isinstance(node, WindowOp)
