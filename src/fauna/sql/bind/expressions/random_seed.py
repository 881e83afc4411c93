"""RAND(seed): one sequence for a seed that is constant in the statement, and a new generator for each row otherwise."""

from __future__ import annotations

from fauna.ir.expressions import AggregateOp, ColumnRef, Op, QueryOp, Typed, WindowOp, is_volatile_call
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.expressions.coerce import to_integer
from fauna.sql.functions.numeric import new_random_sequence
from fauna.sql.functions.results import double_rule


def random_sequence(seed: Typed) -> Typed | None:
    """Bind RAND(seed), or return None if the seed can differ from row to row."""
    if _differs_by_row(seed):
        return None
    return Op(double_rule(()), False, "RAND", (to_integer(seed),), new_random_sequence(), deterministic=False)


def _differs_by_row(node: Typed) -> bool:
    if isinstance(node, Op):
        return is_volatile_call(node) or any(map(_differs_by_row, node.args))
    if isinstance(node, QueryOp):
        return any(isinstance(part, ColumnRef) and part.outer for part in everything(node))
    return isinstance(node, (ColumnRef, AggregateOp, WindowOp))
