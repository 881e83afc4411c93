"""Column statistics for type inference, collected value by value.

A column is numeric, date, time or boolean if all of its values are.  If only a few values do not match, they are reported to
the user, because they are probably typing errors or stray rows.  `inference` chooses the type.
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Final

from fauna.importing.files import blocks, dates, numbers
from fauna.importing.files.cells import MISSING, Cells, Code, Document, JsonString, Number, Occurrences, Text

RECENT_MAX: Final = 4096
_THIS_YEAR: Final = datetime.now().year
CACHED_MAX: Final = 1 << 14  # values of a column; the days of 45 years
TEXT_SIZES: Final = (255, (1 << 14) - 1)  # the characters that always fit VARCHAR(255) and TEXT
_SETTLED: Final = 100  # so many values show the kind of a column
TEXT_CHARS: Final = 40  # a longer value that begins with no digit is a text
TRUTH: Final = {"true": "1", "false": "0"}
FORMULA_TEXT: Final = re.compile(
    r"'+[\s\x00-\x1f\x7f\ufeff\u200b-\u200f\u202a-\u202e\u2060-\u2069]*[=+\-@＝＋－＠]|'+[\t\r\n\x00]"
)
"""A text with an apostrophe before what a spreadsheet would take for a formula."""
_KINDS: Final = ("number", "date", "time", "truth", "text")
_FEW: Final = 5  # one value in so many may be a typing error
_ERROR: Final = re.compile(r"#(?:DIV/0|N/A|NAME\?|NULL|NUM|REF|VALUE|SPILL|CALC)[!?]?")
_LEADING_ZERO: Final = re.compile(r"[-+]?(0[0-9]+)(?:[.,]([0-9]+))?")
_FRACTION: Final = re.compile(r"-?[0-9]+([.,])([0-9]+)")
_ADDRESS: Final = re.compile(r"[0-9]{1,3}(?:\.[0-9]{1,3}){3}")
# Numbers by their form, but more often phone numbers, IP addresses or identifiers: 555 123, 555.123.456, 10.100.100.200, 12E3.
_LIKE_CODE: Final = re.compile(
    r"[0-9]+(?: [0-9]{3})+|[0-9]{3}(?:\.[0-9]{3}){2,}|[0-9]+(?:\.(?:[01][0-9]{2}|2[0-5][0-9])){3}|[0-9]+[Ee][0-9]+"
)
_EXPONENT_CODE: Final = re.compile(r"[0-9]+[Ee][0-9]+")
# Excel writes a whole number of 12 or more digits to CSV with only the first six, and other programs a longer one with up to 16.
_SHORTENED: Final = re.compile(r"[1-9][.,](?:[0-9]{1,5}E\+0?1[1-4]|[0-9]{1,15}E\+0?(?:1[5-9]|2[0-9]))")
_YEAR_VERSION: Final = re.compile(r"[0-9]{4}\.(?:[0-9]\.[0-9]+|[0-9]+\.[0-9])")
_ISO_DATE: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}(?:[T ][0-9]{2}:[0-9:.]+(?:Z|[+-][0-9:]+)?)?")


class AmbiguousInput(Exception):
    """An ambiguity that only the user can resolve; the message names the option to use."""


@dataclass(frozen=True, slots=True)
class Conventions:
    """The number and date conventions that the user specified.

    mark           the decimal mark, '.' or ','
    order          the order of day, month and year: a key of `dates.ORDERS`
    marks, orders  the same for individual columns, by name
    first_year     two-digit years fall in the hundred years starting with this one
    point          the file format uses decimal points, so "1.234" in a string is not ambiguous
    day_zero       the epoch of the file's serial dates
    """

    mark: str | None = None
    order: str | None = None
    marks: Mapping[str, str] = field(default_factory=dict)
    orders: Mapping[str, str] = field(default_factory=dict)
    first_year: int | None = None
    point: bool = False
    day_zero: datetime = dates.SERIAL_ZERO

    @property
    def column_names(self) -> list[str]:
        return [*self.marks, *self.orders]

    def in_lower_case(self) -> Conventions:
        """Return the conventions with the column names that `mark_for` and `order_for` look up."""
        marks, orders = ({name.lower(): value for name, value in given.items()} for given in (self.marks, self.orders))
        return replace(self, marks=marks, orders=orders)

    def mark_for(self, column: Column) -> str | None:
        return self.marks.get(column.name.lower(), self.mark)

    def order_for(self, column: Column) -> str | None:
        return self.orders.get(column.name.lower(), self.order)


@dataclass(slots=True)
class Notation:
    """The dates of a column that use the same separator.

    orders     the field orders in which all of these dates are valid
    ambiguous  the dates whose value depends on the order
    """

    orders: frozenset[str] = frozenset(dates.ORDERS)
    seen: Occurrences = field(default_factory=Occurrences)
    ambiguous: Occurrences = field(default_factory=Occurrences)


@dataclass(slots=True)
class Column:
    """Statistics of the values of one column that have been read so far."""

    name: str
    is_unnamed: bool = False  # the name is a generated one
    is_existing: bool = False  # the table has this column already, so --type cannot change its type
    may_be_text: bool = True  # no other type is required of it
    is_declared_text: bool = False
    kinds: dict[str, Occurrences] = field(default_factory=lambda: {kind: Occurrences() for kind in _KINDS})
    missing: Occurrences = field(default_factory=Occurrences)
    empty: Occurrences = field(default_factory=Occurrences)  # strings without a visible character, as opposed to empty cells
    error: Occurrences = field(default_factory=Occurrences)
    longest: int = 0
    recent: dict[object, Occurrences] = field(default_factory=dict)  # cache: the counter of each classified value

    # Texts.
    declared: Occurrences = field(default_factory=Occurrences)  # declared as text, though they read as something else
    documents: Occurrences = field(default_factory=Occurrences)
    encoded: Occurrences = field(default_factory=Occurrences)  # JSON strings that hold an object or array
    json_dates: Occurrences = field(default_factory=Occurrences)
    hard_spaces: Occurrences = field(default_factory=Occurrences)
    formula: Occurrences = field(default_factory=Occurrences)

    # Numbers.
    marks: dict[str, Occurrences] = field(default_factory=dict)  # by the form of `numbers.FORMS`
    styled: Occurrences = field(default_factory=Occurrences)  # with a unit, a sign or other decoration
    units: set[str] = field(default_factory=set)
    bare: bool = False  # some numbers have no decoration
    whole: int = 0  # digits before the decimal mark; 1,234 and 1.234 are not counted here
    fraction: int = 0
    cents: bool = False  # a fraction other than .0
    beyond_double: Occurrences = field(default_factory=Occurrences)
    code: Occurrences = field(default_factory=Occurrences)  # digits that are no number: 007, 10.0.0.1
    plus: Occurrences = field(default_factory=Occurrences)  # +49 is a code, unless the column is `signed`
    signed: bool = False
    like_code: bool = True  # all of them match `_LIKE_CODE`
    exponent_code: Occurrences = field(default_factory=Occurrences)  # 12E3
    quantities: bool = False  # some are neither plain digits nor such a code
    spellings: dict[str, str] = field(default_factory=dict)  # of fractions, by their digits without trailing zeros
    serial: str = ""  # the first one that may be a spreadsheet's day
    shortened: Occurrences = field(default_factory=Occurrences)  # 1.23457E+15
    scales: dict[str, set[int]] = field(default_factory=dict)  # the lengths of the fractions, by mark
    padded: dict[str, Occurrences] = field(default_factory=dict)  # 1.10, by mark
    respelled: Occurrences = field(default_factory=Occurrences)  # 1.10 beside 1.1

    # Dates and times.
    orders: dict[str, Occurrences] = field(default_factory=dict)  # of dates that can be read in one order only
    open_dates: Occurrences = field(default_factory=Occurrences)  # in several
    open_orders: frozenset[str] = frozenset(dates.ORDERS)
    year_first: bool = False  # some date proves that the year comes first
    notations: dict[str, Notation] = field(default_factory=dict)  # by mark
    short_years: Occurrences = field(default_factory=Occurrences)
    future: dict[str, Occurrences] = field(default_factory=dict)  # two-digit years that would lie ahead, by order
    doubtful: Occurrences = field(default_factory=Occurrences)  # 10-11-12 and 10.11.12, which may be part numbers and versions
    versions: Occurrences = field(default_factory=Occurrences)  # 1.2.10
    year_versions: Occurrences = field(default_factory=Occurrences)  # 2024.1.2
    zoned: Occurrences = field(default_factory=Occurrences)
    unzoned: Occurrences = field(default_factory=Occurrences)
    has_time: bool = False
    lacks_time: bool = False
    digits: int = 0  # of fractions of a second
    no_seconds: Occurrences = field(default_factory=Occurrences)

    @property
    def is_text(self) -> bool:
        """Return whether the column is stored as text, whatever values follow."""
        is_code = bool(self.code.count and self.kinds["number"].count)
        return self.may_be_text and (self.is_declared_text or is_code or self.count >= _SETTLED and self.kind() == "text")

    @property
    def has_iso_dates(self) -> bool:
        return _ISO_DATE.fullmatch(self.kinds["date"].value) is not None

    def usual(self) -> blocks.Usual:
        """Return the values that are like those seen so far, and so cannot change the column's type."""
        if self.is_text:
            return blocks.Usual(chars=next(chars for chars in (*TEXT_SIZES, self.longest) if chars >= self.longest))
        kind = self.kind() if self.count >= _SETTLED else ""
        if kind == "date" and self.has_iso_dates:
            zones = [*[""] * bool(self.unzoned.count), *[r"Z|\+00:00"] * bool(self.zoned.count)]
            times = [*[""] * self.lacks_time, *[f"[ T]{blocks.clock(self.digits)}(?:{'|'.join(zones)})"] * self.has_time]
            return blocks.Usual(f"{blocks.DAY}(?:{'|'.join(times)})")
        if kind != "number" or self.styled.count or self.like_code or self.exponent_code.count:
            return blocks.ANY
        forms, fractions = [], []
        for mark, name in ((".", "point"), (",", "comma")):
            shown, scales = {".": r"\.", ",": "#"}[mark], self.scales.get(mark, ())
            zeros = "" if mark in self.padded or self.signed else rf"(?:(?<!0)|(?<={shown}0))"
            if f"either_{name}" in self.marks:
                forms.append(rf"[1-9][0-9]{{0,2}}{shown}[0-9]{{3}}{zeros}")
            if name in self.marks and scales:
                digits = f"[0-9]{{{1 if len(scales) > 1 else min(scales)},{max(scales)}}}+" if self.cents else "0"
                fractions.append(shown + digits + zeros)
        forms.insert(0, f"(?:[1-9][0-9]{{0,{max(self.whole - 1, 0)}}}+|0)(?:{'|'.join([*fractions, ''])})")
        return blocks.Usual(f"-?+(?:{'|'.join(forms)})")

    def see_all(self, cells: Cells | None, block: blocks.Block) -> None:
        """See a column of a block, whose cells are None if they are the usual ones."""
        if cells is None:
            self.kinds[self.kind()].count += block.size
        elif self.is_text:
            self.longest = max(self.longest, max(map(len, filter(None, cells)), default=0))
        else:
            counts = Counter(cells)
            places = (
                {} if counts.keys() - {None} <= self.recent.keys() else dict(zip(cells[::-1], block.lines[::-1], strict=True))
            )
            for cell, count in counts.items():
                if cell is not None:
                    self.see(places.get(cell, 0), cell.replace('""', '"'), count)

    def see(self, line: int, value: str, count: int = 1) -> None:
        key = value if type(value) is str else (type(value), value)
        seen = self.recent.get(key)
        if seen is not None:
            seen.count += count
            return
        self.longest = max(self.longest, len(value))
        if "\xa0" in value:
            self.hard_spaces.add(line, value)
        if not value or value.isspace():
            seen = self.empty
        else:
            seen = self._kind_of(line, value) if key is value else self._declared(line, value)
        seen.add(line, value)
        seen.count += count - 1
        if not self.serial and len(value) >= 5 and value[5:6] in ("", ".", ",") and dates.is_serial(value):
            self.serial = value
        if len(self.recent) < CACHED_MAX and len(value) < TEXT_CHARS:
            self.recent[key] = seen

    def _declared(self, line: int, value: str) -> Occurrences:
        if isinstance(value, Document):
            return self.documents
        if isinstance(value, Number):
            self.bare, self.like_code, self.signed = True, False, True
            self._measure(line, value, numbers.number(value, "."))
            return self.kinds["number"]
        if isinstance(value, Code):
            self.code.add(line, value)
            self._measure(line, value, numbers.number(value.number, "."))
            if dates.moment(value) or dates.clock(value):  # a date or time column reads the text that the format shows
                self._other(line, value)
            return self.kinds["text"]
        if is_encoded(value):
            self.encoded.add(line, value)
        seen = self._kind_of(line, value)
        if seen is self.error:
            return self.kinds["text"]
        if seen is self.kinds["date"] and isinstance(value, JsonString) and _ISO_DATE.fullmatch(value):
            self.json_dates.add(line, value)
        elif seen is not self.kinds["text"] and seen is not self.missing:
            self.declared.add(line, value)
        return seen

    def _kind_of(self, line: int, value: str) -> Occurrences:
        """Classify the value and record its properties; return the counter for its kind."""
        if value.isdigit() and value.isascii() and value[0] != "0" and len(value) <= numbers.DOUBLE_DIGITS:
            self.whole, self.bare, self.like_code = max(self.whole, len(value)), True, False
            return self.kinds["number"]
        match = numbers.FORMS.fullmatch(value)
        if match is not None:
            self.bare = True
            return self._number(line, value, match.lastgroup or "")
        if value[0] == "'" and not isinstance(value, Text) and FORMULA_TEXT.match(value):
            self.formula.add(line, value)
        elif value[0] in "0123456789" or len(value) < TEXT_CHARS or dates.may_begin(value[:3].lower()):
            seen = self._other(line, value)
            if seen is not self.kinds["text"]:
                return seen
        bare = value.strip()
        if bare != value and (numbers.FORMS.fullmatch(bare) or numbers.stripped(bare)[0]):
            self._kind_of(line, bare)  # a numeric column reads it without the spaces, and needs its mark and unit
        return self.kinds["text"]

    def _number(self, line: int, value: str, form: str) -> Occurrences:
        self.like_code = self.like_code and _LIKE_CODE.fullmatch(value) is not None
        self.signed = self.signed or value[0] == "-"
        if form == "exponent" and _EXPONENT_CODE.fullmatch(value):
            self.exponent_code.add(line, value)
        elif not value.isdigit():
            self.quantities = True
        if "E" in value and _SHORTENED.fullmatch(value):
            self.shortened.add(line, value)
        if form not in self.marks:
            self.marks[form] = Occurrences()
        self.marks[form].add(line, value)
        if not form.startswith("either"):
            self._measure(line, value, numbers.number(value, numbers.MARKS.get(form, ".")))
        if fraction := _FRACTION.fullmatch(value):
            mark, digits = fraction.groups()
            self.scales.setdefault(mark, set()).add(len(digits))
            if digits[-1] == "0" and digits.strip("0"):
                self.padded.setdefault(mark, Occurrences()).add(line, value)
        if form in ("point", "either_point") and len(self.spellings) < RECENT_MAX and value.replace(".", "").isdigit():
            shortest = value.rstrip("0")
            if shortest[-1] != "." and self.spellings.setdefault(shortest, value) != value:
                self.respelled.add(line, f"{self.spellings[shortest]} and {value}")
        return self.kinds["number"]

    def _measure(self, line: int, value: str, literal: str) -> None:
        whole, _, fraction = literal.lstrip("-").partition(".")
        self.whole = max(self.whole, len(whole))
        if fraction:
            self.fraction = max(self.fraction, len(fraction))
            self.cents = self.cents or fraction != "0"
        if not self.beyond_double.count and not numbers.fits_double(literal):
            self.beyond_double.add(line, value)

    def _other(self, line: int, value: str) -> Occurrences:
        lowered = value.lower()
        if lowered in MISSING:
            return self.missing
        if lowered in TRUTH:
            return self.kinds["truth"]
        if value[0].isalpha() and not dates.may_begin(lowered) and not numbers.CURRENCY.match(value):
            return self.kinds["text"]
        if _ERROR.fullmatch(value):
            return self.error
        moment = dates.moment(value)
        if moment is not None:
            return self._date(line, value, moment)
        clock = dates.clock(value)
        if clock is not None:
            self.digits = max(self.digits, len(clock.partition(".")[2]))
            if value.count(":") == 1 and value[-1].isdigit():
                self.no_seconds.add(line, value)
            return self.kinds["time"]
        return self._styled_number(line, value)

    def _styled_number(self, line: int, value: str) -> Occurrences:
        number, unit = numbers.stripped(value)
        match = numbers.FORMS.fullmatch(number)
        if match is not None:
            if value[0] == "+" and value[1:].isdigit():
                self.plus.add(line, value)
            elif value[0] == "+":
                self.signed = True
            self.styled.add(line, value)
            self.units.add(unit)
            return self._number(line, number, match.lastgroup or "")
        padded = _LEADING_ZERO.fullmatch(value)
        if padded is not None:
            self._measure(line, value, f"{padded[1]}.{padded[2] or 0}")
        if padded is not None or value.isdigit() or _ADDRESS.fullmatch(value):
            self.code.add(line, value)
        return self.kinds["text"]

    def _date(self, line: int, value: str, moment: dates.ParsedDate) -> Occurrences:
        self.has_time = self.has_time or moment.has_time
        self.lacks_time = self.lacks_time or not moment.has_time
        self.digits = max(self.digits, moment.digits)
        (self.zoned if moment.zoned else self.unzoned).add(line, value)
        if moment.short_year:
            self.short_years.add(line, value)
            for order in moment.orders:
                if moment.year(order) > _THIS_YEAR:
                    self.future.setdefault(order, Occurrences()).add(line, value)
            if re.fullmatch(r"[0-9.-]+", value):
                self.doubtful.add(line, value)
            if re.fullmatch(r"[0-9]\.[0-9.]+|[0-9]+\.[0-9]\.[0-9]+", value):
                self.versions.add(line, value)
        elif _YEAR_VERSION.fullmatch(value):
            self.year_versions.add(line, value)
        if moment.mark:
            self.year_first = self.year_first or moment.proves_year_first
            notation = self.notations.setdefault(moment.mark, Notation())
            notation.orders &= frozenset(moment.orders)
            notation.seen.add(line, value)
            if moment.is_ambiguous:
                notation.ambiguous.add(line, value)
                self.open_dates.add(line, value)
        if len(moment.orders) > 1:
            self.open_orders &= frozenset(moment.orders)
        elif moment.orders[0]:
            self.orders.setdefault(moment.orders[0], Occurrences()).add(line, value)
        return self.kinds["date"]

    @property
    def count(self) -> int:
        """Return the number of values, excluding NULL markers."""
        return sum(seen.count for seen in self.kinds.values()) + self.error.count + self.documents.count

    @property
    def uneven_zeros(self) -> Occurrences | None:
        """Return the values whose trailing zeros may have a meaning, as in 3.9 and 3.10, because they pad to no common length."""
        return next((seen for mark, seen in self.padded.items() if len(self.scales[mark]) > 1 and not self.signed), None)

    def kind(self) -> str:
        """Return the kind of most values, or 'text' if too many are of another kind."""
        total = self.count
        best = max(_KINDS, key=lambda kind: self.kinds[kind].count)
        others = total - self.kinds[best].count
        return "text" if not total or others and (others * _FEW > total and others > 1 or total < 3) else best

    @property
    def is_margin(self) -> bool:
        """Return whether the column has neither a name nor a value, so that it is a margin beside the table."""
        return self.is_unnamed and not self.longest

    def slips(self, kind: str) -> list[Occurrences]:
        """Return the values that are not of this kind."""
        others = [seen for other, seen in self.kinds.items() if other != kind] if kind != "text" else []
        return [seen for seen in (self.error, *others) if seen.count]


def is_encoded(value: str) -> bool:
    """Check whether a cell is a JSON string that holds the text of an object or array."""
    if not isinstance(value, JsonString) or value[:1] not in ("{", "["):
        return False
    try:
        json.loads(value)
    except ValueError, RecursionError:
        return False
    return True


def only_dashes(cells: Iterable[str | None]) -> bool:
    """Return whether several cells hold a NULL marker, at least one of them a dash, and all others are empty."""
    given = [cell for cell in cells if cell]
    has_dash = any(cell.startswith("-") for cell in given)
    return len(given) > 1 and has_dash and all(cell.lower() in MISSING and type(cell) is not JsonString for cell in given)
