"""Short-circuit evaluation of AND and OR as values, so that `b <> 0 AND a / b > 1` never divides by 0.

SQLite short-circuits by itself in WHERE, ON, HAVING, CHECK and WHEN, but evaluates all operands of a value.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from fauna.ir.expressions import AggregateOp, Op, QueryOp, Typed
from fauna.ir.operations import AND, OR, Among, Between, Collated, Comparison, Is, Like, Logic, Named, NotZero, Same, ShortCircuit

_LEAKPROOF: Final = (Among, Between, Collated, Comparison, Is, Like, Logic, Named, NotZero, Same)
_OPERANDS_MAX: Final = 32  # each is a level of the engine's expression
_REPEATED_MAX: Final = 4096  # characters of a repeated operand, so that nesting cannot keep doubling the text


def as_value(node: Typed) -> Typed:
    """Insert `ShortCircuit` wherever a needless evaluation could be observed. Return the node itself if there is no such
    place."""
    if not isinstance(node, (Op, AggregateOp)):
        return node
    args = tuple([as_value(each) for each in node.args])
    if node.operation in (AND, OR) and len(args) <= _OPERANDS_MAX and any(map(_may_have_effects, args[1:])):
        return replace(node, args=args, operation=ShortCircuit("AND" if node.operation == AND else "OR"))
    return node if all(new is old for new, old in zip(args, node.args, strict=True)) else replace(node, args=args)


def _may_have_effects(node: Typed) -> bool:
    """Return whether evaluating the node may warn, fail or have a side effect."""
    if isinstance(node, Op):
        return not isinstance(node.operation, _LEAKPROOF) or any(map(_may_have_effects, node.args))
    return isinstance(node, QueryOp)


def in_turn(operation: ShortCircuit, operands: Sequence[str]) -> str:
    """Evaluate each operand at most once, until one decides the result. NULL does not decide."""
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
