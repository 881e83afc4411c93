"""Primary keys that are given as arguments of a system procedure."""

from __future__ import annotations

from collections.abc import Sequence
from decimal import Decimal, InvalidOperation

from fauna.catalog.schema import Column, Table
from fauna.catalog.values import text_of
from fauna.sql.convert import StoreLabel, store_conversion
from fauna.sql.convert.timestamp import timestamp_to_utc
from fauna.sql.runtime.declared import TEXTUAL, compared
from fauna.sqltypes import BYTES, INTEGERS, Kind, SqlType, Stored


def stored_key_part(source: SqlType, value: Stored, table: Table, column: Column, zone: str) -> Stored:
    """Return a value as the key column stores it, or None if no row can have it. `zone` is the session's time zone."""
    if value is None:
        return None
    if column.declared in TEXTUAL:
        return compared(column.declared)(value)
    target = column.sql_type
    convert = store_conversion(source, target, StoreLabel(table.schema, table.name, column.name))
    stored = value if convert is None else convert(value)
    if target.kind is Kind.TIMESTAMP:
        return timestamp_to_utc(str(stored), zone)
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
