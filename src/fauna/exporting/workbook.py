"""Rows as an Excel workbook (.xlsx, ECMA-376), written as a stream.

Texts are text cells, which no spreadsheet evaluates.  A number or date that a spreadsheet would round, or cannot hold, is a text
cell too.
"""

from __future__ import annotations

import io
import re
import zipfile
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Final
from xml.sax.saxutils import escape, quoteattr

from fauna.exporting.delimited import float_number, text_of
from fauna.exporting.snapshot import Column
from fauna.link.exceptions import InterfaceError

ROWS_MAX: Final = 1_048_576
CELL_CHARS_MAX: Final = 32_767
_NAME_CHARS: Final = 31
_DIGITS: Final = 15
_DAY_ZERO: Final = datetime(1899, 12, 30)
_FIRST_DAY: Final = datetime(1900, 3, 1)  # spreadsheets disagree about earlier days
_CLOCK: Final = re.compile(r"([0-9]+):([0-9]{2}):([0-9]{2})(?:\.0+)?")
_NOT_IN_XML: Final = re.compile(r"[\x00-\x08\x0b-\x1f\ufffe\uffff]|_(?=x[0-9A-Fa-f]{4})")
_HEAD: Final = '<?xml version="1.0" encoding="UTF-8" standalone="yes"?>\n'
_SCHEMAS: Final = "http://schemas.openxmlformats.org"
_MAIN: Final = f"{_SCHEMAS}/spreadsheetml/2006/main"
_RELATION: Final = f"{_SCHEMAS}/officeDocument/2006/relationships"
_CONTENT: Final = "application/vnd.openxmlformats-officedocument.spreadsheetml"
_FORMATS: Final = ("yyyy-mm-dd", "yyyy-mm-dd hh:mm:ss", "yyyy-mm-dd hh:mm:ss.000", "[h]:mm:ss")
_TEXT, _DATE, _SECONDS, _MILLISECONDS, _DURATION = range(1, 6)  # places in cellXfs
_STYLES: Final = (
    f'<styleSheet xmlns="{_MAIN}"><numFmts>'
    + "".join(f'<numFmt numFmtId="{number}" formatCode="{code}"/>' for number, code in enumerate(_FORMATS, 164))
    + '</numFmts><fonts><font><sz val="11"/><name val="Calibri"/></font></fonts>'
    '<fills><fill><patternFill patternType="none"/></fill><fill><patternFill patternType="gray125"/></fill></fills>'
    "<borders><border/></borders><cellStyleXfs><xf/></cellStyleXfs>"
    '<cellXfs><xf xfId="0"/><xf xfId="0" quotePrefix="1"/>'  # quotePrefix keeps a text a text when its cell is edited
    + "".join(f'<xf xfId="0" numFmtId="{number}" applyNumberFormat="1"/>' for number, _ in enumerate(_FORMATS, 164))
    + '</cellXfs><cellStyles><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles></styleSheet>'
)


class Workbook:
    """A workbook that is being written.  `left_out` lists what its sheets do not keep."""

    def __init__(self, archive: zipfile.ZipFile) -> None:
        self._archive = archive
        self._names: list[str] = []
        self.left_out: list[str] = []

    def add_sheet(self, table: str, columns: Sequence[Column], rows: Iterable[Sequence[Any]]) -> str:
        """Write a table, and return the name of its sheet."""
        self._names.append(self._sheet_name(table))
        letters = [_letters(place) for place in range(len(columns))]
        part = self._archive.open(f"xl/worksheets/sheet{len(self._names)}.xml", "w")
        with io.TextIOWrapper(part, encoding="utf-8", newline="") as out:
            header = "".join(
                f'<c r="{letter}1" {_text(column.name)}</c>' for letter, column in zip(letters, columns, strict=True)
            )
            out.write(f'{_HEAD}<worksheet xmlns="{_MAIN}"><cols><col min="1" max="{len(columns)}" width="20" customWidth="1"/>')
            out.write(f'</cols><sheetData><row r="1">{header}</row>')
            size = blank = 0
            for number, row in enumerate(rows, 2):
                cells = "".join(_cells(table, columns, letters, number, row))
                blank += all(value in (None, "", b"") for value in row)
                size += out.write(f'<row r="{number}">{cells}</row>')
                if number > ROWS_MAX or size > zipfile.ZIP64_LIMIT // 4:
                    raise InterfaceError(0, f"{table} is too large for a sheet ({ROWS_MAX:,} rows, 512 MiB); export it as CSV")
            out.write("</sheetData></worksheet>")
        if blank:
            self.left_out.append(f"{table}: rows of only NULLs and empty strings ({blank:,}), which are blank; CSV keeps them")
        return self._names[-1]

    def _sheet_name(self, table: str) -> str:
        name = base = re.sub(r"[\[\]:*?/\\\x00-\x1f]|\A'|'\Z", "_", table[:_NAME_CHARS])
        taken, again = {each.lower() for each in self._names} | {"history"}, 1  # Excel reserves that name
        while name.lower() in taken:
            again += 1
            name = f"{base[: _NAME_CHARS - 6]}_{again}"
        return name

    def finish(self) -> None:
        """Write the parts that list the sheets."""
        if not self._names:
            raise InterfaceError(0, "cannot create a workbook: there are no tables to export")
        sheets = [f"worksheets/sheet{number}.xml" for number in range(1, len(self._names) + 1)]
        kinds = {"workbook.xml": "sheet.main", "styles.xml": "styles"} | dict.fromkeys(sheets, "worksheet")
        overrides = "".join(
            f'<Override PartName="/xl/{part}" ContentType="{_CONTENT}.{kind}+xml"/>' for part, kind in kinds.items()
        )
        listed = "".join(f'<sheet name={quoteattr(name)} sheetId="{n}" r:id="rId{n}"/>' for n, name in enumerate(self._names, 1))
        parts = {
            "[Content_Types].xml": f'<Types xmlns="{_SCHEMAS}/package/2006/content-types"><Default Extension="rels" '
            f'ContentType="application/vnd.openxmlformats-package.relationships+xml"/>{overrides}</Types>',
            "_rels/.rels": _relationships({"xl/workbook.xml": "officeDocument"}),
            "xl/_rels/workbook.xml.rels": _relationships(dict.fromkeys(sheets, "worksheet") | {"styles.xml": "styles"}),
            "xl/workbook.xml": f'<workbook xmlns="{_MAIN}" xmlns:r="{_RELATION}"><sheets>{listed}</sheets></workbook>',
            "xl/styles.xml": _STYLES,
        }
        for name, text in parts.items():
            self._archive.writestr(name, _HEAD + text)


@contextmanager
def written(path: Path) -> Iterator[Workbook]:
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        book = Workbook(archive)
        yield book
        book.finish()


def _relationships(targets: dict[str, str]) -> str:
    listed = "".join(
        f'<Relationship Id="rId{number}" Type="{_RELATION}/{kind}" Target="{target}"/>'
        for number, (target, kind) in enumerate(targets.items(), 1)
    )
    return f'<Relationships xmlns="{_SCHEMAS}/package/2006/relationships">{listed}</Relationships>'


def _letters(place: int) -> str:
    return (_letters(place // 26 - 1) if place >= 26 else "") + chr(ord("A") + place % 26)


def _cells(table: str, columns: Sequence[Column], letters: list[str], number: int, row: Sequence[Any]) -> Iterator[str]:
    for column, letter, value in zip(columns, letters, row, strict=True):
        if value is None:
            continue
        text = float_number(column, value) if column.data_type == "float" else text_of(value, binary=column.is_binary)
        if len(text) * 2 > CELL_CHARS_MAX and (units := len(text.encode("utf-16-le", "surrogatepass")) // 2) > CELL_CHARS_MAX:
            why = f"{column.name} has {units:,} characters in UTF-16, but a cell holds at most {CELL_CHARS_MAX:,}"
            raise InterfaceError(0, f"{table}, row {number - 1}: {why}; export it as CSV or JSON")
        yield f'<c r="{letter}{number}" {_typed(column, text) or _text(text)}</c>'


def _typed(column: Column, text: str) -> str | None:
    """Return a cell's attributes and content if a spreadsheet holds the value exactly as a number."""
    if column.is_number:
        digits = len(text.lower().partition("e")[0].replace(".", "").strip("-0"))
        exact = digits <= _DIGITS and (column.is_floating or abs(float(text)) < 10**_DIGITS)
        return f"><v>{text}</v>" if exact else None
    if column.data_type == "time" and (clock := _CLOCK.fullmatch(text)):
        span = timedelta(hours=int(clock[1]), minutes=int(clock[2]), seconds=int(clock[3]))
        return f's="{_DURATION}"><v>{span / timedelta(days=1)!r}</v>'
    if column.data_type not in ("date", "datetime", "timestamp"):
        return None
    try:
        moment = datetime.fromisoformat(text)
    except ValueError:
        return None
    if moment < _FIRST_DAY or moment.microsecond % 1000:
        return None
    style = _DATE if column.data_type == "date" else _MILLISECONDS if moment.microsecond else _SECONDS
    return f's="{style}"><v>{(moment - _DAY_ZERO) / timedelta(days=1)!r}</v>'


def _text(text: str) -> str:
    content = escape(_NOT_IN_XML.sub(lambda found: f"_x{ord(found[0]):04X}_", text))
    return f's="{_TEXT}" t="inlineStr"><is><t xml:space="preserve">{content}</t></is>'
