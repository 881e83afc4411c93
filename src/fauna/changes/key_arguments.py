"""Primary keys that are given as arguments of a system procedure."""

from __future__ import annotations

from collections.abc import Sequence
from decimal import Decimal, InvalidOperation
from typing import Final

from fauna.catalog.schema import Column, Table
from fauna.catalog.values import text_of
from fauna.sql.convert import StoreLabel, store_conversion
from fauna.sql.convert.timestamp import STORED_MAX, timestamp_to_utc
from fauna.sql.runtime.declared import TEXTUAL, compared
from fauna.sqltypes import BYTES, CHARS, INTEGERS, Kind, SqlType, Stored, datetime_type, time_type

_BITS: Final = SqlType(Kind.BIGINT, 20, unsigned=True)
_EXACT: Final = dict.fromkeys((Kind.DATE, Kind.DATETIME, Kind.TIMESTAMP), datetime_type(6)) | {Kind.TIME: time_type(6)}


def stored_key_part(source: SqlType, value: Stored, table: Table, column: Column, zone: str) -> Stored:
    """Return a value as the key column stores it, or None if no row can have it. `zone` is the session's time zone."""
    if value is None:
        return None
    if column.declared in TEXTUAL:
        return compared(column.declared)(value)
    target = column.sql_type

    def converted(given: Stored, of: SqlType, to: SqlType) -> Stored:
        convert = store_conversion(of, to, StoreLabel(table.schema, table.name, column.name))
        return given if convert is None else convert(given)

    if target.kind is Kind.BIT and source.kind in CHARS and str(value).isdecimal():  # `=` reads such a string as a number
        source, value = _BITS, converted(value, source, _BITS)
    stored = converted(value, source, target)
    exact = _EXACT.get(target.kind)
    if exact is not None and converted(value, source, exact) != converted(stored, target, exact):
        return None  # cutting the time or its fraction would name another row
    if target.kind is Kind.TIMESTAMP:
        return timestamp_to_utc(str(stored), zone, STORED_MAX)
    if (target.kind in INTEGERS or target.kind is Kind.DECIMAL) and source.kind not in BYTES:
        return stored if _number(value, source) == _number(stored, target) else None  # rounding would name another row
    return stored


def key_text(args: Sequence[tuple[SqlType, Stored]]) -> str:
    """Return the given key as error messages show it."""
    return ", ".join(["NULL" if value is None else str(text_of(sql_type)(value)) for sql_type, value in args])


def _number(value: Stored, sql_type: SqlType) -> Decimal | None:
    try:
        return Decimal(str(text_of(sql_type)(value)))
    except InvalidOperation:
        return None
