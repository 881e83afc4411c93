"""Constants that are compared with an exact number, converted to that number's stored form so that its index is usable."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fauna.ir.expressions import Convert, IntegerOfDigits, Typed, runtime_scale
from fauna.ir.operations import SAME
from fauna.sql.bind.expressions.coerce import mapped
from fauna.sql.convert import Mode, conversion
from fauna.sql.runtime.index_bounds import Rounding, number_form, stored_number
from fauna.sqltypes import BYTES, CHARS, FLOATS, INTEGERS, Kind, SqlType, Stored, decimal_type, from_unsigned, scaled_of

_WHOLE: Final = INTEGERS | {Kind.YEAR, Kind.BIT}
_TEXT_SCALE: Final = 30  # a string is read as a DECIMAL(65,30)
_DOUBLE_DIGITS: Final = 15  # decimals of this many digits are all distinct as doubles
_ROUNDINGS: Final[dict[str, Rounding]] = {
    "=": "EXACT", "<=>": "EXACT", "<>": "EXACT", "!=": "EXACT", "IN": "EXACT", "<": "UP", ">=": "UP", ">": "DOWN", "<=": "DOWN",
}  # fmt: skip
MIRRORED: Final = {"<": ">", ">": "<", "<=": ">=", ">=": "<="}
"""The operator after its operands have changed sides; the others are symmetric."""


def constants_against(column: Typed, operands: list[Typed], operation: str) -> list[Typed] | None:
    """Convert every operand but `column`; return None where the comparison would not stay exact.

    A constant between two values of the column is rounded in the direction that keeps the result: `n < 2.5` is `n < 3`."""
    roundings = _roundings(operation, len(operands), column_first=operands[0] is column)
    if roundings is None:
        return None
    out: list[Typed] = []
    for node, rounding in zip(operands, roundings, strict=True):
        constant = node if node is column or node.type.kind is Kind.NULL else _converted(node, column, rounding)
        if constant is None:
            return None
        out.append(constant)
    return out


def _roundings(operation: str, count: int, *, column_first: bool) -> list[Rounding] | None:
    if not column_first:
        if count > 2:  # constants are compared with each other too
            return None
        operation = MIRRORED.get(operation, operation)
    if operation == "BETWEEN":
        return ["EXACT", "UP", "DOWN"]
    return [_ROUNDINGS[operation]] * count if operation in _ROUNDINGS else None


def _converted(node: Typed, column: Typed, rounding: Rounding) -> Typed | None:
    scale, form = runtime_scale(column), number_form(column.type)
    if node.type.kind in _WHOLE and not scale and form != "WIDE":
        return node
    read = _reader(node.type, column)
    if read is None:
        return None
    factor = int(10**scale)

    def convert(value: Stored) -> Stored:
        if value is None:
            return None
        numerator, denominator = read(value)
        return stored_number(numerator * factor, denominator, form, rounding)

    keeps_digits = node.type.kind in CHARS and not scale and form != "WIDE"
    return mapped(node, column.type, IntegerOfDigits(convert) if keeps_digits else convert, "SCALE", SAME)


def _reader(source: SqlType, column: Typed) -> Callable[[Stored], tuple[int, int]] | None:
    """Return a function that gives a constant as numerator and denominator."""
    from fractions import Fraction

    if source.kind in _WHOLE:
        return lambda value: (from_unsigned(value), 1)  # type: ignore[arg-type]
    if source.kind is Kind.DECIMAL:
        unit = int(10**source.scale)
        return lambda value: (scaled_of(value), unit)  # type: ignore[arg-type]
    if source.kind in CHARS or source.kind in BYTES:
        return _text_reader(conversion(source, decimal_type(65, _TEXT_SCALE, wide=True), Mode.IMPLICIT))
    if source.kind not in FLOATS:
        return None
    if column.type.kind is not Kind.DECIMAL:
        return lambda value: float(value).as_integer_ratio()  # type: ignore[arg-type]
    if column.type.length + runtime_scale(column) - column.type.scale > _DOUBLE_DIGITS:
        return None  # several values of the column equal one double
    return lambda value: Fraction(repr(value)).as_integer_ratio()


def _text_reader(convert: Convert | None) -> Callable[[Stored], tuple[int, int]]:
    assert convert is not None
    unit = int(10**_TEXT_SCALE)

    def read(value: Stored) -> tuple[int, int]:
        if isinstance(value, str) and len(value) <= _TEXT_SCALE and value.isascii() and value.isdigit():
            return int(value), 1
        return scaled_of(convert(value)), unit  # type: ignore[arg-type]

    return read
