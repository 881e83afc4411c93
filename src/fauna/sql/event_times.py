"""Event schedules.  Times are 'YYYY-MM-DD HH:MM:SS' in UTC, as in the catalog."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from fauna.catalog.events import Event
from fauna.sql.convert.timestamp import timestamp_from_utc, timestamp_to_utc
from fauna.sql.functions.intervals import COMPOUND, DATE_UNITS, interval_of

INTERVAL_MONTHS_MAX: Final = 12 * 999
INTERVAL_MAX: Final = timedelta(days=366 * 999)


def interval_text(value: object, letter: str, unit: str) -> str:
    """Format an interval as SHOW CREATE EVENT does; return "" if it is not positive or is too long."""
    months, microseconds = interval_of(value, letter, unit) or (0, 0)
    microseconds -= microseconds % 1_000_000  # a schedule counts whole seconds
    if not (0 < months <= INTERVAL_MONTHS_MAX or 0 < microseconds <= INTERVAL_MAX // timedelta(microseconds=1)):
        return ""
    if unit == "YEAR_MONTH":
        return f"'{months // 12}-{months % 12}'"
    if unit not in COMPOUND:
        return str(_whole(months, microseconds, unit))
    text = ""
    for size in COMPOUND[unit]:
        part, microseconds = divmod(microseconds, size)
        text += (_separator(text, unit) if text else "") + str(part)
    return f"'{text}'"


def interval_number(event: Event) -> int:
    """Return the interval as `mysql.event` stores it: in its unit's smallest part, with weeks in days and quarters in months."""
    months, microseconds = interval_of(event.interval.strip("'"), "s", event.unit) or (0, 0)
    if event.unit in COMPOUND and not months:
        return microseconds // COMPOUND[event.unit][-1]
    return _whole(months, microseconds, {"WEEK": "DAY", "QUARTER": "MONTH", "YEAR_MONTH": "MONTH"}.get(event.unit, event.unit))


def _separator(before: str, unit: str) -> str:
    return " " if unit.startswith("DAY") and " " not in before else ":"


def _whole(months: int, microseconds: int, unit: str) -> int:
    one = interval_of(1, "i", unit) or (1, 1)
    return months // one[0] if months else microseconds // one[1]


def next_time(event: Event, after: str) -> str:
    """Return the next run time after `after`, or "".  A one-time event always returns its time, even if that is past."""
    if event.execute_at:
        return event.execute_at
    if not event.starts or after < event.starts:
        found = event.starts
    else:
        found = _following(event, after)
    return "" if event.ends and found > event.ends else found


def _following(event: Event, after: str) -> str:
    months, microseconds = interval_of(event.interval.strip("'"), "s", event.unit) or (0, 0)
    if not months and event.unit not in DATE_UNITS and not event.unit.startswith("DAY"):
        step, start = timedelta(microseconds=microseconds), datetime.fromisoformat(event.starts)
        return str(start + ((datetime.fromisoformat(after) - start) // step + 1) * step)
    # A day, and what is longer, is one of the event's time zone.
    start = datetime.fromisoformat(local(event, event.starts))
    reached = datetime.fromisoformat(local(event, after))
    if months:
        passed = (reached.year - start.year) * 12 + reached.month - start.month
        rounds = max(passed // months - 1, 0)
    else:
        rounds = max((reached - start) // timedelta(microseconds=microseconds) - 1, 0)
    while True:
        rounds += 1
        moment = _later(start, rounds * months, rounds * microseconds)
        found = timestamp_to_utc(str(moment), event.time_zone) or ""
        if not found or found > after:
            return found


def _later(start: datetime, months: int, microseconds: int) -> datetime:
    if not months:
        return start + timedelta(microseconds=microseconds)
    year, month = divmod(start.year * 12 + start.month - 1 + months, 12)
    day = start.day
    while True:  # the last day of a shorter month
        try:
            return start.replace(year=year, month=month + 1, day=day)
        except ValueError:
            day -= 1


def local(event: Event, moment: str) -> str:
    """Convert a UTC time to the event's time zone."""
    return timestamp_from_utc(moment, event.time_zone, 0) if moment else ""
