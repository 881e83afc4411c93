"""A sheet of an Excel workbook (.xlsx) as rows of cells, with the values and types that it was saved with."""

from __future__ import annotations

import math
import re
import warnings
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime, time, timedelta
from decimal import Decimal
from functools import cached_property
from pathlib import Path
from typing import Any, Final

from fauna.importing.files import dates, number_formats
from fauna.importing.files.cells import Cells, Code, Malformed, Notices, Number, Text
from fauna.importing.files.delimited import EMPTY_ROWS
from fauna.importing.files.sheet_cells import UNCALCULATED, InvalidSheet, LongNumber, RangeFormula, stored_book, stored_rows
from fauna.link.exceptions import InterfaceError

UNPACKED_BYTES_MAX: Final = 4 << 30
_BOOK: Final = "xl/workbook.xml"
_CONTENT_TYPES: Final = "[Content_Types].xml"
_CONTENT_TYPES_BYTES: Final = 1 << 20
_FIRST_CUSTOM_FORMAT: Final = 164
_NOISE_DIGITS: Final = 12
_NOISE_BELOW: Final = 1e9  # the 16th digit of a larger number may be a microsecond or a cent
_IDENTIFIER_BELOW: Final = 1e30
_RECALCULATES: Final = re.compile(rb'fullCalcOnLoad="(?:1|true)"|calcOnSave="(?:0|false)"')
_UNSAVED: Final = (
    "the formula in {} has no calculated value; open the file in a spreadsheet program and save it again, or leave the "
    "column out with --type 'NAME=skip'"
)
_UNSAVED_RANGE: Final = "an array formula was never calculated, so its other cells are read as the file has them: empty or 0"
_DAY_MILLISECONDS: Final = 86_400_000
_YEAR_DAYS: Final = 366
_FALSE_LEAP_DAY: Final = 60  # 29 February 1900, which only the 1900 calendar of spreadsheets has
_NOISE_MILLISECONDS: Final = 0.02  # a day's number of 15 digits is exact to about 0.01 ms
_TIME_NOISE: Final = 0.01  # a time of day has more digits for its fraction
_ESCAPE: Final = re.compile(r"_x([Dd][89ABab][0-9A-Fa-f]{2})__x([Dd][C-Fc-f][0-9A-Fa-f]{2})_|_x([0-9A-Fa-f]{4})_")
# openpyxl raises whatever its parsers do; xml.etree's ParseError and lxml's are SyntaxErrors.
_DAMAGED: Final = (
    LookupError, ValueError, TypeError, ArithmeticError, OSError, EOFError, SyntaxError, zipfile.BadZipFile, zlib.error,
    AttributeError,
)  # fmt: skip


def is_workbook(path: Path) -> bool:
    try:
        with zipfile.ZipFile(path) as archive:
            if _BOOK in archive.namelist():
                return True
            with archive.open(_CONTENT_TYPES) as types:
                return b"spreadsheetml.sheet.main" in types.read(_CONTENT_TYPES_BYTES)
    except (*_DAMAGED, RuntimeError):
        return False


class Sheet:
    """The named sheet or, by default, the first visible sheet with at least two rows and two columns.

    others       the other sheets that have values
    day_zero     the epoch of the workbook's serial dates
    """

    def __init__(self, path: Path, name: str, sheet: str | None) -> None:
        self._path = path
        self._file = name
        with zipfile.ZipFile(path) as archive:
            if sum(each.file_size for each in archive.infolist()) > UNPACKED_BYTES_MAX:
                raise InterfaceError(
                    0, f"{name}: the uncompressed workbook is larger than {UNPACKED_BYTES_MAX >> 30} GiB; save the table as CSV"
                )
        with self._opened() as book:
            names = [each.title for each in book.worksheets]
            if not names:
                raise InterfaceError(
                    0, f"{name}: no sheet can be read; if it is Strict Open XML, save it as an ordinary workbook"
                )
            if sheet is not None and sheet not in names:
                raise InterfaceError(0, f"{name}: there is no sheet {sheet!r}; the sheets are {', '.join(names)}")
            used = [each for each in book.worksheets if _has_rows(each, 1, 1)]
            visible = [each for each in used if each.sheet_state == "visible"]
            if sheet is None and not visible:
                hidden = f"; --sheet {used[0].title!r} imports a hidden one" if used else ""
                raise InterfaceError(0, f"{name}: the visible sheets contain no rows{hidden}")
            self.name: str = sheet or next((each for each in visible if _has_rows(each, 2, 2)), visible[0]).title
            self.others = [f"{each.title!r}{'' if each in visible else ' (hidden)'}" for each in used if each.title != self.name]
            self.day_zero: datetime = book.epoch

    @contextmanager
    def _opened(self) -> Iterator[Any]:
        warnings.filterwarnings("ignore", module="openpyxl")  # about styles and extensions, which are not imported
        try:
            with self._path.open("rb") as file:
                book = stored_book(file)
                styles = enumerate(book._cell_styles)
                local = {place for place, style in styles if style.numFmtId in number_formats.LOCAL_DATE_IDS}
                book._date_formats = {place for place in book._date_formats if not _shows_number(book, place)} | local
                for sheet in book.worksheets:
                    sheet.reset_dimensions()  # some programs declare a smaller range than they write
                yield book
        except _DAMAGED as problem:
            why = str(problem) if isinstance(problem, InvalidSheet) else "its sheets or styles are damaged or incomplete"
            if isinstance(problem, OSError) and problem.strerror:
                why = problem.strerror
            raise InterfaceError(0, f"{self._file}: cannot read the workbook: {why}; save the table as CSV") from None

    @cached_property
    def _asks_for_calculation(self) -> bool:
        with zipfile.ZipFile(self._path) as archive:
            return _BOOK in archive.namelist() and _RECALCULATES.search(archive.read(_BOOK)) is not None

    @cached_property
    def _has_placeholders(self) -> bool:
        """Tell whether the workbook's writer has saved 0 for every formula, and left the calculation to a spreadsheet."""
        if not self._asks_for_calculation:
            return False
        with self._opened() as book:
            return all(row[place].value == 0 for _, row, formulas in stored_rows(book[self.name]) for place in formulas)

    def rows(self, notices: Notices) -> Iterator[tuple[int, Cells | Malformed]]:
        with self._opened() as book:
            last = 0
            for number, row, formulas in stored_rows(book[self.name]):
                for place, formula in formulas.items():
                    doubt = ", and may never have been calculated" * (row[place].value == 0 and self._asks_for_calculation)
                    notices.add(f"formulas are replaced by their saved results{doubt}", number, f"={formula}")
                unsaved = frozenset(at for at in formulas if row[at].data_type == UNCALCULATED or self._has_placeholders)
                for place in unsaved:
                    if isinstance(formula := formulas[place], RangeFormula):
                        notices.add(_UNSAVED_RANGE, max(number, notices.first), formula.cells)
                if unsaved or any(cell.value not in (None, "") for cell in row):
                    for empty in range(last + 1, number):
                        notices.add(EMPTY_ROWS, empty, "")
                    cells = [None if at in unsaved else _cell(cell, book, number, notices) for at, cell in enumerate(row)]
                    yield number, Malformed(_UNSAVED.format(row[min(unsaved)].coordinate), cells, unsaved) if unsaved else cells
                elif any(cell.data_type != "n" for cell in row):  # empty strings count also at the end of the sheet
                    for empty in range(last + 1, number + 1):
                        notices.add(EMPTY_ROWS, empty, "")
                else:
                    continue
                last = number


def _shows_number(book: Any, style: int) -> bool:
    custom = book._cell_styles[style].numFmtId - _FIRST_CUSTOM_FORMAT
    return bool(custom >= 0 and number_formats.has_digits(book._number_formats[custom]))


def _has_rows(sheet: Any, rows: int, cells: int) -> bool:
    """Tell whether so many rows have so many values.  An invalid sheet counts, and is refused only if it is imported."""
    full = (row for _, row, _ in stored_rows(sheet) if sum(cell.value is not None for cell in row) >= cells)
    try:
        return all(next(full, None) is not None for _ in range(rows))
    except InvalidSheet:
        return True


def _cell(cell: Any, book: Any, line: int, notices: Notices) -> str | None:
    value = cell.value
    if value is None or value == "":
        if cell.data_type != "n":
            notices.add("empty strings are read as NULL", line, "")
        return None
    if cell.data_type == "d":
        return (
            dates.duration_text(value)
            if isinstance(value, timedelta)
            else re.sub(r"T00:00:00(?:\.0+)?\Z", "", str(value)).replace("T", " ")
        )
    if isinstance(value, str):
        return value if cell.data_type == "e" else Text(_ESCAPE.sub(_unescaped, value))
    if isinstance(value, bool):
        return "true" if value else "false"
    if not _is_serial(cell, book):
        return _number(value, cell.number_format or "", line, notices)
    text = _serial_text(cell, book)
    if text is None:
        notices.add("numbers that are formatted as dates but lie outside the calendar are read as numbers", line, str(value))
        return _number(value, "", line, notices)
    if value < 0 and text[:1] != "-" and book.epoch == dates.SERIAL_ZERO:
        notices.add("programs number the days before 1900 differently; those of XlsxWriter are read one day early", line, text)
    if "-" in text[1:] and (0 < value < _YEAR_DAYS or number_formats.shows_only_time(cell.number_format or "")):
        notices.add("numbers that may be durations or times of day are read as dates", line, f"{value} is {text}")
    milliseconds = value % 1 * _DAY_MILLISECONDS
    if abs(milliseconds - round(milliseconds)) > _NOISE_MILLISECONDS * (1 if abs(value) >= 1 else _TIME_NOISE):
        notices.add("times are rounded to milliseconds, as the spreadsheet does on display", line, f"to {text}")
    return text


def _is_serial(cell: Any, book: Any) -> bool:
    """Return whether the cell is a number of days that its format shows as a date or time."""
    if cell.data_type != "n" or cell.value is None:
        return False
    section = number_formats.conditional_section(cell.value, cell.number_format or "")
    return number_formats.shows_time_or_date(section) if section else cell._style_id in book._date_formats


def _serial_text(cell: Any, book: Any) -> str | None:
    """Return the date or duration that a number of days stands for; None if the workbook's calendar has no such day."""
    section = number_formats.conditional_section(cell.value, cell.number_format or "")
    try:
        passed = timedelta(days=cell.value // 1, milliseconds=round(cell.value % 1 * _DAY_MILLISECONDS))
        if number_formats.shows_duration(section) if section else cell._style_id in book._timedelta_formats:
            return dates.duration_text(passed)
        if not number_formats.shows_day(section or cell.number_format or "") and passed < timedelta(hours=dates.HOURS_MAX + 1):
            return dates.duration_text(passed)
        if book.epoch == dates.SERIAL_ZERO and 0 <= passed.days <= _FALSE_LEAP_DAY:
            if passed.days == _FALSE_LEAP_DAY or not passed:
                return None
            if not passed.days:
                return dates.duration_text(passed)
            passed += timedelta(days=1)
        moment: datetime = book.epoch + passed  # LibreOffice writes dates before 1900 as negative numbers
    except OverflowError, ValueError:
        return None
    return moment.date().isoformat() if moment.time() == time() else moment.isoformat(" ")


def _unescaped(found: re.Match[str]) -> str:
    """Decode a control character written as _x000D_, or a surrogate pair, which openpyxl leaves to its caller."""
    if found[3] is None:
        return bytes.fromhex(found[1] + found[2]).decode("utf-16-be")
    code = int(found[3], 16)
    return chr(code) if code < 0x20 or code in (0x5F, 0xFFFE, 0xFFFF) else found[0]


def _number(value: float, number_format: str, line: int, notices: Notices) -> str:
    if isinstance(value, float) and not math.isfinite(value):
        return repr(value)
    number = _exact_number(value, line, notices)
    shown = number_formats.code_text(Decimal(number), number_format)
    return number if shown is None else Code(shown, number)


def _exact_number(value: float, line: int, notices: Notices) -> Number:
    if isinstance(value, int):
        return Number(value)
    if isinstance(value, LongNumber):
        return Number(value.written)
    if 1 << 53 < abs(value) < _IDENTIFIER_BELOW:
        notices.add("the workbook has only about 16 digits of long numbers; the others are stored as zeros", line, repr(value))
    shown = f"{value:.15g}"
    if float(shown) == value:
        return Number(shown)
    if abs(value) >= _NOISE_BELOW or float(f"{value:.{_NOISE_DIGITS}g}") != float(shown):
        return Number(repr(value))
    notices.add("binary rounding errors are removed, as the spreadsheet does on display", line, f"{value!r} is {shown}")
    return Number(shown)
