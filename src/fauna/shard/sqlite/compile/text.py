"""Helpers for building SQLite text."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final

from fauna.sqltypes import Stored

FLAT_MAX: Final = 200
LITERAL_MAX: Final = 4096  # a longer constant is bound


def collated(operand: str, collation: str) -> str:
    return f"{operand} COLLATE {collation}" if collation else operand


# SQLite allows 1,000 levels of nesting and 1,000 function arguments. Short lists are written flat.


def chained(operator: str, operands: Sequence[str]) -> str:
    """Write `a OR b OR …` for an associative operator. Long chains become balanced trees of parentheses."""
    if len(operands) <= FLAT_MAX:
        return operator.join(operands)
    middle = len(operands) // 2
    return f"({chained(operator, operands[:middle])}){operator}({chained(operator, operands[middle:])})"


def called(function: str, arguments: Sequence[str]) -> str:
    """Write `f(a, b, …)` for a function where f(a, b, c) equals f(a, f(b, c)) and f(a) equals a."""
    if len(arguments) <= FLAT_MAX:
        return f"{function}({', '.join(arguments)})" if len(arguments) > 1 else arguments[0]
    parts = [called(function, arguments[i : i + FLAT_MAX]) for i in range(0, len(arguments), FLAT_MAX)]
    return called(function, parts)


def sql_literal(value: Stored) -> str | None:
    """Return a constant as SQLite text, or None if it should be bound instead."""
    if value is None:
        return "NULL"
    if isinstance(value, int):
        return str(value) if value >= 0 else f"({value})"
    if isinstance(value, float):
        return repr(value) if math.isfinite(value) else None
    if isinstance(value, bytes) and len(value) <= LITERAL_MAX:
        return f"x'{value.hex()}'"
    if isinstance(value, str) and len(value) <= LITERAL_MAX and "\0" not in value:
        return "'" + value.replace("'", "''") + "'"
    return None


def definition_literal(value: Stored) -> str | None:
    """Return a constant as SQLite text for a table's definition, which cannot have parameters."""
    if isinstance(value, bytes):
        return f"x'{value.hex()}'"
    literal = sql_literal(value)
    if literal is None and isinstance(value, str):
        return f"(+CAST(x'{value.encode().hex()}' AS TEXT))"  # the plus sign removes the affinity of the cast
    return literal
