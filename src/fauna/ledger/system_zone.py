"""A name for the source's time zone SYSTEM, which the source shows only as an abbreviation."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Final

from fauna.ledger.source import Source
from fauna.sql.convert.timestamp import zone, zone_names

_DAYS: Final = range(366)


def source_zone(source: Source, name: str) -> str:
    """Return a name that means here what `name` means on the source."""
    if name != "SYSTEM":
        return name
    now = datetime.now(UTC).replace(microsecond=0)
    instants = [now + timedelta(days=day) for day in _DAYS]
    converted = [f"CONVERT_TZ('{each:%Y-%m-%d %H:%M:%S}', '+00:00', 'SYSTEM')" for each in instants]
    (local,) = source.rows(f"SELECT {', '.join(converted)}")
    offsets = {each: datetime.fromisoformat(text).replace(tzinfo=UTC) - each for each, text in zip(instants, local, strict=True)}
    return zone_with(offsets)


def zone_with(offsets: Mapping[datetime, timedelta]) -> str:
    """Return a zone that has these UTC offsets: SYSTEM, an offset or a named zone. Without one, the first offset. Pure."""
    minutes = next(iter(offsets.values())) // timedelta(minutes=1)
    fixed = f"{'-' if minutes < 0 else '+'}{abs(minutes) // 60:02}:{abs(minutes) % 60:02}"

    def fits(name: str) -> bool:
        return all(instant.astimezone(zone(name)).utcoffset() == offset for instant, offset in offsets.items())

    return next(filter(fits, ["SYSTEM", fixed, *sorted([name for name in zone_names().values() if "/" in name])]), fixed)
