"""The times that FOR SYSTEM_TIME, FLASHBACK and `system_versioning_asof` name."""

from __future__ import annotations

import datetime
import re
from typing import Any, Final

from fauna import deferred
from fauna.clock import parsed_us
from fauna.errors import error
from fauna.sql.convert.timestamp import TIMESTAMP_MAX, is_zero, timestamp_from_utc, timestamp_to_utc
from fauna.sql.functions.temporal_parse import datetime_fields, month_days

_LATEST: Final = 1 << 62  # for times beyond the TIMESTAMP range
_WITH_ZONE: Final = deferred.pattern(r"(.*:[\d.]+) ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?)", re.ASCII | re.IGNORECASE)
_TEXT_MAX: Final = 255
DEFAULT: Final = "DEFAULT"


def local_time(text: str, zone: str) -> tuple[str, str] | None:
    """Return a time as 'YYYY-MM-DD HH:MM:SS.ffffff', with its own UTC offset or else `zone`; None unless all of it is a time."""
    text = text.strip()
    if len(text) > _TEXT_MAX:
        return None
    if found := _WITH_ZONE.fullmatch(text):
        text, zone = found[1], f"{found[2] or '+00'}:{found[3] or '00'}"
    fields = datetime_fields(text)
    if fields is None or fields.truncated:
        return None
    exists = fields.month > 0 and 0 < fields.day <= month_days(fields.year, fields.month)
    return (fields.text(6), zone) if exists or is_zero(fields.text()) else None


def microseconds(text: str, zone: str) -> int:
    """Convert a local time 'YYYY-MM-DD HH:MM:SS[.ffffff]' to microseconds since 1970 UTC.

    A time outside the TIMESTAMP range becomes 0 or a time far in the future.
    """
    utc = timestamp_to_utc(text, zone)
    if utc is None or is_zero(utc):
        return 0 if text < TIMESTAMP_MAX else _LATEST
    return parsed_us(utc)


def as_of_value(name: str, value: Any, zone: str) -> str:
    """Return the stored value of `system_versioning_asof`: 'DEFAULT' or a UTC time.  `zone` is the session's time zone."""
    if isinstance(value, str) and value.upper() == DEFAULT:
        return DEFAULT
    if isinstance(value, (int, float)):
        raise error("WRONG_TYPE_FOR_VAR", name)
    found = local_time(str(value), zone) if isinstance(value, (str, datetime.date)) else None
    utc = timestamp_to_utc(*found) if found else None
    if utc is None or is_zero(utc):
        raise error("WRONG_VALUE_FOR_VAR", name, "NULL" if value is None else value)
    return utc


def as_of_shown(value: str, zone: str) -> str:
    """Return the variable's value in the session's time zone."""
    return value if value == DEFAULT else timestamp_from_utc(value, zone, 6)
