"""The settings of a session that decide how a client must write a value. They are queried only if a value depends on them."""

from __future__ import annotations

import re
from bisect import bisect_left
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from functools import cached_property
from typing import Any, Final

from fauna.link.exceptions import DataError
from fauna.link.interface import Runner

EPOCH: Final = datetime(1970, 1, 1)
DAY_S: Final = 86_400
_SECOND: Final = timedelta(seconds=1)
_WEEK_S: Final = 7 * DAY_S  # no zone changes its offset twice within this time
_LAST_YEAR: Final = 2037  # the last whole year in which a server converts times
_OFFSET: Final = re.compile(r"([+-])(\d+):(\d+)")


class SessionRules:
    """The time zone and the string escapes of a session, during one call of the SDK.

    zone  the zone of the program's naive datetimes, if it is not the session's
    """

    def __init__(self, runner: Runner, zone: tzinfo | None = None) -> None:
        self._runner = runner
        self._given_zone = zone
        self._weeks: dict[int, tuple[int, int, int]] = {}

    def _row(self, values: str, params: Any = None) -> tuple[Any, ...]:
        return next(iter(self._runner.run(f"SELECT {values} LIMIT 1", params).rows))  # whatever sql_select_limit is

    @cached_property
    def has_backslash_escapes(self) -> bool:
        return "NO_BACKSLASH_ESCAPES" not in str(self._row("@@sql_mode")[0])

    def local_time(self, moment: datetime) -> datetime:
        """Return an instant as a naive datetime of the zone. `fold` is 1 if the session would read that as an earlier instant."""
        offset = moment.utcoffset()
        assert offset is not None
        passed = moment.replace(tzinfo=None) - EPOCH - offset
        second = passed // _SECOND
        try:
            offset_s = self.offset_s(second)
            back_s = 0 if self._given_zone or second < DAY_S else self.offset_s(second - DAY_S) - offset_s
            is_repeated = back_s > 0 and self.offset_s(second - back_s) != offset_s
            return (EPOCH + (passed + offset_s * _SECOND)).replace(fold=int(is_repeated))
        except OverflowError:
            raise DataError(0, f"{moment} is outside the years 1 to 9999 in the session's time zone") from None

    def offset_s(self, second: int) -> int:
        """Return the zone's offset from UTC at a Unix time."""
        utc = EPOCH + second * _SECOND
        if self._zone is not None:
            return (utc.replace(tzinfo=UTC).astimezone(self._zone).utcoffset() or timedelta()) // _SECOND
        if second < 0:
            raise DataError(
                0, f"the offset of the server's time zone at {utc} UTC is unknown, because that is before 1970; "
                   "connect with a time_zone, such as time_zone='+00:00'",
            )  # fmt: skip
        if utc.year > _LAST_YEAR:
            second = (utc.replace(year=_year_like(utc.year)) - EPOCH) // _SECOND
        week = second // _WEEK_S
        if week not in self._weeks:
            self._weeks[week] = self._queried_week(week * _WEEK_S)
        before, change, after = self._weeks[week]
        return before if second < change else after

    @cached_property
    def _zone(self) -> tzinfo | None:
        """Return the zone, or None if only the server has its rules."""
        if self._given_zone is not None:
            return self._given_zone
        name, system = map(str, self._row("@@time_zone, @@system_time_zone"))
        if name == "SYSTEM":
            return UTC if system == "UTC" else None
        if offset := _OFFSET.fullmatch(name):
            size = timedelta(hours=int(offset[2]), minutes=int(offset[3]))
            return timezone(size if offset[1] == "+" else -size)
        from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

        try:
            return ZoneInfo(name)
        except ZoneInfoNotFoundError, ValueError:
            return None

    def _queried_week(self, start: int) -> tuple[int, int, int]:
        """Return the offset at the start of a week, the Unix time at which it changes, and the offset at the end."""
        before, after = self._queried_offsets(start, start + _WEEK_S)
        seconds = range(start, start if before == after else start + _WEEK_S)
        return before, start + bisect_left(seconds, True, key=lambda second: self._queried_offsets(second) != [before]), after

    def _queried_offsets(self, *seconds: int) -> list[int]:
        times = self._row(", ".join(["FROM_UNIXTIME(%s)"] * len(seconds)), seconds)
        return [(local - EPOCH) // _SECOND - second for local, second in zip(times, seconds, strict=True)]


def _year_like(year: int) -> int:
    """Return the latest year that a server can convert and that has the same calendar, and so the same changes of offset."""
    import calendar

    february = calendar.monthrange(year, 2)
    return next(other for other in range(_LAST_YEAR, 1970, -1) if calendar.monthrange(other, 2) == february)
