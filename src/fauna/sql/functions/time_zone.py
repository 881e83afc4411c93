"""Time zones: 'SYSTEM', offsets such as '+05:30', and names from the time zone database."""

from __future__ import annotations

import re
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from functools import lru_cache
from typing import Final

from fauna.sql.convert import timestamp
from fauna.sql.convert.timestamp import OWN_SYSTEM_ZONE
from fauna.sql.functions.calendar import US_PER_DAY, set_from_microseconds
from fauna.sql.functions.temporal_parse import Fields

UNIX_EPOCH_DAY: Final = 719528  # TO_DAYS('1970-01-01')
UNIX_SECONDS_MAX: Final = 2_147_483_647  # MariaDB 10.11's TIMESTAMP ends in 2038
EPOCH_US: Final = UNIX_EPOCH_DAY * US_PER_DAY
_OFFSET = re.compile(r"(?=....)([+-])(\d*):(\d+)", re.ASCII)
_NAME_MAX = 255  # a longer name must not stay in the cache
_NAME = re.compile(r"[A-Za-z0-9_+\-]+(?:/[A-Za-z0-9_+\-]+)*")


def zone_of(name: str) -> tzinfo | None:
    """Return the zone called `name`, or None.  Offsets run from -12:59 to +13:00 as in MariaDB."""
    return _zone_of(name) if len(name) <= _NAME_MAX else None


@lru_cache(maxsize=256)
def _zone_of(name: str) -> tzinfo | None:
    if name.upper() in ("SYSTEM", OWN_SYSTEM_ZONE):
        return timestamp.zone(name)
    match = _OFFSET.fullmatch(name)
    if match:
        minutes = int(match[2] or 0) * 60 + int(match[3])
        signed = -minutes if match[1] == "-" else minutes
        if int(match[3]) > 59 or not -780 < signed <= 780:
            return None
        return timezone(timedelta(minutes=signed))
    name = name.rstrip(" ")  # MariaDB looks names up in a CHAR column
    if name.upper() == "UTC":
        return UTC
    return _named(name)


def _named(name: str) -> tzinfo | None:
    from zoneinfo import ZoneInfo

    if not _NAME.fullmatch(name):
        return None
    try:
        return ZoneInfo(name)
    except ValueError, OSError, KeyError:
        known = timestamp.zone_names().get(name.lower())
        return None if known is None else ZoneInfo(known)


def local_from_unix(seconds: int, microsecond: int, zone: tzinfo) -> Fields:
    """Return the local datetime of a moment, 0 … UNIX_SECONDS_MAX."""
    when = datetime.fromtimestamp(seconds, zone)
    return Fields(when.year, when.month, when.day, when.hour, when.minute, when.second, microsecond, 0, True)


def unix_from_local(fields: Fields, zone: tzinfo) -> int | None:
    """Return seconds since 1970 of a local datetime, or None outside TIMESTAMP's range.

    A time that occurs twice is the earlier one; one that a change of clocks skips is the moment of the change.
    """
    if not 1969 <= fields.year <= 2038 or fields.month == 0 or fields.day == 0:
        return None
    naive = datetime(fields.year, fields.month, fields.day, fields.hour, fields.minute, fields.second)
    seconds = _seconds(naive) - _offset(naive, zone)
    if zone is not UTC and not isinstance(zone, timezone) and _offset_at(seconds, zone) != _offset(naive, zone):
        seconds = _change_before(seconds, zone)
    return seconds if 0 <= seconds <= UNIX_SECONDS_MAX else None


def _seconds(naive: datetime) -> int:
    return (naive - datetime(1970, 1, 1)) // timedelta(seconds=1)


def _offset(naive: datetime, zone: tzinfo) -> int:
    offset = zone.utcoffset(naive)
    return 0 if offset is None else offset // timedelta(seconds=1)


def _offset_at(seconds: int, zone: tzinfo) -> int:
    when = datetime.fromtimestamp(seconds, zone)
    return _seconds(when.replace(tzinfo=None)) - seconds


def steady_offset_s(find_zone: Callable[[str], tzinfo | None], name: str, day: int) -> int | None:
    """Return a zone's UTC offset if it is the same from the day before `day` (counted from 1970) to the day after, else None.

    A negative day asks for an offset that always holds.  Functions in C convert times with these offsets.
    """
    zone = find_zone(name)
    if isinstance(zone, timezone):
        return _offset_at(0, zone)
    if zone is None or day < 0:
        return None
    offsets = {_offset_at(each * 86_400, zone) for each in range(day - 1, day + 3)}
    return offsets.pop() if len(offsets) == 1 else None


def _change_before(seconds: int, zone: tzinfo) -> int:
    """Return the first second of the offset that holds at `seconds`, which began less than a day before."""
    low, high, offset = seconds - 86_400, seconds, _offset_at(seconds, zone)
    while high - low > 1:
        middle = (low + high) // 2
        if _offset_at(middle, zone) == offset:
            high = middle
        else:
            low = middle
    return high


def convert(fields: Fields, source: tzinfo, target: tzinfo) -> Fields:
    """Convert a datetime to another time zone.  Values outside TIMESTAMP's range stay unchanged."""
    seconds = unix_from_local(fields, source)
    if not seconds:
        return fields
    converted = local_from_unix(seconds, fields.microsecond, target)
    converted.digits = fields.digits
    return converted


def utc_now_fields() -> Fields:
    fields = Fields(has_time=True, digits=6)
    set_from_microseconds(fields, EPOCH_US + time.time_ns() // 1000)
    return fields
