"""The cells of a worksheet as they are stored.

openpyxl's row iterator drops rows and cells that are out of order, removes time zones and replaces dates outside the calendar,
all without an error.  This module uses only its XML parser, and leaves dates unconverted.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

UNCALCULATED: Final = "f"
"""The `data_type` of a formula without a saved result."""
_COLUMNS_MAX: Final = 16_384


def stored_rows(sheet: Any) -> Iterator[tuple[int, list[Any], dict[int, str]]]:
    """Yield each row of a read-only sheet: its number, its cells, and its formulas by their cells' places.

    Raise ValueError if rows or cells overlap."""
    from openpyxl.cell.read_only import EMPTY_CELL, ReadOnlyCell  # type: ignore[import-untyped]

    last = 0
    with sheet._get_source() as source:
        for number, cells in _parser(source, sheet._shared_strings).parse():
            if not cells:
                continue
            if number <= last:
                raise ValueError(f"row {number} is stored after row {last}")
            formulas = {cell["column"] - 1: cell.pop("formula") for cell in cells if "formula" in cell}
            by_column = {cell["column"]: ReadOnlyCell(sheet, **cell) for cell in cells}
            if len(by_column) < len(cells) or max(by_column) > _COLUMNS_MAX:
                raise ValueError(f"row {number} has a repeated or invalid cell address")
            yield number, [by_column.get(column, EMPTY_CELL) for column in range(1, max(by_column) + 1)], formulas
            last = number


def _parser(source: Any, strings: Any) -> Any:
    from openpyxl.worksheet._reader import FORMULA_TAG, VALUE_TAG, WorkSheetParser  # type: ignore[import-untyped]

    class Parser(WorkSheetParser):  # type: ignore[misc]
        def parse_cell(self, element: Any) -> Any:
            cell = super().parse_cell(element)
            if (formula := element.findtext(FORMULA_TAG)) is not None:
                cell["formula"] = formula
            if cell["data_type"] == "d" and (text := element.findtext(VALUE_TAG, ""))[:1].isdigit():
                cell["value"] = text
            elif cell["value"] is None and cell["data_type"] == "n" and formula is not None:
                cell["data_type"] = UNCALCULATED  # an empty string result has no value either, but is typed as text
            return cell

    return Parser(source, strings, data_only=True)
