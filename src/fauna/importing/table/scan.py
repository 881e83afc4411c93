"""The first pass over a tabular file, which collects each column's statistics."""

from __future__ import annotations

import re
from collections.abc import Callable
from itertools import zip_longest
from typing import Final

from fauna.importing.files.blocks import ANY, Block
from fauna.importing.files.cells import Notices
from fauna.importing.files.columns import FORMULA_TEXT, Column, only_dashes
from fauna.importing.files.options import TableOptions
from fauna.importing.files.table_source import TableSource
from fauna.link.exceptions import InterfaceError

_SUM: Final = re.compile(
    r"(?:grand |sub)?totals?\b|sum\b|gesamt|ergebnis\b|summe\b|total |totale?\b|итого|合计|总计|總計|合計", re.IGNORECASE
)
BadRowCallback = Callable[[int, str], None]


def columns_of(source: TableSource, options: TableOptions) -> list[Column]:
    return [
        Column(unescaped_name(name, source, options), is_unnamed=not written.strip(), is_declared_text=bool(source.types))
        for name, written in zip_longest(source.layout.names, source.layout.written, fillvalue="")
    ]


def scan_rows(
    source: TableSource, columns: list[Column], options: TableOptions, bad: BadRowCallback, notices: Notices,
    progress: Callable[[int], None],
) -> int:  # fmt: skip
    """Collect the column statistics, and count the rows.  Check for a first row of units and a last row of totals."""
    count, last = 0, (0, list[str | None]())
    for found in source.rows(bad, notices, lambda: tuple(column.usual() for column in columns)):
        if isinstance(found, Block):
            places = [place for place, usual in enumerate(found.usual) if usual is ANY]
            given = dict(zip(places, found.cells(places), strict=True))
            for place, (column, declared) in enumerate(zip_longest(columns, source.types)):
                if declared in (None, "text") or column.may_be_text:
                    column.see_all(given.get(place), found)
            count += found.size
            progress(count)
            continue
        line, cells = last = found
        if not count and options.sums is None and only_dashes(cells):
            raise _no_row(source, line, "this row has only dashes or markers such as NULL, and may be a row of units of measure")
        for column, cell in zip(columns, cells, strict=True):
            if cell is not None:
                column.see(line, cell)
        count += 1
        if not count % 10_000:
            progress(count)
    line, cells = last
    word = next((cell for cell in cells if cell), "")
    if options.sums is None and count > 1 and _SUM.match(word):
        if None in cells:
            raise _no_row(source, line, f"this row looks like a totals row ({word!r})")
        notices.add("the last row is imported, but may hold totals; --skip-lines leaves it out", line, word)
    return count


def _no_row(source: TableSource, line: int, why: str) -> InterfaceError:
    return InterfaceError(0, f"{source.name}, line {line}: {why}: --skip-lines {line} leaves it out, --sums keeps it as a row")


def unescaped_name(name: str, source: TableSource, options: TableOptions) -> str:
    """Remove the apostrophe that a CSV export puts before a column name that looks like a formula."""
    return name[1:] if not (options.formulas or source.declares) and FORMULA_TEXT.match(name) else name
