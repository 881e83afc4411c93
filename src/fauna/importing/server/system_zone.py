"""A server's time zones, identified by their offsets: a server shows its zone SYSTEM only as an abbreviation."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, date, datetime, time, timedelta
from typing import Final

from fauna.catalog.literals import quote_plain
from fauna.link.interface import Link
from fauna.sql.convert.timestamp import zone, zone_names

Offsets = Mapping[datetime, timedelta]
_DAYS: Final = range(366)


def zone_here(source: Link, name: str) -> str:
    """Return a name that means in this process what `name` means on the source."""
    if name != "SYSTEM" or _fits(name, offsets := _offsets(source, name)):
        return name
    return _zone_with(offsets)


def zone_on(target: Link, source: Link, name: str) -> str:
    """Return a name that means on the target what `name` means on the source. The target must know named zones."""
    if name != "SYSTEM" or (offsets := _offsets(source, name)) == _offsets(target, name):
        return name
    return _zone_with(offsets)


def is_same_zone(source: Link, theirs: str, ours: str) -> bool:
    """Tell whether a zone of the source has the offsets of one of this process."""
    return _fits(ours, _offsets(source, theirs))


def _offsets(link: Link, name: str) -> Offsets:
    """Return the UTC offset of a server's zone on each day of the coming year."""
    instants = [datetime.combine(date.today(), time(12), UTC) + timedelta(days=day) for day in _DAYS]
    minutes = [f"TIMESTAMPDIFF(MINUTE, {at}, CONVERT_TZ({at}, '+00:00', {quote_plain(name)}))" for at in map(_literal, instants)]
    (row,) = link.run(f"SELECT {', '.join(minutes)} LIMIT 1").rows
    return {instant: timedelta(minutes=int(each)) for instant, each in zip(instants, row, strict=True)}


def _literal(instant: datetime) -> str:
    return f"'{instant:%Y-%m-%d %H:%M:%S}'"


def _zone_with(offsets: Offsets) -> str:
    """Return an offset or a named zone that has these offsets. If there is none, return the first offset."""
    minutes = next(iter(offsets.values())) // timedelta(minutes=1)
    fixed = f"{'-' if minutes < 0 else '+'}{abs(minutes) // 60:02}:{abs(minutes) % 60:02}"
    candidates = [fixed, *sorted([name for name in zone_names().values() if "/" in name])]
    return next((name for name in candidates if _fits(name, offsets)), fixed)


def _fits(name: str, offsets: Offsets) -> bool:
    return all(instant.astimezone(zone(name)).utcoffset() == offset for instant, offset in offsets.items())
