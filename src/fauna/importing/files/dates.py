"""Parsing of dates and times in the formats that people, programs and spreadsheets use."""

from __future__ import annotations

import re
from datetime import UTC, date, datetime, timedelta, timezone
from functools import lru_cache
from typing import Final

ORDERS: Final = {"dmy": "day, month, year", "mdy": "month, day, year", "ymd": "year, month, day"}
_TIME: Final = (
    r"(?P<hour>[0-9]{1,2}):(?P<minute>[0-9]{2})(?::(?P<second>[0-9]{2})(?:[.,](?P<fraction>[0-9]{1,12}))?)?"
    r"(?:\s?(?P<half>[AaPp])\.?[Mm]\.?)?"
)
_ZONE: Final = r"(?:\s?(?P<zone>Z|UTC|GMT|[+-][0-9]{2}(?::?[0-9]{2})?))?"
_DAY: Final = r"""(?:
      (?P<y>[0-9]{4})([-/.])(?P<m>[0-9]{1,2})\2(?P<d>[0-9]{1,2})
    | (?P<a>[0-9]{1,2})(?P<mark>[-/.])(?P<b>[0-9]{1,2})(?P=mark)(?P<c>[0-9]{4}|[0-9]{2})
    | (?P<day>[0-9]{1,2})(?:st|nd|rd|th|\.)?[\s/-](?P<name>[A-Za-z]{3,9})\.?,?[\s/-](?P<year>[0-9]{4}|[0-9]{2})
    | (?P<name2>[A-Za-z]{3,9})\.?\s(?P<day2>[0-9]{1,2})(?:st|nd|rd|th)?,?\s(?P<year2>[0-9]{4})
    | (?P<y3>[0-9]{4})年(?P<m3>[0-9]{1,2})月(?P<d3>[0-9]{1,2})日
    )"""
_MOMENT: Final = re.compile(rf"{_DAY}(?:(?:,?\s+|T){_TIME}{_ZONE})?", re.VERBOSE)
_CLOCK: Final = re.compile(_TIME)
_DURATION: Final = re.compile(
    r"(?:(?P<minus>-)(?=.*:.*:))?(?P<hour>[0-9]{1,3}):(?P<minute>[0-5][0-9])"
    r"(?::(?P<second>[0-5][0-9])(?:[.,](?P<fraction>[0-9]+))?)?"
)
_OFFSET_MAX: Final = timedelta(hours=14)
HOURS_MAX: Final = 838  # of a TIME column
FIRST_YEAR: Final = 1970
"""The default start of the hundred years in which two-digit years fall, as in MySQL."""
_MONTHS: Final = {name: number for number, name in enumerate("jan feb mar apr may jun jul aug sep oct nov dec".split(), 1)}
_FULL_MONTHS: Final = "january february march april may june july august september october november december".split()
SERIAL_ZERO: Final = datetime(1899, 12, 30)
SERIALS: Final = range(14_611, 73_051)
"""Days of 1940 to 2099 as spreadsheets number them."""


class ParsedDate:
    """A parsed date whose order of day, month and year may still be ambiguous.

    orders      the field orders in which the date is valid
    mark        the separator if the order is not fixed, otherwise ""
    has_time    the value includes a time of day
    zoned       the value includes a UTC offset
    digits      the number of fractional-second digits
    short_year  the year has two digits
    """

    __slots__ = ("_match", "digits", "has_time", "mark", "orders", "short_year", "zoned")

    def __init__(self, match: re.Match[str]) -> None:
        self._match = match
        self.mark: str = match["mark"] or ""
        self.has_time = match["hour"] is not None
        self.zoned = match["zone"] is not None
        self.digits = len((match["fraction"] or "").rstrip("0"))
        self.short_year = len(match["c"] or match["year"] or "") == 2
        self.orders = tuple(order for order in self._possible() if self._date(order, FIRST_YEAR) is not None)

    @property
    def is_ambiguous(self) -> bool:
        """Return whether the valid orders give different dates, which they do not for 01/01/2024."""
        return len(self.orders) > 1 and len({self._date(order, FIRST_YEAR) for order in self.orders}) > 1

    def year(self, order: str) -> int:
        """Return the year under the default range for two digits; 0 if the date is invalid in this order."""
        day = self._date(order, FIRST_YEAR)
        return day.year if day else 0

    @property
    def proves_year_first(self) -> bool:
        """Return whether the first of three numbers is too large for a day, even a mistyped one such as 31 April."""
        return bool(self.mark) and int(self._match["a"]) >= 40

    def _possible(self) -> tuple[str, ...]:
        if self._match["a"] is None:
            return ("ymd",) if self.short_year and self._date("", FIRST_YEAR) is None else ("",)
        orders = ("dmy",) if self.mark == "." and self.short_year else ("dmy", "mdy")  # 1.13.20 is a version
        return (*orders, "ymd") if self.short_year and len(self._match["a"]) == 2 else orders

    def _date(self, order: str, first_year: int) -> date | None:
        found = self._match
        if found["a"] is not None:
            numbers = dict(zip(order, (found["a"], found["b"], found["c"]), strict=True))
            year, month, day = numbers["y"], int(numbers["m"]), int(numbers["d"])
        else:
            year = found["y"] or found["year"] or found["year2"] or found["y3"]
            name = found["name"] or found["name2"]
            month = _month(name) if name else int(found["m"] or found["m3"])
            day = int(found["d"] or found["day"] or found["day2"] or found["d3"])
            if order == "ymd" and self.short_year and len(found["day"]) == 2:  # 24-Jan-31
                year, day = found["day"], int(year)
        try:
            return date(full_year(year, first_year), month, day)
        except ValueError:
            return None

    def literal(self, order: str, first_year: int = FIRST_YEAR) -> str:
        """Return the value in SQL format, converted to UTC if it has an offset; raise ValueError if it is invalid in `order`."""
        day = self._date(order, first_year)
        if day is None:
            raise ValueError(self._match[0])
        if not self.has_time:
            return day.isoformat()
        clock = _clock(self._match)
        text = f"{day.isoformat()} {clock}"
        if not self.zoned:
            return text
        seconds, point, fraction = text.partition(".")
        try:
            moved = datetime.fromisoformat(seconds).replace(tzinfo=_zone(self._match["zone"])).astimezone(UTC)
        except OverflowError:
            raise ValueError(self._match[0]) from None
        return moved.replace(tzinfo=None).isoformat(" ") + point + fraction


def full_year(text: str, first_year: int) -> int:
    return int(text) if len(text) == 4 else first_year + (int(text) - first_year) % 100


def _month(name: str) -> int:
    lowered = name.lower()
    known = lowered[:3] in _MONTHS and (len(lowered) == 3 or lowered == "sept" or lowered in _FULL_MONTHS)
    return _MONTHS[lowered[:3]] if known else 0


def may_begin(lowered: str) -> bool:
    """Return whether a text that begins with a letter may be a date."""
    return lowered[:3] in _MONTHS


def _clock(match: re.Match[str]) -> str:
    hour = int(match["hour"])
    if match["half"]:
        if not 1 <= hour <= 12:
            raise ValueError(match[0])
        hour = hour % 12 + (12 if match["half"] in "Pp" else 0)
    minute, second = int(match["minute"]), int(match["second"] or 0)
    if hour > 23 or minute > 59 or second > 59:
        raise ValueError(match[0])
    fraction = (match["fraction"] or "").rstrip("0")
    return f"{hour:02}:{minute:02}:{second:02}" + (f".{fraction}" if fraction else "")


def _zone(text: str) -> timezone:
    if text[0] not in "+-":
        return UTC
    digits = text[1:].replace(":", "").ljust(4, "0")
    away = timedelta(hours=int(digits[:2]), minutes=int(digits[2:]))
    if int(digits[2:]) > 59 or away > _OFFSET_MAX:  # such as the range of hours 14:00-16:00
        raise ValueError(text)
    return timezone(-away if text[0] == "-" else away)


@lru_cache(maxsize=1 << 14)
def moment(value: str) -> ParsedDate | None:
    """Parse a date with an optional time; return None if `value` is not a valid date."""
    match = _MOMENT.fullmatch(value)
    if match is None:
        return None
    found = ParsedDate(match)
    try:
        if found.zoned and found.orders:
            found.literal(found.orders[0])
        elif found.has_time:
            _clock(match)
    except ValueError:
        return None
    return found if found.orders else None


def clock(value: str) -> str | None:
    """Return a time of day or a duration as SQL has it."""
    span = _DURATION.fullmatch(value)
    if span is not None and int(span["hour"]) <= HOURS_MAX:
        fraction = (span["fraction"] or "").rstrip("0")
        return f"{span['minus'] or ''}{span['hour']:0>2}:{span['minute']}:{span['second'] or '00'}" + (
            fraction and f".{fraction}"
        )
    match = _CLOCK.fullmatch(value)
    try:
        return _clock(match) if match is not None else None
    except ValueError:
        return None


def duration_text(value: timedelta) -> str:
    hours, rest = divmod(abs(value), timedelta(hours=1))
    return f"{'-' if value < timedelta() else ''}{hours:02}:{str(rest)[2:]}"


def compact(value: str) -> ParsedDate | None:
    """Parse YYYYMMDD.  No date with a year from 1300 on at its end is valid in this order, so it is not ambiguous."""
    return moment(f"{value[:4]}-{value[4:6]}-{value[6:]}") if re.fullmatch(r"[1-9][0-9]{7}", value) else None


def is_serial(value: str) -> bool:
    """Return whether `value` is a number in the range of `SERIALS`."""
    return re.fullmatch(r"[0-9]{5}(?:[.,][0-9]+)?", value) is not None and int(value[:5]) in SERIALS


def of_serial(value: str, day_zero: datetime) -> str:
    """Convert a spreadsheet's serial number to a date, or a date and time."""
    passed = timedelta(days=float(value.replace(",", ".")))
    found = day_zero + timedelta(seconds=round(passed.total_seconds()))
    return found.date().isoformat() if value.isdigit() else found.isoformat(" ")
