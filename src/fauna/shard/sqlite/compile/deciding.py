"""AND and OR as values: what stands behind an operand that decides is not computed, so `b <> 0 AND a / b > 1` never divides by 0.

SQLite does so by itself in WHERE, ON, HAVING, CHECK and WHEN; of a value it computes all operands.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from fauna.ir.expressions import AggregateOp, Op, QueryOp, Typed
from fauna.ir.operations import AND, OR, Among, Between, Collated, Comparison, InTurn, Is, Like, Logic, Named, NotZero, Same

_LEAKPROOF: Final = (Among, Between, Collated, Comparison, Is, Like, Logic, Named, NotZero, Same)
_OPERANDS_MAX: Final = 32  # each is a level of the engine's expression
_REPEATED_MAX: Final = 4096  # characters of an operand that is written twice: nesting must not double a text without end


def as_value(node: Typed) -> Typed:
    """The same, with `InTurn` wherever it could show that an operand is computed in vain; the node itself where it could not."""
    if not isinstance(node, (Op, AggregateOp)):
        return node
    args = tuple([as_value(each) for each in node.args])
    if node.operation in (AND, OR) and len(args) <= _OPERANDS_MAX and any(map(_may_tell, args[1:])):
        return replace(node, args=args, operation=InTurn("AND" if node.operation == AND else "OR"))
    return node if all(new is old for new, old in zip(args, node.args, strict=True)) else replace(node, args=args)


def _may_tell(node: Typed) -> bool:
    """Whether computing it may warn, fail or change something."""
    if isinstance(node, Op):
        return not isinstance(node.operation, _LEAKPROOF) or any(map(_may_tell, node.args))
    return isinstance(node, QueryOp)


def in_turn(operation: InTurn, operands: Sequence[str]) -> str:
    """Each operand is computed once at most.  NULL decides nothing."""
    operator = operation.operator
    decided = int(operator == "OR")
    text = operands[0]
    for operand in operands[1:]:
        if len(operand) > _REPEATED_MAX:
            text = f"({text} {operator} {operand})"
        else:
            known = f"WHEN {1 - decided} THEN {decided} WHEN {decided} THEN NOT NOT ({operand})"
            text = f"(CASE NOT ({text}) {known} ELSE NULL {operator} ({operand}) END)"
    return text
