"""Time conversions for `system_versioning_asof`, which makes every query read historical data."""

from __future__ import annotations

import datetime
from typing import Any, Final

from fauna.errors import error
from fauna.sql.convert.timestamp import TIMESTAMP_MAX, is_zero, timestamp_from_utc, timestamp_to_utc

_EPOCH: Final = datetime.datetime(1970, 1, 1)
_LATEST: Final = 1 << 62  # for times beyond the TIMESTAMP range
DEFAULT: Final = "DEFAULT"


def microseconds(text: str, zone: str) -> int:
    """Convert a local time 'YYYY-MM-DD HH:MM:SS[.ffffff]' to microseconds since 1970 UTC.

    A time outside the TIMESTAMP range becomes 0 or a time far in the future.
    """
    utc = timestamp_to_utc(text, zone)
    if utc is None or is_zero(utc):
        return 0 if text < TIMESTAMP_MAX else _LATEST
    passed = datetime.datetime.fromisoformat(utc) - _EPOCH
    return (passed.days * 86400 + passed.seconds) * 1_000_000 + passed.microseconds


def as_of_value(name: str, value: Any, zone: str) -> str:
    """Return the stored value of `system_versioning_asof`: 'DEFAULT' or a UTC time.  `zone` is the session's time zone."""
    if isinstance(value, str) and value.upper() == DEFAULT:
        return DEFAULT
    if isinstance(value, (int, float)):
        raise error("WRONG_TYPE_FOR_VAR", name)
    text = _time_text(value)
    utc = timestamp_to_utc(text, zone) if text else None
    if utc is None or is_zero(utc):
        raise error("WRONG_VALUE_FOR_VAR", name, "NULL" if value is None else value)
    return utc


def _time_text(value: Any) -> str | None:
    from fauna.sql.convert import Mode, conversion
    from fauna.sqltypes import datetime_type, varchar

    if isinstance(value, datetime.datetime):
        return value.strftime("%Y-%m-%d %H:%M:%S.%f")
    if isinstance(value, datetime.date):
        return value.isoformat() + " 00:00:00.000000"
    if not isinstance(value, str):
        return None
    convert = conversion(varchar(len(value)), datetime_type(6), Mode.IMPLICIT)
    found = convert(value) if convert is not None else value
    return str(found) if found is not None else None


def as_of_shown(value: str, zone: str) -> str:
    """Return the variable's value in the session's time zone."""
    return value if value == DEFAULT else timestamp_from_utc(value, zone, 6)
