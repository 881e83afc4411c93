"""The second pass over a tabular file, which converts the cells to literals and inserts the rows."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import groupby
from operator import itemgetter
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.importing.files import blocks, column_plans
from fauna.importing.files.blocks import Block
from fauna.importing.files.cells import Cells, LineRange, Notices
from fauna.importing.files.column_plans import ColumnPlan
from fauna.importing.files.columns import CACHED_MAX, TEXT_CHARS
from fauna.importing.files.options import TableOptions
from fauna.importing.files.table_source import TableSource
from fauna.importing.literals import Inexact, Literal, family
from fauna.importing.session_zone import SessionZone, set_zone
from fauna.importing.target import (
    STATEMENT_CHARS,
    RefusedRow,
    Row,
    Run,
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


class _Literals(dict[str | None, str]):
    """The literals of a block's cells, of which the first short ones are remembered."""

    def __init__(self, literal: Literal) -> None:
        super().__init__({None: "NULL"})
        self._literal = literal

    def __missing__(self, cell: str) -> str:
        found = self._literal(cell.replace('""', '"'))
        if len(self) < CACHED_MAX and len(cell) < TEXT_CHARS:
            self[cell] = found
        return found


class ConvertedRows:
    """The file's rows as literals.  Rows that cannot be converted go to `bad`, and rounded values to `notices`."""

    def __init__(
        self, source: TableSource, decisions: list[ColumnPlan], options: TableOptions, notices: Notices, zone: SessionZone
    ) -> None:
        self.source = source
        self.options = options
        self.columns = [(place, each) for place, each in enumerate(decisions) if each.written]
        self.bad = BadRows()
        self._notices = notices
        self._zone = zone
        self._timestamps = [at for at, (_, each) in enumerate(self.columns) if each.sql_type.lower().startswith("timestamp")]
        self._verbatim = tuple(each.verbatim for each in decisions)
        self._literals = {place: _Literals(each.literal) for place, each in self.columns}

    def rows(self, *, runs: bool) -> Iterator[tuple[str, Row]]:
        """Yield each row or, if `runs`, each `Run` of rows, with the time zone in which it must be inserted."""
        runs = runs and (not self._timestamps or self._zone.is_utc)
        for found in self.source.rows(
            self.bad, Notices(), lambda: self._verbatim if runs else (blocks.ANY,) * len(self._verbatim)
        ):
            if runs and isinstance(found, Block) and (run := self._run(found)):
                yield self._zone.name, (0, run)
            else:
                yield from self._singly(found.rows() if isinstance(found, Block) else [found])

    def _singly(self, rows: Iterable[tuple[int, Cells]]) -> Iterator[tuple[str, Row]]:
        for line, cells in rows:
            if (values := self._row(line, cells)) is None:
                continue
            zone = self._zone.localize(values, self._timestamps) if self._timestamps else self._zone.name
            if zone != self._zone.name:
                self._notices.add(
                    f"a TIMESTAMP is ambiguous in the time zone {self._zone.name}; to store it exactly, the row's defaults, "
                    f"generated columns and triggers use the fixed offset {zone}",
                    line, ", ".join([values[at].strip("'") for at in self._timestamps]),
                )  # fmt: skip
            yield zone, (line, ",".join(values))

    def _run(self, block: Block) -> Run | None:
        """Convert a block a column at a time; return None if some row needs a note or a refusal."""
        required = [place for place, each in self.columns if each.for_null or each.nothing != "NULL"]
        try:
            run = Run(block.sql(self._literals))
            for place, cells in zip(required, block.cells(required) if "NULL" in run else (), strict=False):
                if None in cells or block.usual[place] is blocks.ANY and "NULL" in map(self._literals[place].__getitem__, cells):
                    return None
        except ValueError:
            return None
        run.size, run.rows = block.size, lambda: (row for _, row in self._singly(block.rows()))
        return run if len(run) < 2 * STATEMENT_CHARS else None

    def _row(self, line: int, cells: Cells) -> list[str] | None:
        """Convert a row; return None if it is left out."""
        values = []
        for place, column in self.columns:
            cell = cells[place]
            if cell is None and column.nothing != "NULL":
                what = f"NULL and missing values are stored as {column.nothing}, because the column is NOT NULL"
                self._notices.add(f"{column.name}: {what}", line, "")
            try:
                values.append(column.nothing if cell is None else column.literal(cell))
            except Inexact as inexact:
                if not (column.rounds or self.options.rounds):
                    self._refuse(line, column, cell, "would round or cut it", "--round stores such values as the column does, ")
                    return None
                shown = f"{cell} as {inexact.literal}" if column.sql_type.lower().startswith("year") else cell or ""
                self._notices.add(f"{column.name}: rounded or cut to fit {column.sql_type}", line, shown)
                values.append(inexact.literal)
            except ValueError:
                self._refuse(line, column, cell, "has no such value", self._convention_hint(column))
                return None
            if column.for_null and values[-1] == "NULL" and not self._takes_null(line, column):
                return None
        return values

    def _takes_null(self, line: int, column: ColumnPlan) -> bool:
        """Refuse or report a NULL that the server would replace with a value of its own."""
        if column.for_null == column_plans.NOW:
            self._refuse(line, column, None, f"would store {column.for_null} instead, because it is NOT NULL", "")
            return False
        self._notices.add(f"{column.name}: empty cells get {column.for_null}", line, "")
        return True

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
        for zone, group in groupby(rows.rows(runs=atomic), itemgetter(0)):
            set_zone(link, zone)
            before = count
            batches = (row for _, row in group)
            for done in insert(link, f"INSERT INTO {target} ({names}) VALUES", batches, refused, atomic=atomic):
                count = before + done
                progress(count / max(total, 1), f"{count:,} rows")
    except RefusedRow as row:
        raise InterfaceError(
            0, f"{rows.source.name}, {row}; nothing is imported (--skip-bad leaves such rows out)"
        ) from row.problem
    progress(1.0, f"{count:,} rows")  # the last chance to stop
    return count
