"""The source's time zones, identified by their offsets: the source shows its zone SYSTEM only as an abbreviation."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Final

from fauna.catalog.literals import quote_plain
from fauna.ledger.source import Source
from fauna.sql.convert.timestamp import zone, zone_names

_DAYS: Final = range(366)


def source_zone(source: Source, name: str) -> str:
    """Return a name that means here what `name` means on the source."""
    return _zone_with(_offsets(source, name), name) if name == "SYSTEM" else name


def other_default_zone(source: Source, ours: str) -> str:
    """Return a name for the zone in which the source's sessions start, or '' if `ours` has the same offsets."""
    name = source.value("SELECT @@global.time_zone")
    return "" if _fits(ours, _offsets(source, name)) else source_zone(source, name)


def _offsets(source: Source, name: str) -> dict[datetime, timedelta]:
    """Return the UTC offset of one of the source's zones on each day of the coming year."""
    now = datetime.now(UTC).replace(microsecond=0)
    instants = [now + timedelta(days=day) for day in _DAYS]
    converted = [f"CONVERT_TZ('{each:%Y-%m-%d %H:%M:%S}', '+00:00', {quote_plain(name)})" for each in instants]
    (local,) = source.rows(f"SELECT {', '.join(converted)}")
    return {each: datetime.fromisoformat(text).replace(tzinfo=UTC) - each for each, text in zip(instants, local, strict=True)}


def _zone_with(offsets: Mapping[datetime, timedelta], preferred: str) -> str:
    """Return a zone that has these offsets. If there is none, return the first offset."""
    minutes = next(iter(offsets.values())) // timedelta(minutes=1)
    fixed = f"{'-' if minutes < 0 else '+'}{abs(minutes) // 60:02}:{abs(minutes) % 60:02}"
    candidates = [preferred, fixed, *sorted([name for name in zone_names().values() if "/" in name])]
    return next((name for name in candidates if _fits(name, offsets)), fixed)


def _fits(name: str, offsets: Mapping[datetime, timedelta]) -> bool:
    return all(instant.astimezone(zone(name)).utcoffset() == offset for instant, offset in offsets.items())
