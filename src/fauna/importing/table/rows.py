"""The second pass over a tabular file, which converts the cells to literals and inserts the rows."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import groupby
from operator import itemgetter
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.importing.files import column_plans
from fauna.importing.files.cells import Cells, LineRange, Notices
from fauna.importing.files.column_plans import ColumnPlan
from fauna.importing.files.table_source import TableSource
from fauna.importing.literals import Inexact, family
from fauna.importing.session_zone import SessionZone, set_zone
from fauna.importing.table.options import TableOptions
from fauna.importing.target import (
    RefusedRow,
    Row,
    insert,
)
from fauna.link.exceptions import InterfaceError
from fauna.link.interface import Link

BAD_SHOWN: Final = 5
BAD_KEPT: Final = 1000


class BadRows:
    """Rows that are left out, or stop the import."""

    def __init__(self) -> None:
        self.count = 0
        self.is_complete = True  # False if further rows are known only by an example
        self.shown: list[str] = []

    def __call__(self, line: int, why: str) -> None:
        self.count += 1
        if len(self.shown) < BAD_KEPT:
            extent = f"; this row spans lines {line}-{line.last}" if isinstance(line, LineRange) else ""
            self.shown.append(f"line {line}: {why}{extent}")

    def listed(self) -> list[str]:
        return self.shown + ([f"{self.count - BAD_KEPT:,} more rows"] if self.count > BAD_KEPT else [])

    def stop(self, name: str, hint: str) -> None:
        more = f"\n  … {self.count - BAD_SHOWN:,} more" if self.count > BAD_SHOWN else ""
        lines = "".join(f"\n  {each}" for each in self.shown[:BAD_SHOWN])
        count = f"{self.count:,}" if self.is_complete else f"at least {self.count:,}"
        raise InterfaceError(0, f"{name}: {count} of its rows cannot be read:{lines}{more}\nnothing is imported; {hint}")


class ConvertedRows:
    """The file's rows as literals.  Rows that cannot be converted go to `bad`, and rounded values to `notices`."""

    def __init__(
        self, source: TableSource, decisions: list[ColumnPlan], options: TableOptions, notices: Notices, zone: SessionZone
    ) -> None:
        self.source = source
        self.options = options
        self.columns = [(place, each) for place, each in enumerate(decisions) if each.written]
        self.bad = BadRows()
        self.respelled: list[str] = []
        self._notices = notices
        self._zone = zone
        self._watched = [(at, place, each.change) for at, (place, each) in enumerate(self.columns) if each.change]

    def __iter__(self) -> Iterator[tuple[str, Row]]:
        """Yield each row with the time zone in which it must be inserted."""
        timestamps = [at for at, (_, each) in enumerate(self.columns) if each.sql_type.lower().startswith("timestamp")]
        for line, values in self._converted():
            zone = self._zone.localize(values, timestamps) if timestamps else self._zone.name
            if zone != self._zone.name:
                self._notices.add(
                    f"a TIMESTAMP is ambiguous in the time zone {self._zone.name}; to store it exactly, the row's defaults, "
                    f"generated columns and triggers use the fixed offset {zone}",
                    line, ", ".join([values[at].strip("'") for at in timestamps]),
                )  # fmt: skip
            yield zone, (line, ",".join(values))

    def _converted(self) -> Iterator[tuple[int, list[str]]]:
        plans = [(place, each.literal, each.nothing) for place, each in self.columns]
        filled = [(at, each) for at, (_, each) in enumerate(self.columns) if each.for_null]
        emptied = [(place, each.name, each.nothing) for place, each in self.columns if each.nothing != "NULL"]
        for line, cells in self.source.rows(self.bad, Notices()):
            for place, name, stored in emptied:
                if cells[place] is None:
                    self._notices.add(
                        f"{name}: NULL and missing values are stored as {stored}, because the column is NOT NULL", line, ""
                    )
            try:
                values = [nothing if (cell := cells[place]) is None else literal(cell) for place, literal, nothing in plans]
            except ValueError:
                converted = self._one_by_one(line, cells)
                if converted is None:
                    continue
                values = converted
            if not filled or all(values[at] != "NULL" or self._takes_null(line, column) for at, column in filled):
                self._note_changes(line, cells, values)
                yield line, values

    def _note_changes(self, line: int, cells: Cells, values: list[str]) -> None:
        """Note the first value of each column that is stored with another text, unless another note shows it."""
        for at, place, change in self._watched:
            cell, literal = cells[place], values[at]
            if cell is not None and cell != literal != "NULL" and (stored := change(cell, literal)) is not None:
                plan, shown = self.columns[at][1], repr(cell[:40])
                if not any(shown in note for note in plan.notes):
                    self.respelled.append(f"{plan.name}: {column_plans.RESPELLED} (line {line}: {shown} as {stored[:40]})")
                self._stop_watching(place)

    def _stop_watching(self, place: int) -> None:
        self._watched = [each for each in self._watched if each[1] != place]

    def _takes_null(self, line: int, column: ColumnPlan) -> bool:
        """Refuse or report a NULL that the server would replace with a value of its own."""
        if column.for_null == column_plans.NOW:
            self._refuse(line, column, None, f"would store {column.for_null} instead, because it is NOT NULL", "")
            return False
        self._notices.add(f"{column.name}: empty cells get {column.for_null}", line, "")
        return True

    def _one_by_one(self, line: int, cells: Cells) -> list[str] | None:
        """Convert a row with a value that does not fit; return None if the row is left out."""
        values = []
        for place, column in self.columns:
            cell = cells[place]
            try:
                values.append(column.nothing if cell is None else column.literal(cell))
            except Inexact as inexact:
                if not (column.rounds or self.options.rounds):
                    self._refuse(line, column, cell, "would round or cut it", "--round stores such values as the column does, ")
                    return None
                shown = f"{cell} as {inexact.literal}" if column.sql_type.lower().startswith("year") else cell or ""
                self._notices.add(f"{column.name}: rounded or cut to fit {column.sql_type}", line, shown)
                self._stop_watching(place)
                values.append(inexact.literal)
            except ValueError:
                self._refuse(line, column, cell, "has no such value", self._convention_hint(column))
                return None
        return values

    def _convention_hint(self, column: ColumnPlan) -> str:
        """Name the option that decides how the column's cells are read, if the user gave it."""
        given, kind = self.options.conventions, family(column.sql_type)
        if kind == "number" and (given.mark or given.marks):
            return "check the decimal mark of --decimal; "
        return "check the order of --dates; " if kind == "date" and (given.order or given.orders) else ""

    def _refuse(self, line: int, column: ColumnPlan, cell: str | None, why: str, hint: str) -> None:
        self.bad(line, f"{column.name} is {(cell or '')[:40]!r}, and {column.sql_type} {why}")
        if not self.options.skip_bad:
            self.bad.is_complete = False
            self.bad.stop(self.source.name, f"{hint}--skip-bad leaves such rows out")


def write_rows(
    link: Link, target: str, rows: ConvertedRows, total: int, progress: Callable[[float, str], None], *, atomic: bool
) -> int:
    names = ", ".join(quote_name(each.name) for _, each in rows.columns)
    refused: Callable[[RefusedRow], None] | None = None
    if rows.options.skip_bad:

        def refused(row: RefusedRow) -> None:
            rows.bad(row.place, row.problem.message)

    count = 0
    try:
        for zone, group in groupby(rows, itemgetter(0)):
            set_zone(link, zone)
            before = count
            for done in insert(link, f"INSERT INTO {target} ({names}) VALUES", (row for _, row in group), refused, atomic=atomic):
                count = before + done
                progress(count / max(total, 1), f"{count:,} rows")
    except RefusedRow as row:
        raise InterfaceError(
            0, f"{rows.source.name}, {row}; nothing is imported (--skip-bad leaves such rows out)"
        ) from row.problem
    return count
