"""The fast path for integer arithmetic and comparisons of routine variables, as used in loops.

An expression is compiled to Python functions once per combination of variable types.  Anything that might differ from the
engine gives None, and the engine computes it.  The engine also reports the error for a result beyond 64 bits.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Sequence
from typing import Any, Final

from fauna.parser import ast
from fauna.sqltypes import INT64_MAX, INT64_MIN, INTEGERS, SqlType

Values = Sequence[Any]
Compute = Callable[[Values], Any]
_SMALL: Final = 1 << 31  # the limit for literals, which keeps sums and products far from where Python would differ

_WHOLE: Final = (ast.LiteralKind.INTEGER, ast.LiteralKind.TRUE, ast.LiteralKind.FALSE)
_LITERALS: Final = {ast.LiteralKind.TRUE: 1, ast.LiteralKind.FALSE: 0}
_ARITHMETIC: Final[dict[str, Callable[[int, int], int]]] = {"+": operator.add, "-": operator.sub, "*": operator.mul}
_COMPARISONS: Final[dict[str, Callable[[int, int], bool]]] = {
    "=": operator.eq, "<>": operator.ne, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge,
}  # fmt: skip


class OutOfRange(Exception):
    """A signal that the engine must compute the value and report the overflow."""


def quick(node: ast.Expr, types: Sequence[SqlType]) -> Compute | None:
    """Return a function that computes the expression from its markers' values, or None if it needs the engine."""
    if isinstance(node, ast.Marker):
        kind = types[node.index]
        if kind.kind not in INTEGERS or kind.unsigned or kind.zerofill:
            return None
        index = node.index
        return lambda values: values[index]
    if isinstance(node, ast.Literal):
        value = _LITERALS.get(node.kind, node.value)
        return (lambda values: value) if node.kind in _WHOLE and _is_small(value) else None
    if isinstance(node, ast.Unary) and node.op == "NOT":
        operand = quick(node.operand, types)
        return None if operand is None else lambda values: None if (value := operand(values)) is None else int(not value)
    if isinstance(node, ast.IsTest) and node.what == "NULL":
        return _is_null(node, types)
    if not isinstance(node, ast.Binary):
        return None
    left, right = quick(node.left, types), quick(node.right, types)
    if left is None or right is None:
        return None
    if node.op in _ARITHMETIC:
        return _arithmetic(_ARITHMETIC[node.op], left, right)
    if node.op in _COMPARISONS:
        return _comparison(_COMPARISONS[node.op], left, right)
    if node.op in ("AND", "OR"):
        return _logical(left, right, decides=int(node.op == "OR"))
    if node.op in ("%", "DIV"):
        return _division(left, right, rest=node.op == "%")
    return None


def _is_small(value: object) -> bool:
    return type(value) is int and value < _SMALL


def _is_null(node: ast.IsTest, types: Sequence[SqlType]) -> Compute | None:
    operand, wanted = quick(node.operand, types), not node.negated
    return None if operand is None else lambda values: int((operand(values) is None) is wanted)


def _arithmetic(operation: Callable[[int, int], int], left: Compute, right: Compute) -> Compute:
    def compute(values: Values) -> Any:
        a, b = left(values), right(values)
        if a is None or b is None:
            return None
        result = operation(a, b)
        if not INT64_MIN <= result <= INT64_MAX:
            raise OutOfRange
        return result

    return compute


def _comparison(operation: Callable[[int, int], bool], left: Compute, right: Compute) -> Compute:
    def compute(values: Values) -> Any:
        a, b = left(values), right(values)
        return None if a is None or b is None else int(operation(a, b))

    return compute


def _logical(left: Compute, right: Compute, *, decides: int) -> Compute:
    """Compile AND or OR.  `decides` is the operand value that alone determines the result."""

    def compute(values: Values) -> Any:
        a = left(values)
        if a is not None and int(a != 0) == decides:
            return decides
        b = right(values)
        if b is not None and int(b != 0) == decides:
            return decides
        return None if a is None or b is None else 1 - decides

    return compute


def _division(left: Compute, right: Compute, *, rest: bool) -> Compute:
    """Compile a division that truncates towards zero; the remainder has the sign of the dividend."""

    def compute(values: Values) -> Any:
        a, b = left(values), right(values)
        if a is None or b is None:
            return None
        if b == 0:
            raise OutOfRange
        whole = abs(a) // abs(b)
        whole = whole if (a < 0) == (b < 0) else -whole
        return a - whole * b if rest else whole

    return compute
