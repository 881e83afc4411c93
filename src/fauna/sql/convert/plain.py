"""The fast path for storing plain values: those that fit their column without any warning.

`fauna.native` converts such values in bulk.  A value that it rejects goes through `store_conversion`, which gives the same
results for the values that it accepts.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final

from fauna.catalog.charsets import charset_of
from fauna.catalog.schema import Column
from fauna.sql.convert.operand import SCALE_NOT_FIXED
from fauna.sql.convert.store_numbers import YEAR_MAX, YEAR_MIN
from fauna.sql.convert.timestamp import is_utc, plain_utc
from fauna.sqltypes import BLOBS, BYTES_MAX, INT64_MAX, INTEGERS, TEXTS, Kind, SqlType, integer_range, to_unsigned

Members = dict[str, int | bytes] | Callable[[str], str | None] | None
PlainStore = tuple[int, int, int, int, int, int, Members]
"""The descriptor of native/stores.h: kind, scale, nullable, reach, low, high, members."""

_INTEGER: Final = 1
_DECIMAL: Final = 2
_DOUBLE: Final = 3
_FLOAT: Final = 4
_CHARACTERS: Final = 5
_CHAR: Final = 6
_TEXT: Final = 7
_BYTES: Final = 8
_DATE: Final = 9
_DATETIME: Final = 10
_TIMESTAMP: Final = 11
_MEMBER: Final = 12
_WIDE: Final = 13
_TIME: Final = 14
_NULL_ONLY: Final = 15
_NARROW_DIGITS: Final = 18
UTF8_SETS: Final = frozenset({"utf8mb4", "utf8mb3"})
_MEMBERS_MAX: Final = 64


def plain_store(column: Column, time_zone: str, sql_mode: str) -> PlainStore | None:
    """Return the descriptor for a column's plain values; None if it has none.  The settings are the session's."""
    if column.secret or column.declared or column.generated:
        return None
    found = _store(column.sql_type, time_zone, int("TIME_ROUND_FRACTIONAL" not in sql_mode))
    if found is None:
        return None
    kind, scale, reach, low, high, members = found
    return kind, scale, int(column.nullable or column.auto_increment), reach, low, high, members


def null_store(column: Column) -> PlainStore:
    """Return the descriptor for a column in which at most NULL is plain."""
    return _NULL_ONLY, 0, int(column.nullable), 0, 0, 0, None


_Found = tuple[int, int, int, int, int, Members]


def _store(sql_type: SqlType, time_zone: str, cuts_fractions: int) -> _Found | None:
    kind = sql_type.kind
    if kind in INTEGERS:
        low, high = integer_range(sql_type)
        return _INTEGER, 0, 0, low, min(high, INT64_MAX), None
    if kind is Kind.DECIMAL and not sql_type.wide and sql_type.length <= _NARROW_DIGITS:
        high = 10**sql_type.length - 1
        return _DECIMAL, sql_type.scale, 0, 0 if sql_type.unsigned else -high, high, None
    if kind is Kind.DECIMAL and sql_type.wide:
        return _WIDE, sql_type.scale, 0, 0 if sql_type.unsigned else -1, sql_type.length, None
    if kind is Kind.YEAR:
        return _INTEGER, 0, 0, YEAR_MIN, YEAR_MAX, None
    if kind is Kind.TIME:
        return _TIME, sql_type.scale, 0, 0, 0, None
    if kind in (Kind.DOUBLE, Kind.FLOAT) and sql_type.scale >= SCALE_NOT_FIXED and not sql_type.unsigned:
        return _DOUBLE if kind is Kind.DOUBLE else _FLOAT, 0, 0, 0, 0, None
    if kind is Kind.DATE:
        return _DATE, 0, 0, 0, 0, None
    if kind is Kind.DATETIME:
        return _DATETIME, sql_type.scale, 0, cuts_fractions, 0, None
    if kind is Kind.TIMESTAMP:
        return _TIMESTAMP, sql_type.scale, 0, cuts_fractions, 0, None if is_utc(time_zone) else partial(plain_utc, time_zone)
    return _strings(sql_type)


def _strings(sql_type: SqlType) -> _Found | None:
    kind = sql_type.kind
    if kind in (Kind.CHAR, Kind.VARCHAR) or kind in TEXTS or kind is Kind.JSON:
        charset = charset_of(sql_type.collation)
        reach = 2 if charset.holds_all else 1 if charset.name == "utf8mb3" else 0
        if kind in (Kind.CHAR, Kind.VARCHAR):
            return _CHAR if kind is Kind.CHAR else _CHARACTERS, 0, reach, 0, sql_type.length, None
        high = BYTES_MAX[kind]
        return _TEXT, 0, reach, 0, high if charset.name in UTF8_SETS else high // 4, None
    if kind in BLOBS:
        return _BYTES, 0, 2, 0, BYTES_MAX[kind], None
    if kind in (Kind.BINARY, Kind.VARBINARY):
        return _BYTES, 0, 2, sql_type.length if kind is Kind.BINARY else 0, sql_type.length, None
    if kind is Kind.ENUM:
        return _MEMBER, 0, 0, 0, 0, {member: at for at, member in reversed(list(enumerate(sql_type.members, 1)))}
    if kind is Kind.SET and len(sql_type.members) <= _MEMBERS_MAX:
        return _MEMBER, 0, 0, 0, 0, {"": 0, **{name: to_unsigned(1 << at) for at, name in enumerate(sql_type.members)}}
    return None
