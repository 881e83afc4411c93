"""Conversion between a TIMESTAMP column, which holds UTC, and the session's time zone.

Texts are 'YYYY-MM-DD HH:MM:SS[.ffffff]'.  The zero value is not converted.  As in MariaDB, a local time that clocks skip
becomes the first moment after the gap, and one that occurs twice is the earlier.
"""

from __future__ import annotations

import datetime
import io
import os
import re
import struct
import time
from contextlib import suppress
from functools import cache, lru_cache
from itertools import pairwise
from pathlib import Path
from typing import Final

from fauna import deferred
from fauna.errors import error
from fauna.plan.context import current
from fauna.sql.convert.modes import StoreLabel
from fauna.sqltypes import Kind, SqlType, Stored, datetime_type

TIMESTAMP_MIN: Final = "1970-01-01 00:00:01"
TIMESTAMP_MAX: Final = "2038-01-19 03:14:07"
STORED_MAX: Final = "2106-02-07 06:28:15"
"""The latest value that a column can hold. No statement writes one after TIMESTAMP_MAX, but a ledger of MariaDB 11 does."""
OFFSET_HOURS_MAX: Final = 14
OWN_SYSTEM_ZONE: Final = "SYSTEM OF THE QUERY NODE"
"""The name of the system's zone where the data nodes have another. MariaDB rejects it, like any named zone."""
_OFFSET: Final = deferred.pattern(r"([+-])(\d{1,2}):(\d{1,2})", re.ASCII)
_UTC_FILES: Final = frozenset(
    {"UTC", "Etc/UTC", "UCT", "Etc/UCT", "Universal", "Etc/Universal", "Zulu", "Etc/Zulu", "GMT", "Etc/GMT"}
)
_RULE_WITHOUT_DATES: Final = deferred.pattern(r"(?:[A-Za-z]+|<[^>]+>)[-+]?[\d:]+(?:[A-Za-z]+|<[^>]+>)[-+]?[\d:]*")
_DEFAULT_DATES: Final = ",M3.2.0,M11.1.0"  # C assumes the daylight saving time of the United States
_ZERO_DIGITS: Final = str.maketrans("123456789", "000000000")
_LAST_SECOND: Final = datetime.timedelta(seconds=3599)
_NO_TIME: Final = datetime.timedelta(0)
_WEEK_S: Final = 7 * 86_400
_HOUR: Final = datetime.timedelta(hours=1)


@lru_cache(maxsize=256)
def zone(name: str) -> datetime.tzinfo:
    """Return the zone a session's time_zone names: 'SYSTEM', '+02:00', 'Europe/Berlin'.  Raises 1298."""
    if name.upper() in ("SYSTEM", OWN_SYSTEM_ZONE):
        return _system_zone()
    if name in _UTC_FILES:
        return datetime.UTC
    offset = _OFFSET.fullmatch(name)
    if offset is not None:
        size = datetime.timedelta(hours=int(offset[2]), minutes=int(offset[3]))
        if int(offset[3]) > 59 or size > OFFSET_HOURS_MAX * _HOUR or (offset[1] == "-" and size >= OFFSET_HOURS_MAX * _HOUR):
            raise error("UNKNOWN_TIME_ZONE", name)
        return datetime.timezone(size if offset[1] == "+" else -size)
    from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

    try:
        return ZoneInfo(name)
    except ZoneInfoNotFoundError, ValueError, OSError:
        if (known := zone_names().get(name.lower(), name)) != name:
            return zone(known)
        raise error("UNKNOWN_TIME_ZONE", name) from None


def canonical_zone_name(name: str) -> str:
    """Return a zone's name as MariaDB shows it: '+05:30' for '+5:30', 'Europe/Berlin' in any letter case.  Raises 1298."""
    from zoneinfo import ZoneInfo

    found, offset = zone(name), _OFFSET.fullmatch(name)
    if offset is None:
        return found.key if isinstance(found, ZoneInfo) and (found.key or "").lower() == name.lower() else name
    hours, minutes = int(offset[2]), int(offset[3])
    return f"{offset[1] if hours or minutes else '+'}{hours:02}:{minutes:02}"


def _system_zone() -> datetime.tzinfo:
    """Return the zone that TZ names or describes, else that of /etc/localtime.  What cannot be read is UTC, as in C."""
    name = os.environ.get("TZ", "").lstrip(":")
    is_plain = time.timezone == 0 and not time.daylight and not name
    return datetime.UTC if is_plain else zone_of_tz(name or "/etc/localtime") or datetime.UTC


def zone_of_tz(value: str) -> datetime.tzinfo | None:
    """Return the zone for a value of TZ, which is a name, a path or a POSIX rule; None if it is none of these."""
    from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

    if value in _UTC_FILES:
        return datetime.UTC
    with suppress(ZoneInfoNotFoundError, OSError, ValueError):
        return ZoneInfo(value)
    if _RULE_WITHOUT_DATES.fullmatch(value):
        value += _DEFAULT_DATES
    try:
        # The content counts: a container's /etc/localtime is mounted over the file that the link names.
        with open(value, "rb") if value.startswith("/") else _of_rule(value) as file:
            found = ZoneInfo.from_file(file)
    except OSError, ValueError:
        return None
    return datetime.UTC if found.utcoffset(None) == _NO_TIME else found  # only a zone with a fixed offset answers for None


def _of_rule(rule: str) -> io.BytesIO:
    """Return a zone file (RFC 8536) without transitions, whose times follow a POSIX rule such as JST-9."""
    block = b"TZif2" + bytes(15) + struct.pack(">6l", 0, 0, 0, 0, 1, 4) + bytes(6) + b"UTC\0"
    return io.BytesIO(2 * block + f"\n{rule}\n".encode())


@cache
def zone_names() -> dict[str, str]:
    """Return the names of the time zone database, by their lower-case forms."""
    from zoneinfo import available_timezones

    return {name.lower(): name for name in available_timezones()}


@lru_cache(maxsize=256)
def is_utc(tz_name: str) -> bool:
    """Return whether the zone never differs from UTC."""
    tz = zone(tz_name)
    return isinstance(tz, datetime.timezone) and not tz.utcoffset(None)


def is_zero(text: str) -> bool:
    return text.startswith("0000-00-00")


def in_gap(text: str, tz_name: str) -> bool:
    """Return whether the local time is one that clocks skip."""
    tz = zone(tz_name)
    if isinstance(tz, datetime.timezone):
        return False
    local = datetime.datetime.fromisoformat(text[:19])
    return local.replace(tzinfo=tz).astimezone(datetime.UTC).astimezone(tz).replace(tzinfo=None) != local


@lru_cache(maxsize=8192)
def _offset_in_utc_hour(tz_name: str, hour: str) -> datetime.timedelta | None:
    """Return the zone's UTC offset if it is constant throughout this UTC hour."""
    start = datetime.datetime.fromisoformat(hour + ":00:00").replace(tzinfo=datetime.UTC)
    offsets = {moment.astimezone(zone(tz_name)).utcoffset() for moment in (start, start + _LAST_SECOND)}
    return offsets.pop() if len(offsets) == 1 else None


@lru_cache(maxsize=8192)
def _offset_in_local_hour(tz_name: str, hour: str) -> datetime.timedelta | None:
    """Return the UTC offset during a local hour; None if it changes, or if the hour is skipped or repeated."""
    start = datetime.datetime.fromisoformat(hour + ":00:00")
    tz = zone(tz_name)
    offsets = {tz.utcoffset(moment.replace(fold=fold)) for moment in (start, start + _LAST_SECOND) for fold in (0, 1)}
    return offsets.pop() if len(offsets) == 1 else None


def timestamp_to_utc(text: str, tz_name: str, latest: str = TIMESTAMP_MAX) -> str | None:
    """Return a session's local time in UTC; None when it is outside the range of TIMESTAMP, which ends at `latest`."""
    if is_zero(text):
        return text
    if not is_utc(tz_name):
        try:
            offset = _offset_in_local_hour(tz_name, text[:13])
            if offset is not None:
                text = str(datetime.datetime.fromisoformat(text[:19]) - offset) + text[19:]
            else:
                text = _to_utc(text[:19], zone(tz_name)) + text[19:]
        except ValueError, OverflowError:
            return None
    return text if TIMESTAMP_MIN <= text[:19] <= latest else None


def plain_utc(tz_name: str, text: str) -> str | None:
    """Convert like `timestamp_to_utc`, but also return None in an hour in which the zone's clocks change."""
    return timestamp_to_utc(text, tz_name) if _offset_in_local_hour(tz_name, text[:13]) is not None else None


def is_repeated(utc: str, tz_name: str) -> bool:
    """Return whether another instant has the same local time, because clocks go back."""
    if is_zero(utc) or is_utc(tz_name):
        return False
    local = datetime.datetime.fromisoformat(utc[:19]).replace(tzinfo=datetime.UTC).astimezone(zone(tz_name))
    return local.replace(fold=0).utcoffset() != local.replace(fold=1).utcoffset()


def _to_utc(text: str, tz: datetime.tzinfo) -> str:
    local = datetime.datetime.fromisoformat(text)
    utc = local.replace(tzinfo=tz).astimezone(datetime.UTC)
    if not isinstance(tz, datetime.timezone) and utc.astimezone(tz).replace(tzinfo=None) != local:
        utc = _end_of_gap(local, tz)
    return utc.replace(tzinfo=None).isoformat(" ")


def _end_of_gap(local: datetime.datetime, tz: datetime.tzinfo) -> datetime.datetime:
    """Find the first moment after a skipped local time by bisection."""
    early = local.replace(tzinfo=tz, fold=1).astimezone(datetime.UTC)
    late = local.replace(tzinfo=tz, fold=0).astimezone(datetime.UTC)
    low, high = min(early, late), max(early, late)
    before = low.astimezone(tz).utcoffset()
    while high - low > datetime.timedelta(seconds=1):
        middle = low + datetime.timedelta(seconds=(high - low) // datetime.timedelta(seconds=2))
        if middle.astimezone(tz).utcoffset() == before:
            low = middle
        else:
            high = middle
    return high


def timestamp_from_utc(text: str, tz_name: str, digits: int) -> str:
    """Return a stored TIMESTAMP in the session's zone, with `digits` fraction digits."""
    if not is_utc(tz_name) and not is_zero(text):
        offset = _offset_in_utc_hour(tz_name, text[:13])
        utc = datetime.datetime.fromisoformat(text[:19])
        if offset is None:
            offset = utc.replace(tzinfo=datetime.UTC).astimezone(zone(tz_name)).utcoffset() or _NO_TIME
        text = str(utc + offset) + text[19:]
    size = 20 + digits if digits else 19
    if len(text) == size:
        return text
    return text[:size] if len(text) > size else (text + "." if len(text) == 19 else text).ljust(size, "0")


def shown_timestamp(tz_name: str, digits: int, value: Stored) -> Stored:
    """Convert like `timestamp_from_utc`, for a value that may be NULL."""
    return timestamp_from_utc(value, tz_name, digits) if isinstance(value, str) else value


def as_local_time(sql_type: SqlType, value: Stored, tz_name: str) -> tuple[SqlType, Stored]:
    """Return the value of a routine's variable with a TIMESTAMP, which is in UTC, as a DATETIME in the zone."""
    if sql_type.kind is not Kind.TIMESTAMP:
        return sql_type, value
    return datetime_type(sql_type.scale), shown_timestamp(tz_name, sql_type.scale, value)


def instant_of_shown(tz_name: str, value: Stored) -> Stored:
    """Return the UTC value of a TIMESTAMP in the session's zone."""
    return timestamp_to_utc(value, tz_name, STORED_MAX) or value if isinstance(value, str) else value


@lru_cache(maxsize=256)
def lasting_name(tz_name: str) -> str:
    """Return a name of the zone that keeps its meaning if the system's zone changes.  SYSTEM stays if it has no other."""
    if tz_name.upper() not in ("SYSTEM", OWN_SYSTEM_ZONE):
        return tz_name
    system = zone(tz_name)
    from zoneinfo import ZoneInfo

    if isinstance(system, ZoneInfo) and system.key:
        return system.key
    path = Path(os.environ.get("TZ", "").lstrip(":") or "/etc/localtime")
    name = zone_names().get(str(path.resolve()).rpartition("zoneinfo/")[2].lower())
    # A container's /etc/localtime is mounted over the file that the link names, which then has the same content.
    return name if name is not None and name not in _UTC_FILES else tz_name


@cache
def system_zone_repeats_hours() -> bool:
    """Return whether the system's zone has set its clocks back in the past year, or will in the next."""
    tz, now = zone("SYSTEM"), int(time.time())
    weeks = range(now - 53 * _WEEK_S, now + 53 * _WEEK_S, _WEEK_S)
    offsets = [datetime.datetime.fromtimestamp(second, tz).utcoffset() or _NO_TIME for second in weeks]
    return any(later < earlier for earlier, later in pairwise(offsets))


def system_zone_name() -> str:
    """Return the current abbreviation of the server's own zone, such as CET."""
    return datetime.datetime.now(zone("SYSTEM")).tzname() or "UTC"


def store_timestamp(text: str, tz_name: str, label: StoreLabel) -> str:
    """Convert an assigned TIMESTAMP to UTC. An invalid value is an error in strict mode, and otherwise zero with a warning; a
    time in a daylight saving gap then moves to the end of the gap."""
    utc = timestamp_to_utc(text, tz_name)
    context = current()
    if utc is not None and (is_utc(tz_name) or is_zero(text) or not in_gap(text, tz_name)):
        return utc
    if context.strict:
        raise error("INCORRECT_VALUE", "datetime", text, label.schema, label.table, label.column, context.row)
    context.warn("WARN_DATA_OUT_OF_RANGE", label.column, context.row)
    return utc if utc is not None else "0000-00-00 00:00:00" + text[19:].translate(_ZERO_DIGITS)
