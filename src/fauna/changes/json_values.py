"""Lossless conversion of stored values to JSON, in the form that MySQL prints.

integers, YEAR, BIT      number (all 64 bits)
DECIMAL                  text, with all digits
FLOAT, DOUBLE            number: the fewest digits that round-trip
DATE, TIME, DATETIME     text, as MySQL prints it
TIMESTAMP                the same, in UTC
CHAR, VARCHAR, …TEXT, JSON, ENUM, SET     text
BINARY, VARBINARY, …BLOB                  text: base64
"""

from __future__ import annotations

import base64
import struct
from collections.abc import Callable
from typing import Any, Final

from fauna.catalog.values import text_of
from fauna.sqltypes import BYTES, INTEGERS, Kind, SqlType, from_unsigned

Convert = Callable[[Any], Any]
_SINGLE: Final = struct.Struct("f")
_SINGLE_DIGITS: Final = range(6, 10)  # nine digits always round-trip a FLOAT


def to_json(sql_type: SqlType) -> Convert:
    """Return a function that converts a non-NULL stored value into one that `json` can serialize."""
    kind = sql_type.kind
    if kind in BYTES:
        return lambda value: base64.b64encode(value).decode("ascii")
    if sql_type.is_big_unsigned:
        return from_unsigned
    if kind in INTEGERS or kind in (Kind.YEAR, Kind.BIT, Kind.DOUBLE):
        return _same
    if kind is Kind.FLOAT:
        return shortest_single
    if "" in sql_type.members:  # a value whose text is ambiguous is given as its number
        text, empty = text_of(sql_type), 1 << sql_type.members.index("")
        if kind is Kind.ENUM:
            return lambda value: text(value) if value else 0
        return lambda value: from_unsigned(value) if from_unsigned(value) & empty else text(value)
    return text_of(sql_type.with_(zerofill=False) if sql_type.zerofill else sql_type)


def _same(value: Any) -> Any:
    return value


def shortest_single(value: float) -> float:
    """Return the number with the fewest digits that round-trips to this FLOAT."""
    packed = _SINGLE.pack(value)
    for digits in _SINGLE_DIGITS:
        short = float(f"{value:.{digits}g}")
        if _SINGLE.pack(short) == packed:
            return short
    return value
