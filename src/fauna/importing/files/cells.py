"""The cell types that file readers produce, and the record of the values that they changed or skipped.

A cell is a string, or None if it is empty.  A subclass of `str` carries the type that the source declares for the cell.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

Cells = list[str | None]
MISSING: Final = frozenset({"null", "n/a", "na", "#n/a", "nan", "none", "nil", "-", "--", "?", "."})
"""Markers that mean NULL in numeric, date and boolean columns."""


class Text(str):
    """A cell that the source declares to be text."""

    __slots__ = ()


class JsonString(Text):
    """A JSON string.  JSON has no type for dates, so a column of ISO 8601 strings is a column of dates."""

    __slots__ = ()


class Document(Text):
    """A JSON object or array."""

    __slots__ = ()


class Code(Text):
    """A number that a workbook shows with leading zeros, as it is shown.  A numeric column takes `number` instead."""

    number: str

    def __new__(cls, shown: str, number: str) -> Code:
        code = super().__new__(cls, shown)
        code.number = number
        return code


class Number(str):
    """A cell that the source declares to be a number, written with a decimal point and without grouping."""

    __slots__ = ()


class LineRange(int):
    """The number of the first line of a row that continues to the line `last`."""

    last: int

    def __new__(cls, first: int, last: int) -> LineRange:
        lines = super().__new__(cls, first)
        lines.last = last
        return lines


@dataclass(frozen=True, slots=True)
class Malformed:
    """A row that cannot be read.  If only some places are `unreadable`, `cells` holds the others."""

    why: str
    cells: Cells | None = None
    unreadable: frozenset[int] = frozenset()


@dataclass(slots=True)
class Occurrences:
    """A count of similar values, with the first one as an example."""

    count: int = 0
    line: int = 0
    value: str = ""

    def add(self, line: int, value: str) -> None:
        if not self.count:
            self.line, self.value = line, value
        self.count += 1

    def __str__(self) -> str:
        more = f" and {self.count - 1:,} more" if self.count > 1 else ""
        return f"line {self.line}: {self.value[:40]!r}{more}"


class Notices:
    """Counts, by kind, of the values changed or skipped from line `first` on."""

    def __init__(self, first: int = 0) -> None:
        self.first = first
        self._seen: dict[str, Occurrences] = {}

    def add(self, what: str, line: int, value: str) -> None:
        if line >= self.first:
            if what not in self._seen:
                self._seen[what] = Occurrences()
            self._seen[what].add(line, value)

    def notes(self) -> list[str]:
        return [f"{what} ({seen})" for what, seen in self._seen.items()]
