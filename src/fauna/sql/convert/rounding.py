"""Rounding of times and datetimes to a number of fraction digits: ROUND, FLOOR, CEILING and TIME_ROUND_FRACTIONAL."""

from __future__ import annotations

import datetime
from collections.abc import Callable
from typing import Any, Final

from fauna.catalog.values import TIME_MAX_US
from fauna.sql.convert.modes import report
from fauna.sql.convert.temporal import SECOND_US, cut_time, message_text, with_digits, zero_datetime
from fauna.sql.functions.temporal_parse import HALF_A_MICROSECOND, fields_of
from fauna.sqltypes import Kind, SqlType

Converter = Callable[[Any], Any]
ROUNDED_KINDS: Final = frozenset({Kind.TIME, Kind.DATETIME, Kind.TIMESTAMP})


def _rounded(microseconds: int, digits: int, how: str) -> int:
    unit: int = 10 ** (6 - digits)
    if how == "FLOOR":
        return microseconds // unit * unit
    if how == "CEILING":
        return -(-microseconds // unit) * unit
    half = unit // 2 if how == "ROUND" else 0
    return cut_time(microseconds - half if microseconds < 0 else microseconds + half, digits)


def round_time(microseconds: int, digits: int, how: str = "ROUND") -> int:
    """Round a TIME; `how` is ROUND, TRUNCATE, FLOOR or CEILING.  A result beyond the type's range is truncated instead."""
    result = _rounded(microseconds, digits, how)
    return result if abs(result) <= TIME_MAX_US else cut_time(max(min(microseconds, TIME_MAX_US), -TIME_MAX_US), digits)


def round_datetime(text: str, digits: int, how: str = "ROUND", more: int = 0) -> str | None:
    """Round a DATETIME, with `more` microseconds added, as `round_time` does; None if a date with zero parts would change."""
    fields = fields_of(text)
    total = _rounded(fields.time_us() + more, digits, how)
    days, rest = divmod(total, 86_400 * SECOND_US)
    day = text[:10]
    if days:
        try:
            day = (datetime.date.fromisoformat(day) + datetime.timedelta(days)).isoformat()
        except OverflowError:
            return with_digits(text, digits)
        except ValueError:
            report("WRONG_VALUE", "date", day)
            return None
    clock = (datetime.datetime.min + datetime.timedelta(microseconds=rest)).time().isoformat("microseconds")
    return with_digits(f"{day} {clock}", digits)


def rounding(source: SqlType, target: SqlType, to_microseconds: Converter | None, *, storing: bool) -> Converter:
    """Return the conversion to `target` that rounds; `to_microseconds` is the conversion to its kind with six digits."""
    digits, message, zero = target.scale, message_text(source), zero_datetime(6)

    def convert(value: Any) -> Any:
        exact = value if to_microseconds is None else to_microseconds(value)
        if exact is None:
            return None
        written = message(value)
        more = int(HALF_A_MICROSECOND.search(written if isinstance(written, str) else written.decode("latin-1")) is not None)
        if target.kind is Kind.TIME:
            return round_time(exact - more if exact < 0 else exact + more, digits)
        if exact == zero:  # an invalid value becomes the zero date, which must not be rounded up
            more = 0
        result = round_datetime(exact, digits, more=more)
        return with_digits(exact, digits) if result is None and storing else result

    return convert
