"""Types of the columns of UNION, INTERSECT and EXCEPT.

They are those of a temporary table that holds the rows of all members, which differ from what CASE and COALESCE make of the same
operands: a CHAR stays one, numbers of which some have a sign become DECIMAL, and BIT becomes its digits.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import reduce
from typing import Final

from fauna.ir.expressions import Typed
from fauna.sql.bind.expressions.coerce import converted, read_as, retyped, to_bytes, unrounded
from fauna.sql.bind.expressions.merge import display_length, merge_types, precision_of, value_type
from fauna.sql.bind.expressions.quotients import before_rounding
from fauna.sql.bind.expressions.unify import unify
from fauna.sql.convert import Mode
from fauna.sqltypes import (
    BLOBS,
    BYTES,
    BYTES_MAX,
    DOUBLE_TYPE,
    FLOATS,
    INTEGERS,
    NUMERIC,
    STRINGS,
    TEMPORAL,
    TEXTS,
    UBIGINT_TYPE,
    Kind,
    SqlType,
    decimal_type,
)

_FIXED: Final = frozenset({Kind.CHAR, Kind.BINARY})
_WHOLE: Final = INTEGERS | {Kind.YEAR}
_SIZES: Final = (Kind.TINYTEXT, Kind.TEXT, Kind.MEDIUMTEXT, Kind.LONGTEXT)
_BYTE_SIZES: Final = (Kind.TINYBLOB, Kind.BLOB, Kind.MEDIUMBLOB, Kind.LONGBLOB)
_NOT_FIXED: Final = 31  # the scale of a DOUBLE without one


def union_type(members: Sequence[Typed], collation: str) -> SqlType:
    """Return the type of a column with these members; `collation` applies to a character string."""
    merged = reduce(lambda a, b: _merged(a, b, collation), [each.type for each in members])
    if merged.kind not in INTEGERS:  # a display width such as that of BIGINT(11) must not become a limit
        merged = reduce(lambda a, b: _merged(a, b, collation), map(value_type, members))
    if merged.kind in STRINGS and merged.kind not in BYTES and merged.kind is not Kind.JSON:
        return merged.with_(collation=collation)
    return merged.with_(zerofill=False)


def as_member(node: Typed, target: SqlType) -> Typed:
    """Convert a member's value to the column's type."""
    if target.kind in FLOATS or target.kind is Kind.DECIMAL and target.scale > node.type.scale:
        node = unrounded(before_rounding(node) or node)
    if node.type.kind is Kind.BIT and target.kind is not Kind.BIT and target.kind not in BLOBS:
        node = converted(node, UBIGINT_TYPE)
    if target.kind is Kind.BINARY and node.type != target and node.type.kind is not Kind.NULL:
        return converted(to_bytes(node), target, Mode.CAST)  # padded to its length
    if node.type.kind in BYTES and target.kind in STRINGS and target.kind not in BYTES:
        return retyped(read_as(node, target.collation), target)
    if node.type.kind is Kind.DOUBLE and target.kind in STRINGS:
        node = retyped(node, DOUBLE_TYPE)  # without the zeros that DOUBLE(10,3) is shown with
    return unify(node, target)


def _merged(a: SqlType, b: SqlType, collation: str) -> SqlType:
    kinds = {a.kind, b.kind}
    if Kind.NULL in kinds:
        other = a if b.kind is Kind.NULL else b
        return decimal_type(precision_of(other), 0) if other.kind in INTEGERS and other.unsigned else other
    if a.kind in NUMERIC and b.kind in NUMERIC and (Kind.BIT not in kinds or a.kind is b.kind):
        return _numbers(a, b, collation)
    if kinds <= TEMPORAL:
        return merge_types([a, b], collation)
    return _strings(a, b)


def _numbers(a: SqlType, b: SqlType, collation: str) -> SqlType:
    if a.kind is b.kind and a.kind in (Kind.BIT, Kind.YEAR):
        return a if a.length >= b.length else b
    if a.kind in _WHOLE and b.kind in _WHOLE:
        if _is_unsigned(a) != _is_unsigned(b):
            return decimal_type(max(precision_of(a), precision_of(b)), 0)
        kind = max(_integer_kind(a), _integer_kind(b))
        return SqlType(kind, max(display_length(a), display_length(b)), unsigned=_is_unsigned(a))
    if Kind.DOUBLE in (a.kind, b.kind) and _NOT_FIXED not in (a.scale, b.scale):
        scale = max(a.scale, b.scale)
        return SqlType(Kind.DOUBLE, max(display_length(a) - a.scale, display_length(b) - b.scale) + scale, scale)
    return merge_types([a, b], collation)


def _is_unsigned(sql_type: SqlType) -> bool:
    return sql_type.unsigned or sql_type.kind is Kind.YEAR


def _integer_kind(sql_type: SqlType) -> Kind:
    return Kind.SMALLINT if sql_type.kind is Kind.YEAR else sql_type.kind


def _strings(a: SqlType, b: SqlType) -> SqlType:
    kinds = {a.kind, b.kind}
    in_bytes = bool(kinds & BYTES) or Kind.BIT in kinds
    if kinds & (TEXTS | BLOBS | {Kind.JSON}):
        return _large(a, b, in_bytes=in_bytes)
    length = max(_width(a, in_bytes=in_bytes), _width(b, in_bytes=in_bytes))
    if kinds & _FIXED and not kinds & {Kind.VARCHAR, Kind.VARBINARY}:
        return SqlType(Kind.BINARY, length, collation="binary") if in_bytes else SqlType(Kind.CHAR, length)
    return SqlType(Kind.VARBINARY, length, collation="binary") if in_bytes else SqlType(Kind.VARCHAR, length)


def _large(a: SqlType, b: SqlType, *, in_bytes: bool) -> SqlType:
    """Merge TEXT or BLOB types.  A character may need four bytes in the temporary table, so TEXT becomes MEDIUMTEXT."""
    if in_bytes:
        size = max(_size(a, 1), _size(b, 1))
        kind = next(k for k in _BYTE_SIZES if size <= BYTES_MAX[k])
        return SqlType(kind, BYTES_MAX[kind], collation="binary")
    size = min(max(_size(a, 4), _size(b, 4)), BYTES_MAX[Kind.LONGTEXT])
    kind = next(k for k in _SIZES if size <= BYTES_MAX[k])
    return SqlType(kind, BYTES_MAX[kind])


def _size(sql_type: SqlType, character_bytes: int) -> int:
    return BYTES_MAX.get(sql_type.kind, _width(sql_type, in_bytes=False)) * character_bytes


def _width(sql_type: SqlType, *, in_bytes: bool) -> int:
    """Return the characters, or bytes, that a value needs in a string column."""
    kind = sql_type.kind
    if kind is Kind.BIT:
        return sql_type.length
    if kind in FLOATS:
        return min(display_length(sql_type), 22)
    length = display_length(sql_type) - (kind is Kind.SET)
    wide = in_bytes and kind in STRINGS and kind not in BYTES and sql_type.collation.startswith("utf8mb4")
    return length * 4 if wide else length
