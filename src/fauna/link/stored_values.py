"""Conversion between Python values and stored values, for embedded sessions.

The conversions themselves are in `fauna.catalog.values`. This module adds one type for all strings, the refusal of values
that would be stored with a different meaning, and the decoding of whole rows.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import datetime
from typing import Any, Final

from fauna.catalog.values import SCALE_NOT_FIXED, from_python, to_python
from fauna.link.exceptions import ProgrammingError
from fauna.sqltypes import BIGINT_TYPE, INT64_MAX, INT64_MIN, INT_TYPE, Kind, ResultColumn, SqlType, Stored, varbinary, varchar

Bound = tuple[SqlType, Stored]
Decode = Callable[[Iterable[tuple[Stored, ...]]], Iterable[tuple[Any, ...]]]

# One type for all texts and one for all byte strings, the same as for parameters over the wire: a plan is found by the
# types of its parameters, and a length taken from each value would make a plan for each length.
_TEXT: Final = varchar(16_383)
_BYTES: Final = varbinary(65_535)
_UNCHANGED: Final = to_python(INT_TYPE)


def _bind_int(value: int) -> Bound:
    return (BIGINT_TYPE, value) if INT64_MIN <= value <= INT64_MAX else from_python(value)


def _bind_datetime(value: datetime) -> Bound:
    refuse_unstorable(value)
    return from_python(value)


_FAST: Final[dict[type, Callable[[Any], Bound]]] = {
    int: _bind_int,
    str: lambda value: (_TEXT, value),
    bytes: lambda value: (_BYTES, value),
    datetime: _bind_datetime,
}


def bind(value: Any) -> Bound:
    """Convert a Python value to a bound parameter; raise SqlError for a type that SQL cannot represent."""
    fast = _FAST.get(value.__class__)
    if fast is not None:
        return fast(value)
    if isinstance(value, datetime):
        return _bind_datetime(value)
    sql_type, stored = from_python(value)
    if sql_type.kind is Kind.VARCHAR:
        return _TEXT, stored
    return (_BYTES, stored) if sql_type.kind is Kind.VARBINARY else (sql_type, stored)


def bind_all(values: Iterable[Any], collation: str) -> list[Bound]:
    """Convert a statement's parameters.  Like literals, texts get the connection's collation."""
    bound = [(BIGINT_TYPE, value) if type(value) is int and INT64_MIN <= value <= INT64_MAX else bind(value) for value in values]
    if collation == _TEXT.collation:
        return bound
    return [_collated(str(each[1]), collation) if each[0] is _TEXT else each for each in bound]


def _collated(text: str, collation: str) -> Bound:
    if collation == "binary":
        return _BYTES, text.encode("utf-8", "surrogateescape")
    return _TEXT.with_(collation=collation), text


def refuse_unstorable(value: datetime) -> None:
    """Refuse a datetime with a time zone, because dropping the zone would store a different instant."""
    if value.tzinfo is not None:
        raise ProgrammingError(0, "a datetime with a time zone must be converted to the session's time zone first")


def _converter(sql_type: SqlType) -> Callable[[Any], Any]:
    if sql_type.kind is not Kind.FLOAT:
        return to_python(sql_type)
    # A server sends only the declared decimals.
    return float if sql_type.scale >= SCALE_NOT_FIXED else lambda value: round(float(value), sql_type.scale)


def decoder(columns: tuple[ResultColumn, ...]) -> Decode | None:
    """Return a function that converts rows of these columns to Python values, or None if no conversion is needed."""
    converters = [
        (position, convert)
        for position, column in enumerate(columns)
        if (convert := _converter(column.sql_type)) is not _UNCHANGED
    ]
    if not converters:
        return None

    def decode(rows: Iterable[tuple[Stored, ...]]) -> Iterable[tuple[Any, ...]]:
        for row in rows:
            values: list[Any] = list(row)
            for position, convert in converters:
                if (value := values[position]) is not None:
                    values[position] = convert(value)
            yield tuple(values)

    return decode


# MySQL's type codes (the protocol's), for PEP 249's description.
TYPE_CODES: Final[dict[Kind, int]] = {
    Kind.NULL: 6, Kind.TINYINT: 1, Kind.SMALLINT: 2, Kind.MEDIUMINT: 9, Kind.INT: 3, Kind.BIGINT: 8, Kind.DECIMAL: 246,
    Kind.FLOAT: 4, Kind.DOUBLE: 5, Kind.BIT: 16, Kind.YEAR: 13, Kind.DATE: 10, Kind.TIME: 11, Kind.DATETIME: 12,
    Kind.TIMESTAMP: 7, Kind.CHAR: 254, Kind.VARCHAR: 253, Kind.BINARY: 254, Kind.VARBINARY: 253, Kind.ENUM: 254,
    Kind.SET: 254, Kind.JSON: 252, Kind.TINYTEXT: 252, Kind.TEXT: 252, Kind.MEDIUMTEXT: 252, Kind.LONGTEXT: 252,
    Kind.TINYBLOB: 252, Kind.BLOB: 252, Kind.MEDIUMBLOB: 252, Kind.LONGBLOB: 252,
}  # fmt: skip
