"""Insertion of UTC TIMESTAMP values in the session's own time zone, in which defaults and triggers must run."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from functools import cached_property, lru_cache
from typing import Final

from fauna.catalog.literals import quote_plain
from fauna.importing.target import value_of
from fauna.link.interface import Link

UTC_ZONE: Final = "+00:00"
_DAY: Final = timedelta(days=1)
_YEARS: Final = range(1969, 2107)  # no server accepts a TIMESTAMP of another year, in any zone
_OFFSET_MINUTES: Final = range(-779, 781)  # the fixed offsets that every server accepts
_SECONDS_END: Final = len("'2024-01-31 12:00:00")
_CACHED_OFFSETS: Final = 1 << 16


def zone_of(link: Link) -> str:
    return value_of(link, "SELECT @@time_zone LIMIT 1") or "SYSTEM"


def set_zone(link: Link, zone: str) -> None:
    link.run(f"SET time_zone = {quote_plain(zone)}")


class SessionZone:
    """A time zone whose offsets come from the server, because the client may have other rules for it or none."""

    def __init__(self, link: Link, name: str) -> None:
        self.name = name
        self._link = link
        self._offset = lru_cache(_CACHED_OFFSETS)(self._query_offset)

    def localize(self, values: list[str], places: Sequence[int]) -> str:
        """Convert the UTC literals at `places` to local times, in place, and return the zone in which to insert them.

        That is this zone, or its current offset if one of the local times would be ambiguous.
        """
        if self.is_utc:
            return self.name
        moments = {place: moment for place in places if (moment := _moment(values[place]))}
        offsets = {place: offset for place, moment in moments.items() if (offset := self._unique_offset(moment)) is not None}
        zone = self.name
        if len(offsets) < len(moments):
            minutes = self._current_minutes
            zone = f"{'-' if minutes < 0 else '+'}{abs(minutes) // 60:02}:{abs(minutes) % 60:02}"
            offsets = dict.fromkeys(moments, timedelta(minutes=minutes))
        for place, moment in moments.items():
            values[place] = f"'{moment + offsets[place]}{values[place][_SECONDS_END:-1]}'"
        return zone

    @cached_property
    def is_utc(self) -> bool:
        name = value_of(self._link, "SELECT @@system_time_zone") if self.name == "SYSTEM" else self.name
        return name in ("UTC", UTC_ZONE)

    @cached_property
    def _current_minutes(self) -> int:
        minutes = self._offset(datetime.now(UTC).replace(tzinfo=None, microsecond=0)) // timedelta(minutes=1)
        return minutes if minutes in _OFFSET_MINUTES else 0

    def _unique_offset(self, moment: datetime) -> timedelta | None:
        """Return the offset at a UTC time, or None if another time has the same local time."""
        day = datetime(moment.year, moment.month, moment.day)
        around = {self._offset(day - _DAY), self._offset(day + 2 * _DAY)}
        if len(around) == 1:
            return around.pop()
        own = self._offset(moment)
        return None if any(self._offset(moment + own - other) == other for other in around - {own}) else own

    def _query_offset(self, moment: datetime) -> timedelta:
        """Return the offset at a UTC time.  It is 0 outside the range of TIMESTAMP, whose ends thus count as transitions."""
        local = value_of(self._link, f"SELECT CONVERT_TZ('{moment}', '{UTC_ZONE}', {quote_plain(self.name)})")
        return datetime.fromisoformat(local) - moment if local else timedelta()


def _moment(literal: str) -> datetime | None:
    """Return a literal's time in whole seconds, or None if no zone affects it: NULL, the zero date, an invalid value."""
    try:
        moment = datetime.fromisoformat(literal[:_SECONDS_END].strip("'"))
    except ValueError:
        return None
    return moment if moment.year in _YEARS else None
