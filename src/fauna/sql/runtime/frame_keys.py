"""Dates and unsigned integers as numbers, for window frames with RANGE offsets (see `bind.frames`)."""

from __future__ import annotations

from datetime import date
from typing import Any, Final

import apsw

from fauna.errors import unsupported
from fauna.sql.functions.temporal_parse import month_days

DAY: Final = 86_400_000_000
MONTH: Final = 32 * DAY
"""The length of every month on the scale used for intervals of months."""


def _frame_key(*arguments: Any) -> int | None:
    """Return a stored DATE or DATETIME in microseconds, on the calendar's scale or on that for months."""
    text, by_month = arguments
    if text is None:
        return None
    year, month, day = int(text[:4]), int(text[5:7]), int(text[8:10])
    seconds = (int(text[11:13] or 0) * 60 + int(text[14:16] or 0)) * 60 + int(text[17:19] or 0)
    time = seconds * 1_000_000 + int(text[20:].ljust(6, "0"))
    if by_month:
        return (year * 12 + month) * MONTH + day * DAY + time
    return (date(year, month or 1, 1).toordinal() + day if year else 0) * DAY + time


def _days_cut(*arguments: Any) -> int:
    """Return by how many days the day of a stored date exceeds the length of the month that is so many months away."""
    text, months = arguments
    if text is None:
        return 0
    year, month = divmod(int(text[:4]) * 12 + int(text[5:7]) - 1 + months, 12)
    return max(int(text[8:10]) - month_days(2000 + year % 400, month + 1), 0)


def _signed_frame_key(*arguments: Any) -> int | None:
    """Return a stored BIGINT UNSIGNED if it is a number to SQLite, which ignores a frame's offsets for other values."""
    (value,) = arguments
    if isinstance(value, bytes):
        raise unsupported("a RANGE frame with an offset when an ORDER BY value is 2^63 or more")
    return value  # type: ignore[no-any-return]


def register_frame_keys(connection: apsw.Connection) -> None:
    """Make the functions above known to the connection."""
    connection.create_scalar_function("signed_frame_key_", _signed_frame_key, 1, deterministic=True)
    connection.create_scalar_function("frame_key_", _frame_key, 2, deterministic=True)
    connection.create_scalar_function("days_cut_", _days_cut, 2, deterministic=True)
