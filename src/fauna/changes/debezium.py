"""Debezium's format, which its consumers read: only row events, with its default encodings of dates, times and BIT. Pure.

https://debezium.io/documentation/reference/stable/connectors/mysql.html#mysql-data-types
"""

from __future__ import annotations

import base64
from datetime import datetime, timedelta
from typing import Any, Final

from fauna.catalog.schema import MASK, Column, Table
from fauna.errors import error
from fauna.sqltypes import CHARS, Kind

DEBEZIUM: Final = "debezium"
FORMATS: Final = ("faunadb", DEBEZIUM)
_EPOCH: Final = datetime(1970, 1, 1)
_MILLISECOND_DIGITS: Final = 3


def is_requested(name: str | None) -> bool:
    """Tell whether a format's name is Debezium's. Raise error 1210 for an unknown one."""
    if name is not None and name.lower() not in FORMATS:
        raise error("WRONG_ARGUMENTS", f"the change stream: its format must be {' or '.join(FORMATS)}")
    return name is not None and name.lower() == DEBEZIUM


def encoded(table: Table, values: dict[str, Any] | None) -> dict[str, Any] | None:
    """Convert a row from the forms of `json_values`."""
    return values and {name: _encoded(table.by_name[name.lower()], value) for name, value in values.items()}


def _encoded(column: Column, value: Any) -> Any:
    held = column.sql_type
    if value == MASK and held.kind not in CHARS:  # a consumer could not read the text as the column's type
        return None
    if value is None or value == MASK or column.secret:
        return value
    if held.kind is Kind.BIT:
        return bool(value) if held.length <= 1 else base64.b64encode(value.to_bytes((held.length + 7) // 8, "little")).decode()
    if held.kind is Kind.TIME:
        clock, _, fraction = value.removeprefix("-").partition(".")
        hours, minutes, seconds = map(int, clock.split(":"))
        micros = (hours * 3600 + minutes * 60 + seconds) * 1_000_000 + int(fraction.ljust(6, "0"))
        return -micros if value.startswith("-") else micros
    if held.kind not in (Kind.DATE, Kind.DATETIME, Kind.TIMESTAMP):
        return value
    try:
        moment = datetime.fromisoformat(value)
    except ValueError:  # a zero date, or one that is not in the calendar
        if column.nullable:
            return None
        moment, value = _EPOCH, str(_EPOCH)
    if held.kind is Kind.TIMESTAMP:
        return f"{value.replace(' ', 'T')}Z"
    if held.kind is Kind.DATE:
        return (moment - _EPOCH).days
    return (moment - _EPOCH) // timedelta(microseconds=1000 if held.scale <= _MILLISECOND_DIGITS else 1)
