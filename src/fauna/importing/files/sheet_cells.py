"""The cells of a worksheet as they are stored.

openpyxl's row iterator drops rows and cells that are out of order, removes time zones and replaces dates outside the calendar,
all without an error.  This module uses only its XML parser, and leaves dates unconverted.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, BinaryIO, Final

from fauna.importing.files import numbers

UNCALCULATED: Final = "f"
"""The `data_type` of a formula without a saved result."""
_ROWS_MAX: Final = 1 << 24  # LibreOffice's limit, 16 times Excel's
_COLUMNS_MAX: Final = 16_384


class InvalidSheet(ValueError):
    """A fault in a worksheet, with a message for the user."""


class LongNumber(float):
    """A number that the file has `written` with digits that a double does not keep."""

    written: str


class RangeFormula(str):
    """A formula, in braces, that is stored only in the first of its `cells`, such as B2:B9."""

    cells: str

    def __new__(cls, formula: str, cells: str) -> RangeFormula:
        text = super().__new__(cls, f"{{{formula}}}")
        text.cells = cells
        return text


def _exact(value: float, text: str) -> float:
    if not numbers.FORMS.fullmatch(text) or numbers.fits_double(numbers.number(text, ".")):
        return value
    number = LongNumber(value)
    number.written = text
    return number


def stored_book(file: BinaryIO) -> Any:
    """Open a workbook read-only.  Its shared strings keep their escapes, of which openpyxl would remove a part."""
    from openpyxl.cell.text import Text  # type: ignore[import-untyped]
    from openpyxl.chartsheet import Chartsheet  # type: ignore[import-untyped]
    from openpyxl.reader.excel import ExcelReader  # type: ignore[import-untyped]
    from openpyxl.xml.constants import SHARED_STRINGS, SHEET_MAIN_NS  # type: ignore[import-untyped]
    from openpyxl.xml.functions import iterparse  # type: ignore[import-untyped]

    class Reader(ExcelReader):  # type: ignore[misc]
        def read_strings(self) -> None:
            if (part := self.package.find(SHARED_STRINGS)) is None:
                return
            with self.archive.open(part.PartName[1:]) as source:
                for _, node in iterparse(source):
                    if node.tag == f"{{{SHEET_MAIN_NS}}}si":
                        self.shared_strings.append(Text.from_tree(node).content)
                        node.clear()

        def read_chartsheet(self, sheet: Any, rel: Any) -> None:
            self.wb._sheets.append(Chartsheet(parent=self.wb, title=sheet.name))  # only its name is reported

    reader = Reader(file, read_only=True, data_only=True)
    reader.read()
    return reader.wb


def stored_rows(sheet: Any) -> Iterator[tuple[int, list[Any], dict[int, str]]]:
    """Yield each row of a read-only sheet: its number, its cells, and its formulas by their cells' places.

    Raise InvalidSheet if rows or cells overlap, or a cell is invalid."""
    from openpyxl.cell.read_only import EMPTY_CELL, ReadOnlyCell  # type: ignore[import-untyped]

    last, styles = 0, len(sheet.parent._cell_styles)
    with sheet._get_source() as source:
        for number, cells in _parser(source, sheet._shared_strings).parse():
            if not cells:
                continue
            if number > _ROWS_MAX:
                raise InvalidSheet(f"the row number {number} is above the limit of {_ROWS_MAX:,}")
            if number <= last:
                raise InvalidSheet(f"row {number} is stored after row {last}")
            formulas = {cell["column"] - 1: cell.pop("formula") for cell in cells if "formula" in cell}
            by_column = {cell["column"]: ReadOnlyCell(sheet, **cell) for cell in cells}
            if len(by_column) < len(cells) or max(by_column) > _COLUMNS_MAX:
                raise InvalidSheet(f"row {number} has a repeated or invalid cell address")
            for cell in by_column.values():
                if cell.value is not None and cell.data_type == "n" and not 0 <= (cell._style_id or 0) < styles:
                    raise InvalidSheet(f"the cell {cell.coordinate} has a style that the workbook does not define")
            yield number, [by_column.get(column, EMPTY_CELL) for column in range(1, max(by_column) + 1)], formulas
            last = number


def _parser(source: Any, strings: Any) -> Any:
    from openpyxl.worksheet._reader import FORMULA_TAG, INLINE_STRING, VALUE_TAG, WorkSheetParser  # type: ignore[import-untyped]

    class Parser(WorkSheetParser):  # type: ignore[misc]
        def parse_cell(self, element: Any) -> Any:
            if element.find(INLINE_STRING) is not None and (element.get("t", "n") == "n" or not element.findtext(VALUE_TAG)):
                element.set("t", "inlineStr")
            elif element.get("t") == "inlineStr" and element.find(INLINE_STRING) is None and element.findtext(VALUE_TAG):
                element.set("t", "str")
            elif element.get("t") == "b" and (word := element.findtext(VALUE_TAG)) in ("true", "false"):
                element.find(VALUE_TAG).text = str(int(word == "true"))
            try:
                if element.get("t") == "s" and element.findtext(VALUE_TAG, "").lstrip().startswith("-"):
                    raise IndexError  # Python would count from the last shared string
                cell = super().parse_cell(element)
            except ValueError, IndexError, OverflowError:
                raise InvalidSheet(
                    f"the cell {element.get('r', 'without an address')} has an invalid value, style or address"
                ) from None
            if (formula := element.findtext(FORMULA_TAG)) is not None:
                kind, filled = element.find(FORMULA_TAG).get("t"), element.find(FORMULA_TAG).get("ref", "")
                cell["formula"] = RangeFormula(formula, filled) if kind in ("array", "dataTable") else formula
            if cell["data_type"] == "d" and (text := element.findtext(VALUE_TAG, ""))[:1].isdigit():
                cell["value"] = text
            elif isinstance(cell["value"], float):
                cell["value"] = _exact(cell["value"], element.findtext(VALUE_TAG, "").strip())
            elif cell["value"] is None and formula is not None and (cell["data_type"] == "n" or element.find(VALUE_TAG) is None):
                cell["data_type"] = UNCALCULATED  # an empty string result is typed as text and has an empty value element
            return cell

    return Parser(source, strings, data_only=True)
