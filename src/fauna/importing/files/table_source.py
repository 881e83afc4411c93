"""A tabular file of any format, as rows of cells that can be read repeatedly."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Final

from fauna.importing.files import dates, delimited, json_rows, layout, workbook
from fauna.importing.files.cells import Cells, LineRange, Malformed, Notices
from fauna.importing.files.delimited import DELIMITERS
from fauna.importing.files.text_file import TextFile, text_file
from fauna.link.exceptions import InterfaceError

SAMPLE_ROWS: Final = 200
_MARKUP: Final = re.compile(r"\s*<(?:\?xml|!doctype|html|table)\b", re.IGNORECASE)
_SHORT_HEADER: Final = (
    "rows have more cells than the header, whose names go to the first columns; if the first column holds row labels, as R and "
    "pandas can write them, the columns are shifted: add a name for it to the header"
)
BadRowCallback = Callable[[int, str], None]
Read = Callable[[Notices], Iterator[tuple[int, Cells | Malformed]]]


@dataclass(frozen=True, slots=True)
class SourceOptions:
    """The user's options for a file's format.  None means that the setting is detected.

    header       whether there is a header row, or its line number
    skipped      lines whose rows are skipped
    sheet        the sheet of a workbook
    rows         the member of a JSON object that holds the rows
    quotes       False if quotes are ordinary characters
    backslashes  one of `delimited.BACKSLASHES`
    """

    encoding: str | None = None
    delimiter: str | None = None
    header: bool | int | None = None
    skipped: frozenset[int] = frozenset()
    sheet: str | None = None
    rows: str | None = None
    quotes: bool = True
    backslashes: str | None = None

    def unused(self, form: str, *used: str) -> tuple[str, ...]:
        """Return notes on the format-specific options other than `used`."""
        given = {
            "--encoding": self.encoding, "--delimiter": self.delimiter, "--no-quotes": not self.quotes,
            "--backslashes": self.backslashes, "--sheet": self.sheet, "--rows": self.rows,
        }  # fmt: skip
        return tuple(f"{option} does not apply to {form}" for option, value in given.items() if value and option not in used)


@dataclass(frozen=True, slots=True)
class TableSource:
    """An opened tabular file.

    read        yields all rows, each with the number of its first line
    recognised  the detected format, for the report
    declares    the format declares the types of its cells
    skipped     lines whose rows are skipped
    quotes_all  every cell is quoted, so an empty string and NULL look the same
    cut_short   rows end at their last non-empty cell
    left_out    parts of the file that are not imported
    notes       doubts about the detected format
    day_zero    the epoch of the file's serial dates
    sparse      a row may omit any column, as a JSON object does
    is_json     numbers in its strings have decimal points, unless a value shows otherwise
    ignored     the places of the columns that are not imported
    """

    name: str
    read: Read
    layout: layout.Layout
    recognised: dict[str, str]
    declares: bool = False
    skipped: frozenset[int] = frozenset()
    quotes_all: bool = False
    cut_short: bool = False
    left_out: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    day_zero: datetime = dates.SERIAL_ZERO
    sparse: bool = False
    is_json: bool = False
    ignored: frozenset[int] = frozenset()

    def widened(self, width: int) -> TableSource:
        """Add empty columns to a sheet without a header, because a workbook does not store those at the end of its rows."""
        if not self.cut_short or width <= self.layout.width:
            return self
        note = f"the sheet has values in {self.layout.width} columns and the table has {width}; the others are read as empty"
        return replace(self, layout=replace(self.layout, names=layout.named([None] * width).names), notes=(*self.notes, note))

    def rows(self, bad: BadRowCallback, notices: Notices) -> Iterator[tuple[int, Cells]]:
        """Yield the rows that have the table's width, and report the others to `bad`."""
        width, first, skipped, fenced = self.layout.width, self.layout.first, self.skipped, self.layout.fenced
        header_cells = width
        for line, cells in self.read(notices):
            if line == self.layout.header and not isinstance(cells, Malformed):
                header_cells = len(cells)
            if skipped and isinstance(line, LineRange):
                self._check_skipped(line, notices)
            if line in skipped:
                shown = "" if isinstance(cells, Malformed) else " ".join(filter(None, cells))
                notices.add("rows are left out by --skip-lines", line, shown)
                continue
            if line < first:
                continue
            if isinstance(cells, Malformed):
                if cells.cells is None or not cells.unreadable <= self.ignored:
                    bad(line, cells.why)
                    continue
                cells = cells.cells
            if self.quotes_all and "" in cells:
                cells = [cell or None for cell in cells]
                if cells.count(None) == len(cells):
                    notices.add(delimited.EMPTY_ROWS, line, "")
                    continue
                notices.add('every cell is quoted, so "" is read as NULL', line, "")
            if fenced and layout.is_fence(cells):
                continue
            if header_cells < width and any(cells[header_cells:width]):
                notices.add(_SHORT_HEADER, line, " | ".join(filter(None, cells)))
            if len(cells) != width:
                if self.cut_short:
                    cells = cells + [None] * (width - len(cells))
                if layout.filled(cells) > width or len(cells) < width:
                    bad(line, f"expected {width} cells, got {len(cells)}")
                    continue
                if width == 1:
                    notices.add("a delimiter after the only column is removed; --delimiter chooses another", line, "")
                elif len(cells) > header_cells and not self.cut_short:
                    what = "empty cells after the last column are ignored; check whether an unquoted delimiter has split a value"
                    notices.add(what, line, " | ".join(filter(None, cells)))
                cells = cells[:width]
            yield line, cells

    def _check_skipped(self, row: LineRange, notices: Notices) -> None:
        """Refuse to skip only a later part of a row, and report lines that are skipped with their row's first one."""
        later = range(row + 1, row.last + 1)
        if row in self.skipped and not self.skipped.issuperset(later):
            notices.add("--skip-lines leaves out all lines of a row", max(row, self.layout.first), f"lines {row}-{row.last}")
        elif row not in self.skipped and not self.skipped.isdisjoint(later):
            raise InterfaceError(
                0, f"{self.name}: lines {row}-{row.last} are one row, which cannot be skipped in part: "
                f"--skip-lines {row}-{row.last} leaves it out, --no-quotes ignores quotes"
            )  # fmt: skip


def opened(path: Path, name: str, options: SourceOptions) -> TableSource:
    if workbook.is_workbook(path):
        source = _sheet(workbook.Sheet(path, name, options.sheet), name, options)
        return replace(source, notes=options.unused("a workbook", "--sheet"))
    file = text_file(path, name, options.encoding)
    if options.delimiter is None and _MARKUP.match(next(iter(file.lines()), "")):
        raise InterfaceError(
            0, f"{name}: this is HTML or XML; save the table as CSV or .xlsx, or read it as text with --delimiter"
        )
    source = _json(file, options) if options.delimiter is None and json_rows.is_json(file) else _delimited(file, options)
    encoding = {"encoding": f"{file.encoding} ({file.why})" if file.why else file.encoding}
    return replace(source, recognised=encoding | source.recognised, notes=(*source.notes, *file.doubts))


def _sheet(sheet: workbook.Sheet, name: str, options: SourceOptions) -> TableSource:
    def padded(notices: Notices) -> Iterator[tuple[int, Cells | Malformed]]:
        return ((line, _padded(cells, width)) for line, cells in sheet.rows(notices))

    width = max((layout.filled(cells) for _, cells in islice(sheet.rows(Notices()), SAMPLE_ROWS)), default=0)
    others = (f"the sheet {other}; --sheet NAME imports it" for other in sheet.others)
    source = _laid_out(name, padded, {"sheet": sheet.name}, options)
    return replace(source, declares=True, cut_short=True, left_out=(*others, *sheet.attachments), day_zero=sheet.day_zero)


def _padded(cells: Cells | Malformed, width: int) -> Cells | Malformed:
    return cells if isinstance(cells, Malformed) else cells + [None] * (width - len(cells))


def _json(file: TextFile, options: SourceOptions) -> TableSource:
    notes = options.unused("JSON", "--encoding", "--rows")
    records = json_rows.Records(file, options.rows)
    described = {"form": "JSON"} | ({"rows": records.path} if records.path else {})
    if records.arrays:
        source = _laid_out(file.name, partial(records.rows, None), described, options, titles=False)
        if options.header is None and source.layout.header:
            notes += ("the first array is read as the column names; --no-header imports it as a row",)
    else:
        if options.header not in (None, True):
            notes += ("--no-header and --header-line do not apply to JSON objects",)
        names = records.names()
        source = TableSource(
            file.name, partial(records.rows, names), layout.named(list(names)), described, skipped=options.skipped
        )
    return replace(source, declares=True, is_json=True, sparse=not records.arrays, left_out=tuple(records.left_out), notes=notes)


def _delimited(file: TextFile, options: SourceOptions) -> TableSource:
    notes = options.unused("delimited text", "--encoding", "--delimiter", "--no-quotes", "--backslashes")
    form = delimited.recognised(
        file.lines(), file.name, options.delimiter, quotes=options.quotes, backslashes=options.backslashes
    )
    source = _laid_out(file.name, lambda notices: delimited.rows(file.lines(), form, file.name, notices), {}, options)
    if source.layout.width > 1:
        source.recognised["delimiter"] = DELIMITERS.get(form.delimiter, form.delimiter)
    if form.backslashes == "escape":
        source.recognised["escapes"] = "backslashes"
    return replace(source, quotes_all=form.quotes and delimited.quotes_all(file.lines(), form), notes=notes)


def _laid_out(name: str, read: Read, described: dict[str, str], options: SourceOptions, *, titles: bool = True) -> TableSource:
    rows = (row for row in read(Notices()) if row[0] not in options.skipped)
    found = layout.recognised(list(islice(rows, SAMPLE_ROWS + (options.header or 0))), name, header=options.header, titles=titles)
    described["header"] = f"line {found.header}" if found.header else "none"
    return TableSource(name, read, found, described, skipped=options.skipped)
