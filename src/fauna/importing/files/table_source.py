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

from fauna.importing.files import blocks, dates, delimited, json_rows, layout, parquet, workbook
from fauna.importing.files.blocks import Block
from fauna.importing.files.cells import Cells, LineRange, Malformed, Notices
from fauna.importing.files.delimited import DELIMITERS
from fauna.importing.files.options import TableOptions
from fauna.importing.files.text_file import TextFile, doubts_about_encoding, text_file
from fauna.link.exceptions import InterfaceError

SAMPLE_ROWS: Final = 200
_MARKUP: Final = re.compile(r"\s*<(?:\?xml|!doctype|html|table)\b", re.IGNORECASE)
_SHORT_HEADER: Final = (
    "rows have more cells than the header, whose names go to the first columns; if the first column holds row labels, as R and "
    "pandas can write them, the columns are shifted: add a name for it to the header"
)
BadRowCallback = Callable[[int, str], None]
Wanted = Callable[[], tuple[blocks.Usual, ...]]
Read = Callable[[Notices, Wanted | None], Iterator[Block | tuple[int, Cells | Malformed]]]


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
    types       the types of all columns, if the file declares them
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
    types: tuple[str, ...] = ()

    def widened(self, width: int) -> TableSource:
        """Add empty columns to a sheet without a header, because a workbook does not store those at the end of its rows."""
        if not self.cut_short or width <= self.layout.width:
            return self
        note = f"the sheet has values in {self.layout.width} columns and the table has {width}; the others are read as empty"
        return replace(self, layout=replace(self.layout, names=layout.named([None] * width).names), notes=(*self.notes, note))

    def rows(self, bad: BadRowCallback, notices: Notices, wanted: Wanted) -> Iterator[Block | tuple[int, Cells]]:
        """Yield the rows that have the table's width, and report the others to `bad`.  Blocks have `wanted` cells."""
        width, first, skipped, fenced = self.layout.width, self.layout.first, self.skipped, self.layout.fenced
        header_cells = width
        for found in self.read(notices, wanted):
            if isinstance(found, Block):
                yield found
                continue
            line, cells = found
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


def opened(path: Path, name: str, options: TableOptions) -> TableSource:
    if parquet.is_parquet(path):
        return _parquet(path, name, options)
    if workbook.is_workbook(path):
        source = _sheet(workbook.Sheet(path, name, options.sheet), name, options)
        return replace(source, notes=options.unused("a workbook", "--sheet"))
    file = text_file(path, name, options.encoding)
    if options.delimiter is None and _MARKUP.match(next(iter(file.lines()), "")):
        raise InterfaceError(
            0, f"{name}: this is HTML or XML; save the table as CSV or .xlsx, or read it as text with --delimiter"
        )
    source = _json(file, options) if options.delimiter is None and json_rows.is_json(file) else _delimited(file, options)
    notes = (*source.notes, *doubts_about_encoding(path, name, options.encoding or "utf-8"))
    return replace(source, recognised={"encoding": file.encoding} | source.recognised, notes=notes)


def _parquet(path: Path, name: str, options: TableOptions) -> TableSource:
    def read(notices: Notices, _: Wanted | None) -> Iterator[Block | tuple[int, Cells]]:
        for found in parquet.rows(path, name):
            yield from found.rows() if options.skipped else [found]

    columns = parquet.columns(path, name)
    return TableSource(
        name, read, layout.named([column for column, _ in columns]), {"form": "Parquet"}, declares=True, skipped=options.skipped,
        notes=options.unused("Parquet"), types=tuple(sql_type for _, sql_type in columns),
    )  # fmt: skip


def _sheet(sheet: workbook.Sheet, name: str, options: TableOptions) -> TableSource:
    def padded(notices: Notices, _: Wanted | None) -> Iterator[tuple[int, Cells | Malformed]]:
        return ((line, _padded(cells, width)) for line, cells in sheet.rows(notices))

    width = max((layout.filled(cells) for _, cells in islice(sheet.rows(Notices()), SAMPLE_ROWS)), default=0)
    others = (f"the sheet {other}; --sheet NAME imports it" for other in sheet.others)
    source = _laid_out(name, padded, {"sheet": sheet.name}, options)
    return replace(source, declares=True, cut_short=True, left_out=tuple(others), day_zero=sheet.day_zero)


def _padded(cells: Cells | Malformed, width: int) -> Cells | Malformed:
    return cells if isinstance(cells, Malformed) else cells + [None] * (width - len(cells))


def _json(file: TextFile, options: TableOptions) -> TableSource:
    notes = options.unused("JSON", "--encoding", "--rows")
    records = json_rows.Records(file, options.rows)
    described = {"form": "JSON"} | ({"rows": records.path} if records.path else {})
    if records.arrays:
        source = _laid_out(file.name, lambda notices, _: records.rows(None, notices), described, options, titles=False)
    else:
        if options.header not in (None, True):
            notes += ("--no-header and --header-line do not apply to JSON objects",)
        names = records.names()
        source = TableSource(
            file.name,
            lambda notices, _: records.rows(names, notices),
            layout.named(list(names)),
            described,
            skipped=options.skipped,
        )
    return replace(source, declares=True, is_json=True, sparse=not records.arrays, left_out=tuple(records.left_out), notes=notes)


def _delimited(file: TextFile, options: TableOptions) -> TableSource:
    notes = options.unused("delimited text", "--encoding", "--delimiter", "--no-quotes", "--backslashes")
    form = delimited.recognised(
        file.lines(), file.name, options.delimiter, quotes=options.quotes, backslashes=options.backslashes
    )
    form = replace(form, keeps_spaces=options.keeps_spaces)
    source = _laid_out(file.name, lambda notices, _: delimited.rows(file.pieces(), form, file.name, notices), {}, options)
    if source.layout.width > 1:
        source.recognised["delimiter"] = DELIMITERS.get(form.delimiter, form.delimiter)
    if form.backslashes == "escape":
        source.recognised["escapes"] = "backslashes"
    quotes_all, table = form.quotes is not False and delimited.quotes_all(file.lines(), form), source.layout

    last_skipped = max(options.skipped, default=0)

    def split(wanted: Wanted, text: str, line: int) -> tuple[Block | None, int]:
        is_odd = form.backslashes != "plain" and "\\" in text
        if is_odd or line <= max(table.first, last_skipped) or table.fenced or form.delimiter not in DELIMITERS:
            return None, 0
        return blocks.split(text, line, wanted(), form.delimiter, quotes=form.quotes is not False, quotes_all=quotes_all)

    def read(notices: Notices, wanted: Wanted | None) -> Iterator[Block | tuple[int, Cells | Malformed]]:
        return delimited.rows(file.pieces(), form, file.name, notices, partial(split, wanted) if wanted else None)

    return replace(source, read=read, quotes_all=quotes_all, notes=notes)


def _laid_out(name: str, read: Read, described: dict[str, str], options: TableOptions, *, titles: bool = True) -> TableSource:
    rows = (row for row in read(Notices(), None) if isinstance(row, tuple) and row[0] not in options.skipped)
    found = layout.recognised(list(islice(rows, SAMPLE_ROWS + (options.header or 0))), name, header=options.header, titles=titles)
    described["header"] = f"line {found.header}" if found.header else "none"
    return TableSource(name, read, found, described, skipped=options.skipped)
