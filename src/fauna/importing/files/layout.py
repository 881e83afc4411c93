"""Detection of the table within a file that may also have titles, margins and empty rows."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Final

from fauna.catalog.literals import NAME_MAX
from fauna.importing.files import dates, numbers
from fauna.importing.files.cells import MISSING, Cells, Document, Malformed
from fauna.link.exceptions import InterfaceError

COLUMNS_MAX: Final = 4096
_EMPTY_COLUMNS_MAX: Final = 16  # a spreadsheet may pad its rows to thousands of cells
_WORD_VALUES: Final = MISSING | {"inf", "-inf", "infinity", "-infinity"}
_FENCE: Final = "`" * 3
_SIGNS_OF_DATA: Final = (re.compile(r"\d"), re.compile(r"@|://|^[\[{]"))
_COMMENT: Final = re.compile(r"# (?!of )")


@dataclass(frozen=True, slots=True)
class Layout:
    """The position and column names of the table in a file.

    names    the unique column names
    header   the line of the header; 0 if there is none
    first    the line of the first data row
    above    the text above the table
    fenced   the table is inside a Markdown code fence
    renamed  the names that had to be changed, each as `old is new`
    written  the names exactly as the file has them
    dubious  the detected header may be a row instead
    """

    names: tuple[str, ...]
    header: int
    first: int
    above: tuple[str, ...]
    fenced: bool = False
    renamed: tuple[str, ...] = ()
    written: tuple[str, ...] = ()
    dubious: bool = False

    @property
    def width(self) -> int:
        return len(self.names)

    def preferring(self, wanted: Collection[str]) -> Layout:
        """Give a wanted name to the column that spells it exactly, instead of an earlier one with another letter case."""
        names, renamed = list(self.names), list(self.renamed)
        places = {name.lower(): place for place, name in enumerate(names)}
        for place, written in enumerate(self.written):
            other, change = places.get(written.lower(), place), _renaming(written, names[place])
            if written in wanted and written not in names and other != place and change in renamed:
                renamed[renamed.index(change)] = _renaming(names[other], names[place])
                names[place], names[other] = written, names[place]
        return replace(self, names=tuple(names), renamed=tuple(renamed))

    def shared_name(self) -> str:
        """Return a name that several columns have once it is cut to the length that a server allows, or ""."""
        counts = Counter(" ".join(name.split())[:NAME_MAX].lower() for name in self.written)
        return next((name for name, count in counts.items() if name and count > 1), "")

    def notes(self) -> list[str]:
        more = f" and {len(self.above) - 3:,} more" if len(self.above) > 3 else ""
        above = (
            f"lines above the table are left out: {'; '.join(self.above[:3])}{more}; --header-line N selects another header row"
        )
        renamed = (
            f"columns were renamed, because names must be unique, singly spaced, at most {NAME_MAX} characters long and "
            f"without a comment sign: {'; '.join(self.renamed)}; options use the new names and ignore letter case"
        )
        fences = f"lines that begin with {_FENCE} are left out as Markdown code fences"
        notes = {above: self.above, renamed: self.renamed, fences: self.fenced}
        return [note for note, applies in notes.items() if applies]


Numbered = Sequence[tuple[int, Cells | Malformed]]


def filled(cells: Cells | Malformed) -> int:
    """Return the number of cells up to the last non-empty one."""
    if isinstance(cells, Malformed):
        return 0
    count = len(cells)
    while count and cells[count - 1] is None:
        count -= 1
    return count


def is_fence(cells: Cells | Malformed) -> bool:
    """Return whether the row is a Markdown code fence."""
    return not isinstance(cells, Malformed) and filled(cells) == 1 and str(cells[0]).startswith(_FENCE)


def recognised(sample: Numbered, name: str, *, header: bool | int | None = None, titles: bool = True) -> Layout:
    """Find the table in the first rows.

    header  the user's override: whether there is a header row, or its line number
    titles  the format allows lines above the table
    """
    full = [(line, cells) for line, cells in sample if not isinstance(cells, Malformed) and filled(cells)]
    fenced = bool(full) and is_fence(full[0][1])
    if fenced:
        full = [(line, cells) for line, cells in full if not is_fence(cells)]
    if not full:
        broken = next((f"; line {line}: {cells.why}" for line, cells in sample if isinstance(cells, Malformed)), "")
        raise InterfaceError(0, f"{name}: the file contains no rows{broken}")
    rows = _Rows(full, name, no_header=header is False)
    top = rows.at_line(header) if header and header is not True else rows.top() if titles else 0
    line, cells = full[top]
    broken_above = [(each, row) for each, row in sample if each < line and isinstance(row, Malformed)]
    is_in_table = (
        not top or bool(broken_above) and any(at < broken_above[-1][0] and filled(row) >= rows.usual for at, row in full)
    )
    if broken_above and is_in_table and header in (None, True, False):  # the header, or a row: it is refused when it is read
        raise InterfaceError(0, f"{name}, line {broken_above[0][0]}: {broken_above[0][1].why}; --skip-lines leaves it out")
    above = (*(_shown(*row) for row in full[:top]), *(_shown(*row) for row in broken_above))
    if header if header is not None else rows.are_names(top):
        first = next((below for below, _ in sample if below > line), line + 1)
        width = max(filled(cells), rows.usual, min(len(cells), max(filled(row) for _, row in full[top:])))
        if width > 1:  # an unnamed last column that is empty so far may have values later
            width = max(width, min(width + _EMPTY_COLUMNS_MAX, *(len(row) for _, row in full[top:])))
        given = [*cells, *[None] * width][:width]
        dubious = header is None and not rows.differs_from_rows(top)
        if not _is_comment(given):
            return replace(named(given, line, first, above, fenced), dubious=dubious)
        found = named([_COMMENT.sub("", given[0] or "", 1), *given[1:]], line, first, above, fenced)
        renamed = f"{given[0]!r} is {found.names[0]}"
        return replace(found, renamed=(renamed, *found.renamed), written=(str(given[0]), *found.written[1:]), dubious=dubious)
    rows.check_titles(top)
    usual_cells = Counter(len(row) for _, row in full[top:]).most_common(1)[0][0]  # a longer row is malformed
    width = min(max(filled(row) for _, row in full[top:]), usual_cells)
    if width > 1 or header is False:  # a last column that is empty so far may have values later
        width = max(width, min(len(row) for _, row in full[top:]))
    return Layout(tuple(f"column_{number}" for number in range(1, width + 1)), 0, line if top else 0, above, fenced)


class _Rows:
    """The first non-empty rows of a file.

    usual  the most frequent position of a row's last value
    left   the number of empty columns to the left of the table
    """

    def __init__(self, rows: Sequence[tuple[int, Cells]], name: str, *, no_header: bool) -> None:
        self._lines = [line for line, _ in rows]
        self._rows = [cells for _, cells in rows]
        self._name = name
        self._no_header = no_header
        widths = Counter(map(filled, self._rows))
        self.usual = max(widths, key=lambda width: (widths[width], width))
        self.left = min(_first_value(cells) for cells in self._rows if filled(cells) >= self.usual)

    def at_line(self, line: int) -> int:
        if line not in self._lines:
            raise InterfaceError(0, f"{self._name}: --header-line {line}: no header row begins on this line")
        return self._lines.index(line)

    def top(self) -> int:
        """Return the index of the table's first row: the first dense one, or a sparse one directly above it."""
        wide = [index for index, cells in enumerate(self._rows) if filled(cells) >= self.usual]
        top = next((index for index in wide if self._is_dense(self._rows[index])), wide[0])
        while top and not self._is_certain_header(top) and self._belongs(top - 1):
            top -= 1
        return top

    def check_titles(self, top: int) -> None:
        """Refuse to skip lines above a table without a header if they look like its header and narrower rows."""
        above = self._rows[:top]
        if (
            top > 2
            and self._lines[top] - self._lines[0] == top
            and all(_count(row) > 1 and not _is_comment(row) for row in above)
        ):
            first, last = self._lines[0], self._lines[top - 1]
            raise InterfaceError(
                0, f"{self._name}: lines {first}-{last} have fewer cells than the rows below them; give all rows the same "
                f"number of cells, or leave these out with --skip-lines {first}-{last}"
            )  # fmt: skip

    def _is_dense(self, cells: Cells) -> bool:
        return _count(cells) * 2 > self.usual - self.left and not _is_comment(cells)

    def _is_certain_header(self, index: int) -> bool:
        """Return whether the row consists of names, one of which is above numbers or dates."""
        if not self.are_names(index):
            return False
        columns = [self._below(index, place) for place, cell in enumerate(self._rows[index]) if cell]
        return any(sum(map(_is_value, below)) * 2 > len(below) for below in columns)

    def _belongs(self, index: int) -> bool:
        """Return whether a row is the header or a data row of the table that continues below it."""
        cells, span = self._rows[index], self.usual - self.left
        count, texts = _count(cells), [cell for cell in cells if cell]
        if self._lines[index + 1] > self._lines[index] + 1 + sum(cell.count("\n") for cell in texts):
            return False
        if _is_comment(cells):
            return count == span > 1 and all(":" not in cell and len(cell.split()) <= 4 for cell in texts)
        names_below = self.are_names(index + 1)
        word = count == 1 and len(texts[0].split()) == 1
        if len(cells) < self.usual:
            if len(cells) == self.usual - 1 and names_below and (word or count > 1) and self.are_names(index):
                raise self._short_header(index)
            return False
        if count > 1:
            return count * 2 >= span or not names_below
        if _first_value(cells) > self.left:  # a title would stand on the left
            return span == 2 or not names_below
        if names_below:
            return word and (span == 2 or texts[0].islower())
        if word and span > 2 and not self._no_header and not _is_value(texts[0]) and not texts[0].islower():
            line = self._lines[index]
            raise InterfaceError(
                0, f"{self._name}, line {line}: {texts[0][:40]!r} may be a title (--skip-lines {line}), the header "
                f"(--header-line {line}) or a row (--no-header); give one of these options"
            )  # fmt: skip
        return word or _is_value(texts[0])

    def _short_header(self, index: int) -> InterfaceError:
        line = self._lines[index]
        return InterfaceError(
            0, f"{self._name}, line {line}: this row has one cell fewer than those below it. If it is a title, --skip-lines "
            f"{line} leaves it out; if it is the header, use --header-line {line}; if the delimiter is wrong, "
            "use --delimiter"
        )  # fmt: skip

    def _below(self, index: int, place: int) -> list[str]:
        return [cell for row in self._rows[index + 1 :] if place < len(row) and (cell := row[place])]

    def differs_from_rows(self, index: int) -> bool:
        """Return whether a row of names cannot be a row of data, because a word lacks what the values below it have."""
        cells = self._rows[index]
        is_lower = not any(cell[0].isupper() for cell in cells if cell)
        for place, cell in enumerate(cells):
            below = [each for each in self._below(index, place) if each.lower() not in _WORD_VALUES]
            if not cell or not below or cell.lower() in _WORD_VALUES or _shape(cell) or cell[0].isdigit():
                continue
            values = sum(_is_value(each) or _shape(each) is not None for each in below)
            if values * 2 > len(below) or is_lower and all(each[0].isupper() for each in below):
                return True
            if any(not sign.search(cell) and all(map(sign.search, below)) for sign in _SIGNS_OF_DATA):
                return True
        years = [int(cell) for cell in cells if cell and _shape(cell) == "year"]
        return _is_numbered(cells) or len(years) > 1 and all(one + 1 == other for one, other in pairwise(years))

    def are_names(self, index: int) -> bool:
        cells = self._rows[index]
        if self._no_header or any(isinstance(cell, Document) for cell in cells):
            return False
        if _is_numbered(cells):
            return True
        for place, cell in enumerate(cells):
            if not cell:
                continue
            shape = _shape(cell)
            if shape is None and _is_value(cell):
                return False
            if shape is not None and (below := self._below(index, place)) and all(_shape(each) == shape for each in below):
                return False
            if cells.count(cell) > 1 and cell in self._below(index, place):
                return False
        return True


def _is_numbered(cells: Cells) -> bool:
    """Return whether the row is the header that pandas writes for unnamed columns."""
    return len(cells) > 1 and cells == [None, *map(str, range(len(cells) - 1))]


def _count(cells: Cells) -> int:
    return len(cells) - cells.count(None)


def _first_value(cells: Cells) -> int:
    return next(place for place, cell in enumerate(cells) if cell is not None)


def _is_comment(cells: Cells) -> bool:
    return _COMMENT.match(cells[0] or "") is not None


def _shape(cell: str) -> str | None:
    """Classify the values that may also be names; they are names unless the column below has the same shape."""
    if cell.isdigit() and len(cell) == 4 and cell[:2] in ("18", "19", "20"):
        return "year"
    if cell.isdigit() and len(cell) > 1 and cell[0] == "0":
        return "code"
    if dates.clock(cell) is not None:
        return "time"
    return "amount" if numbers.FORMS.fullmatch(cell) is None and numbers.stripped(cell)[0] else None


def _is_value(cell: str) -> bool:
    """Return whether the cell is a number, a date or a boolean."""
    return numbers.FORMS.fullmatch(cell) is not None or dates.moment(cell) is not None or cell.lower() in ("true", "false")


def named(cells: Cells, header: int = 0, first: int = 1, above: tuple[str, ...] = (), fenced: bool = False) -> Layout:
    """Make a layout whose names a server accepts: not empty, not too long, and each once."""
    if len(cells) > COLUMNS_MAX:
        raise InterfaceError(0, f"the table has {len(cells):,} columns; the limit is {COLUMNS_MAX:,}")
    names: list[str] = []
    renamed: list[str] = []
    taken: set[str] = set()
    spaced = [" ".join((cell or "").replace("\0", " ").split()) for cell in cells]
    reserved = {name.lower() for name in spaced}  # a generated name must not displace one that the file has
    for number, (cell, own) in enumerate(zip(cells, spaced, strict=True), 1):
        given = own or f"column_{number}"
        name = base = given[:NAME_MAX].rstrip()
        again = 1
        while name.lower() in taken or name != own and name.lower() in reserved:
            again += 1
            name = f"{base[: NAME_MAX - 5]}_{again}"
        taken.add(name.lower())
        names.append(name)
        if name != (cell or given):
            renamed.append(_renaming(cell or "", name))
    return Layout(tuple(names), header, first, above, fenced, tuple(renamed), tuple(str(cell or "") for cell in cells))


def _renaming(written: str, name: str) -> str:
    return f"{written[:80]!r} is {name}"


def _shown(line: int, cells: Cells | Malformed) -> str:
    if isinstance(cells, Malformed):
        return f"line {line}, which cannot be read"
    return f"line {line}: {' '.join(filter(None, cells))[:40]!r}"
