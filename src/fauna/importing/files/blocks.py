"""Runs of usual rows, which PCRE2's compiled patterns check and rewrite as SQL without making an object of each cell.

This is a fast path: a row that the pattern does not list is read cell by cell, with the same result.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, lru_cache
from itertools import accumulate
from typing import Any, Final, NamedTuple

import pcre2

from fauna.importing.files.cells import MISSING, Cells

DAY: Final = (
    r"(?:[1-9][0-9]{3}-(?:(?:0[1-9]|1[0-2])-(?:0[1-9]|1[0-9]|2[0-8])|(?:0[13-9]|1[0-2])-(?:29|30)|(?:0[13578]|1[02])-31)"
    r"|[1-9][0-9](?:0[48]|[2468][048]|[13579][26])-02-29)"
)
_REPEAT_MAX: Final = 65_535
_NULL: Final = "\1"
_SPACE: Final = r"[\s\x1c-\x1f]"
Converters = Mapping[int, Mapping[Any, str]]
"""For the place of each column to write, the literal of each of its cells."""


class Usual(NamedTuple):
    """The cells of a column that need no further look.

    value  the pattern of a number or a date, with # for a decimal comma; "" for text
    tail   the pattern of a fraction or time of day that is not written as in SQL, with one group for its digits
    chars  the greatest length of a text
    """

    value: str = ""
    tail: str = "()"
    chars: int = 0


ANY: Final = Usual()
"""Any cell, which its reader must then examine."""


def clock(digits: int) -> str:
    """Return the pattern of a time of day with up to so many significant fractional digits."""
    return rf"(?:[01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9](?:\.(?=[0-9]{{1,6}}(?![0-9]))[0-9]{{0,{digits}}}+0*+)?+"


@dataclass
class Block:
    """Rows by column.  Quotes in cells are doubled, as in CSV and SQL.  `usual` is what the cells have matched."""

    first: int
    size: int
    usual: Sequence[Usual]
    columns: Sequence[Cells] = ()

    @cached_property
    def lines(self) -> Sequence[int]:
        return range(self.first, self.first + self.size)

    def cells(self, places: Sequence[int]) -> list[Cells]:
        return [self.columns[place] for place in places]

    def rows(self) -> Iterator[tuple[int, Cells]]:
        for line, *cells in zip(self.lines, *self.cells(range(len(self.usual))), strict=True):
            yield line, [cell and cell.replace('""', '"') for cell in cells]

    def sql(self, converters: Converters) -> str:
        """Return the literals of the rows, with `),(` between the rows."""
        columns = [map(known.__getitem__, self.columns[place]) for place, known in converters.items()]
        return "),(".join(map(",".join, zip(*columns, strict=True)))


class _Matched(Block):
    """Rows of delimited text that match `row`."""

    def __init__(self, text: str, first: int, usual: Sequence[Usual], row: Any) -> None:
        self._text, self._row = text, row
        super().__init__(first, text.count("\n"), usual)  # too many if cells span lines, until `sql` has counted

    @cached_property
    def lines(self) -> Sequence[int]:
        rows = self._row.sub("$0\0", self._text).split("\0")[:-2]
        return list(accumulate([row.count("\n") for row in rows], initial=self.first))

    def cells(self, places: Sequence[int]) -> list[Cells]:
        template = "".join(f"${{{3 * place + 1}:-{_NULL}}}\0" for place in places)
        found = [None if cell == _NULL else cell for cell in self._row.sub(template, self._text).split("\0")] if places else []
        return [found[at : -1 : len(places)] for at in range(len(places))]

    def sql(self, converters: Converters) -> str:
        template = ",".join(_literal(self.usual[place], 3 * place + 1) for place in converters)
        text, self.size = self._row.subn(template + "),(", self._text)
        assert text.endswith("),(")
        parts = text[:-3].split("\0") if "\0" in text else [text[:-3]]
        others = [known for place, known in converters.items() if self.usual[place] is ANY]
        for at, known in enumerate(others):
            cells = slice(2 * at + 1, None, 2 * len(others))
            parts[cells] = [known[None if cell == _NULL else cell] for cell in parts[cells]]
        return "".join(parts)


def _literal(usual: Usual, group: int) -> str:
    """Return the substitution for a cell.  One that needs conversion is left between NUL characters."""
    if usual is ANY:
        return f"\0${{{group}:-{_NULL}}}\0"
    is_quoted = not usual.value or usual.value.startswith(DAY)
    if usual.tail == ANY.tail:
        return f'${{{group}:+"${group}":NULL}}' if is_quoted else f"${{{group}:-NULL}}"
    quote, joint = ('"', " ") if is_quoted else ("", ".")
    return f"${{{group}:+{quote}${group + 1}${{{group + 2}:+{joint}${group + 2}}}{quote}:NULL}}"


def split(
    text: str, first: int, usual: tuple[Usual, ...], delimiter: str, *, quotes: bool, quotes_all: bool
) -> tuple[Block | None, int]:
    """Return the usual rows with which `text` begins, and their length.  The last row is never among them."""
    if "\0" in text or _NULL in text:
        return None, 0
    row, run = _patterns(usual, delimiter, quotes, quotes_all)
    end = run.search(text).end() if run else 0
    return _Matched(text[:end], first, usual, row) if end else None, end


@lru_cache(maxsize=16)
def _patterns(usual: tuple[Usual, ...], delimiter: str, quotes: bool, quotes_all: bool) -> tuple[Any, Any]:
    """Return the patterns of a row and of a run of rows; None if there are too many columns."""
    checked = _row(usual, delimiter, quotes, quotes_all)
    row = _row([each._replace(chars=0) for each in usual], delimiter, quotes, quotes_all)  # the run has checked the lengths
    try:
        return pcre2.compile(row), pcre2.compile(rf'\A(?:{checked}(?![\s"{re.escape(delimiter)}]*+\z))*+')
    except pcre2.LibraryError:
        return None, None


def _row(usual: Sequence[Usual], delimiter: str, quotes: bool, quotes_all: bool) -> str:
    """Return the pattern of a row, with three groups for each cell: all of it, its value and its tail."""
    cells, between = [], re.escape(delimiter)
    for value, tail, chars in usual:
        nulls = [r"\\N", *['""'] * (quotes and (quotes_all or bool(value))), ""]
        if value:
            quoted, bare = (f"({value}){tail}".replace("#", mark) for mark in (",", "(?!)" if delimiter == "," else ","))
            nulls.append(f"(?i:{'|'.join(map(re.escape, sorted(MISSING)))})")
        else:
            size, start = min(chars, _REPEAT_MAX) or "", "(?!')" * bool(chars)  # an apostrophe may guard a formula
            ends_in_time = rf'(?=(?s:.{{0,{min(chars, _REPEAT_MAX) - 1}}}?)(?<!")(?:"")?"(?!"))' * bool(chars)
            quoted = rf'{start}([^"]{{{int(quotes_all)},{size}}}+(?!"")|{ends_in_time}[^"]*+(?:""[^"]*+)++)()'
            quoted = quoted.replace('[^"]', r'[^"\t]') if delimiter == "\t" else quoted  # it may be rows between inch marks
            bare = rf'{start}(?!{_SPACE}|\\N)([^"{between}\r\n]{{1,{size}}}+)(?<!{_SPACE})()'
        forms = [*[f'"({quoted})"'] * quotes, f"({bare})", *nulls]
        cells.append(rf"(?>(?|{'|'.join(forms)})(?![^{between}\r\n]))")
    return rf'(?!["{between}]*+[\r\n]){between.join(cells)}\r?\n'
