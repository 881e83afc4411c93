"""The row sources that the terms of a condition read."""

from __future__ import annotations

from fauna.ir.expressions import AggregateOp, ColumnRef, Op, QueryOp, Typed, WindowOp


def mentions(node: Typed, source: str) -> bool:
    """Return whether `node` reads a column of the row source with that SQL alias; any subquery counts as reading it."""
    if isinstance(node, ColumnRef):
        return node.source == source
    if isinstance(node, QueryOp):
        return True
    if isinstance(node, (Op, AggregateOp)):
        return any(mentions(a, source) for a in node.args)
    return isinstance(node, WindowOp)
