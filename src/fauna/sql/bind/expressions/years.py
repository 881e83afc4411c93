"""A YEAR column against constants: each is read as the year that the column would store, so 99 and '99' are 1999."""

from __future__ import annotations

from fauna.ir.expressions import Op, Typed, is_fixed
from fauna.ir.operations import SAME, CallbackFunction, Generated
from fauna.sql.bind.expressions.coerce import hex_number, is_hex, mapped, to_datetime, to_integer, to_real
from fauna.sql.bind.expressions.forms import is_column
from fauna.sql.runtime.value_callbacks import full_year, year_of_date
from fauna.sqltypes import BIGINT_TYPE, CHARS, DATETIMES, DOUBLE_TYPE, FLOATS, INTEGERS, STRINGS, TEMPORAL, Kind, SqlType


def with_years(operands: list[Typed], operation: str) -> list[Typed]:
    """Convert the constants of a comparison whose other operands are all YEAR, one of them a column."""
    if operation == "BETWEEN" and operands[0].type.kind is not Kind.YEAR:
        return operands
    if not [n for n in operands if n.type.kind is Kind.YEAR and (is_column(n) or _is_computed_column(n))]:
        return operands
    if not all(n.type.kind is Kind.YEAR or is_fixed(n) for n in operands):
        return operands
    return [_as_year(n) for n in operands]


def _is_computed_column(node: Typed) -> bool:
    return isinstance(node, Op) and isinstance(node.operation, Generated)


def as_plain_number(node: Typed) -> Typed:
    """Return a YEAR as a BIGINT, so that a two-digit constant compared with it gets no century."""
    return Op(BIGINT_TYPE, node.nullable, "VALUE", (node,), SAME) if node.type.kind is Kind.YEAR else node


def cast_to_year(node: Typed, target: SqlType) -> Typed:
    """Bind CAST(node AS YEAR)."""
    if node.type.kind in TEMPORAL and node.type.kind is not Kind.YEAR:
        node = _as_year(to_datetime(node))
    elif node.type.kind not in STRINGS - {Kind.ENUM, Kind.SET}:
        node = to_integer(to_real(node) if node.type.is_big_unsigned else node)
    return Op(target, True, "CAST", (node,), CallbackFunction("cast_year"))


def _as_year(node: Typed) -> Typed:
    if node.type.kind in DATETIMES:
        return mapped(node, BIGINT_TYPE, year_of_date, "YEAR", CallbackFunction("year_of_date"))
    if is_hex(node):
        node = hex_number(node)
    if node.type.kind is Kind.DECIMAL or node.type.kind in FLOATS:
        return mapped(to_real(node), DOUBLE_TYPE, full_year, "YEAR", CallbackFunction("full_year"))
    if node.type.kind in CHARS | INTEGERS:
        result = node.type if node.type.kind in CHARS or node.type.is_big_unsigned else BIGINT_TYPE
        return mapped(node, result, full_year, "YEAR", CallbackFunction("full_year"))
    return node
