"""FLOAT(M,D) and DOUBLE(M,D) in expressions: a result keeps a fixed number of decimals, and is compared at that number."""

from __future__ import annotations

from functools import partial
from typing import Final

from fauna.ir.expressions import ColumnRef, Typed, is_constant
from fauna.ir.operations import CallbackFunction
from fauna.sql.bind.expressions.coerce import mapped, shown, to_real
from fauna.sql.bind.expressions.merge import NOT_FIXED, decimals_of
from fauna.sql.runtime.value_callbacks import snapped
from fauna.sqltypes import FLOATS, STRINGS, Kind, SqlType

_WHOLE_CHARACTERS: Final = 17


def real_type(*operands: Typed, increment: int = 0) -> SqlType:
    """Return the DOUBLE that has the most decimals of `operands`, and `increment` more."""
    scale = max(decimals_of(node.type) for node in operands) + increment
    return SqlType(Kind.DOUBLE, _WHOLE_CHARACTERS + scale, scale) if scale < NOT_FIXED else SqlType(Kind.DOUBLE, 23, NOT_FIXED)


def as_displayed(left: Typed, right: Typed) -> tuple[Typed, Typed]:
    """Round the operands of a comparison to the decimals that they are displayed with.

    A column of a table stays bare, so that its index applies: the other operand is brought to the column's stored form.
    """
    if left.type.kind in STRINGS or right.type.kind in STRINGS:
        text, other = (left, right) if left.type.kind in STRINGS else (right, left)
        # MariaDB compares a constant string and a non-constant number as decimals, and any other such pair as doubles.
        return (shown(left), shown(right)) if is_constant(text) and not is_constant(other) else (left, right)
    if left.type.kind not in FLOATS and right.type.kind not in FLOATS:
        return shown(left), shown(right)
    scale = max(decimals_of(left.type), decimals_of(right.type))
    if scale >= NOT_FIXED or Kind.NULL in (left.type.kind, right.type.kind):
        return left, right
    if _is_stored(left):
        return left, right if _is_stored(right) and right.type == left.type else _snapped(right, left.type, scale)
    if _is_stored(right):
        return _snapped(left, right.type, scale), right
    common = SqlType(Kind.DOUBLE, 0, scale)
    return _snapped(left, common, scale), _snapped(right, common, scale)


def _is_stored(node: Typed) -> bool:
    return isinstance(node, ColumnRef) and node.table is not None and node.type.kind in FLOATS


def _snapped(node: Typed, like: SqlType, scale: int) -> Typed:
    single = int(like.kind is Kind.FLOAT)
    convert = partial(snapped, stored_scale=like.scale, scale=scale, is_single=single)
    operation = CallbackFunction("snapped", (like.scale, scale, single))
    return mapped(to_real(node), SqlType(Kind.DOUBLE, 23, NOT_FIXED), convert, "CONVERT", operation)
