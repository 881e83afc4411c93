"""A file with a table in it into a table: read once to see what it holds, and once more to write it."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from fauna.catalog.literals import quote_name, quote_plain
from fauna.importing import typed
from fauna.importing.columns import (
    FORMULA_TEXT,
    Ask,
    Column,
    Conventions,
    Decided,
    conventions,
    decided,
    only_dashes,
    without_apostrophe,
)
from fauna.importing.report import Report, Table
from fauna.importing.table_source import TableSource, opened
from fauna.importing.target import (
    RefusedRow,
    Row,
    current_database,
    insert,
    make_database,
    set_modes,
    transaction,
    value_of,
)
from fauna.link.exceptions import InterfaceError
from fauna.link.interface import Link

BAD_SHOWN: Final = 5
PARTIAL_CHARS: Final = 50
BAD_KEPT: Final = 1000
SAMPLE_ROWS: Final = 200
_SUM: Final = re.compile(
    r"(?:grand |sub)?totals?\b|sum\b|gesamt|summe\b|total |totale?\b|итого|合计|总计|總計|合計", re.IGNORECASE
)
Told = Callable[[int, str], None]


@dataclass(frozen=True, slots=True)
class TableOptions:
    """What the user says of a file; None: it is recognised.

    types     by column, as `typed.as_told` has them
    skipped   lines whose rows are left out
    sums      whether a row of sums or units is a row like others
    skip_bad  rows that cannot be read are left out, instead of stopping
    add       to a table that has rows already
    formulas  an apostrophe before a formula belongs to the text
    sheet     of a workbook
    """

    encoding: str | None = None
    delimiter: str | None = None
    header: bool | None = None
    conventions: Conventions = Conventions()
    types: dict[str, str] = field(default_factory=dict)
    skipped: frozenset[int] = frozenset()
    sums: bool | None = None
    skip_bad: bool = False
    add: bool = False
    formulas: bool = False
    sheet: str | None = None


class _Bad:
    """Rows that are left out, or stop the import."""

    def __init__(self) -> None:
        self.count = 0
        self.shown: list[str] = []

    def __call__(self, line: int, why: str) -> None:
        self.count += 1
        if len(self.shown) < BAD_KEPT:
            self.shown.append(f"line {line}: {why}")

    def stop(self, name: str, hint: str) -> None:
        more = f"\n  … {self.count - BAD_SHOWN:,} more" if self.count > BAD_SHOWN else ""
        lines = "".join(f"\n  {each}" for each in self.shown[:BAD_SHOWN])
        raise InterfaceError(0, f"{name}: {self.count:,} of its rows cannot be read:{lines}{more}\nnothing is imported; {hint}")


def import_table(
    link: Link, path: Path, name: str, into: tuple[str | None, str], options: TableOptions, progress: Callable[[float, str], None]
) -> Report:
    """Read `path` into the table `into` (database, table), which is made when there is none.  All of its rows, or nothing."""
    source = opened(
        path, name, encoding=options.encoding, delimiter=options.delimiter, header=options.header, sheet=options.sheet,
        skipped=options.skipped,
    )  # fmt: skip
    bad = _Bad()
    seen = _seen(source, options, bad, lambda line: progress(0.0, f"{line:,} lines looked at"))
    set_modes(link)
    database = into[0] or current_database(link)
    known = _columns_of(link, database, into[1])
    given = Conventions(options.conventions.mark or source.mark, options.conventions.order)
    try:
        if known:
            decisions, notes = _known_columns(seen.columns, known, options, given)
        else:
            decisions, notes = _new_columns(seen.columns, options, given), []
    except Ask as question:
        raise InterfaceError(0, f"{name}: {question}") from None
    if not known:
        _find_slips(seen.columns, options, bad)
    if bad.count and not options.skip_bad:
        bad.stop(name, "--skip-bad leaves these rows out, --type COLUMN=text takes a column as it is")
    if known and not options.add and value_of(link, f"SELECT 1 FROM {quote_name(database, into[1])} LIMIT 1") is not None:
        raise InterfaceError(0, f"{database}.{into[1]} has rows already; --add adds these to them")
    refused = _Bad()
    with transaction(link) if known else _made(link, database, into[1], decisions) as made:
        target = quote_name(database, made or into[1])
        count = _write(link, target, source, decisions, options, refused, seen.rows, progress)
    columns = [(each.name, each.sql_type) for each in decisions if each.written]
    notes = [*source.layout.above_notes(), *notes, *(note for each in decisions for note in each.notes)]
    notes += [note for column in seen.columns for note in column.seen_spaces()]
    return Report(name, "a table", database, source.recognised, [Table(into[1], count, columns)], notes, refused.shown)


@contextmanager
def _made(link: Link, database: str, table: str, columns: list[Decided]) -> Iterator[str]:
    """A name to write to, which becomes `table` when all went well.  Its database is made if there is none."""
    new = make_database(link, database)
    partial = f"{table[:PARTIAL_CHARS]}~importing"
    target = quote_name(database, partial)
    try:
        link.run(f"DROP TABLE IF EXISTS {target}")  # of an import that was killed
        link.run(
            f"CREATE TABLE {target} ({', '.join(f'{quote_name(each.name)} {each.sql_type}' for each in columns if each.written)})"
        )
        yield partial
        link.run(f"RENAME TABLE {target} TO {quote_name(database, table)}")
    except BaseException:
        if link.open:
            link.run(f"DROP DATABASE {quote_name(database)}" if new else f"DROP TABLE IF EXISTS {target}")
        raise


@dataclass(slots=True)
class _Seen:
    columns: list[Column]
    rows: int


def _seen(source: TableSource, options: TableOptions, bad: Told, progress: Callable[[int], None]) -> _Seen:
    """Each value is looked at; the first row may be one of units, the last one of sums."""
    guarded = not options.formulas  # the export puts an apostrophe before a name that looks like a formula
    columns = [Column(name[1:] if guarded and FORMULA_TEXT.match(name) else name) for name in source.layout.names]
    count, last = 0, (0, list[str | None]())
    for line, cells in source.rows(bad):
        if not count and options.sums is None and only_dashes(cells):
            raise _no_row(source, line, "nothing but dashes, as below the names of columns without units")
        for column, cell in zip(columns, cells, strict=True):
            if cell:
                column.see(line, cell)
        count += 1
        last = (line, cells)
        if not count % 10_000:
            progress(line)
    line, cells = last
    word = next((cell for cell in cells if cell), "")
    if options.sums is None and count > 1 and _SUM.match(word) and None in cells:
        raise _no_row(source, line, f"this looks like sums of the rows above ({word!r})")
    return _Seen(columns, count)


def _no_row(source: TableSource, line: int, why: str) -> InterfaceError:
    return InterfaceError(0, f"{source.name}, line {line}: {why}: --skip-lines {line} leaves it out, --sums keeps it as a row")


def _new_columns(columns: list[Column], options: TableOptions, given: Conventions) -> list[Decided]:
    told = {name.lower(): sql_type for name, sql_type in options.types.items()}
    _must_be_there(columns, told)
    file = conventions(columns, given)
    found = []
    for number, column in enumerate(columns, 1):
        sql_type = typed.SKIP if column.is_nothing(number) else told.get(column.name.lower())
        if sql_type is None:
            found.append(decided(column, file, given))
        else:
            found.append(typed.without(column) if sql_type == typed.SKIP else typed.as_told(column, sql_type, file, given))
    return found


def _must_be_there(columns: list[Column], told: Iterable[str]) -> None:
    unknown = set(told) - {column.name.lower() for column in columns}
    if unknown:
        raise Ask(f"there is no column {unknown.pop()!r}; there are {', '.join(column.name for column in columns)}")


def _known_columns(
    columns: list[Column], known: list[typed.Known], options: TableOptions, given: Conventions
) -> tuple[list[Decided], list[str]]:
    """The table's columns, and what to tell of those that only one side has."""
    _must_be_there(columns, [name.lower() for name in options.types])
    skipped = {name.lower() for name, sql_type in options.types.items() if sql_type == typed.SKIP}
    places = typed.places([column.name for column in columns if column.name.lower() not in skipped], known)
    taken = [each.name for each in places.values()]
    absent = [each.name for each in known if each.name not in taken and not each.computed and not each.counted]
    more = [column.name for column in columns if column.name not in places and column.name.lower() not in skipped]
    if len(set(taken)) < len(taken):
        raise Ask(f"two of its columns are the table's {max(taken, key=taken.count)!r}: --type 'NAME=skip' leaves one out")
    if not taken:
        raise Ask(f"the table has none of its columns; it has {', '.join(each.name for each in known)}")
    if more and absent:
        hint = f"rename it there, or --type '{more[0]}=skip' leaves it out"
        raise Ask(f"the table has no column {more[0]!r}, and the file no {absent[0]!r}: {hint}")
    file = conventions(columns, given)
    notes = [f"left out, for the table has no such column: {', '.join(more)}"] if more else []
    notes += [f"not in the file, so that they have their defaults: {', '.join(absent)}"] if absent else []
    return [
        typed.into(column, places[column.name], file, given) if column.name in places else typed.without(column)
        for column in columns
    ], notes


def _columns_of(link: Link, database: str, table: str) -> list[typed.Known]:
    """Of a table that is there; those that compute their values are not written."""
    answer = link.run(
        "SELECT column_name, column_type, is_nullable, extra FROM information_schema.columns WHERE table_schema = ? AND "
        "table_name = ? "
        "ORDER BY ordinal_position", (database, table),
    )  # fmt: skip
    return [
        typed.Known(
            str(name), str(sql_type), nullable == "NO", "GENERATED" in str(extra).upper(), "auto_increment" in str(extra).lower()
        )
        for name, sql_type, nullable, extra in answer.rows
    ]


def _find_slips(columns: list[Column], options: TableOptions, bad: Told) -> None:
    told = {name.lower() for name in options.types}
    for column in columns:
        if column.name.lower() not in told:
            kind = column.kind()
            for slip in column.slips(kind):
                what = "a spreadsheet's error" if slip is column.error else f"no {kind}"
                bad(
                    slip.line,
                    f"{column.name} is {slip.value[:40]!r}, {what}" + (f" ({slip.count - 1:,} more)" if slip.count > 1 else ""),
                )


def _write(
    link: Link, target: str, source: TableSource, decisions: list[Decided], options: TableOptions, bad: _Bad, total: int,
    progress: Callable[[float, str], None],
) -> int:  # fmt: skip
    names = ", ".join(quote_name(each.name) for each in decisions if each.written)
    refused: Callable[[RefusedRow], None] | None = None
    if options.skip_bad:

        def refused(row: RefusedRow) -> None:
            bad(row.place, row.problem.message)

    count = 0
    try:
        for count in insert(link, f"INSERT INTO {target} ({names}) VALUES", _literals(source, decisions, options, bad), refused):
            progress(count / max(total, 1), f"{count:,} rows")
    except RefusedRow as row:
        raise InterfaceError(0, f"{source.name}, {row}; nothing is imported (--skip-bad leaves such rows out)") from None
    return count


def _literals(source: TableSource, decisions: list[Decided], options: TableOptions, bad: _Bad) -> Iterator[Row]:
    literals = [
        (place, quote_plain if options.formulas and each.literal is without_apostrophe else each.literal, each.nothing)
        for place, each in enumerate(decisions)
        if each.written
    ]
    for line, cells in source.rows(bad):
        try:
            yield (
                line,
                ",".join([nothing if (cell := cells[place]) is None else literal(cell) for place, literal, nothing in literals]),
            )
        except ValueError:
            for each, cell in zip(decisions, cells, strict=True):
                _check(each, cell, line, bad)
            if not options.skip_bad:
                bad.stop(source.name, "--skip-bad leaves such rows out")


def _check(column: Decided, cell: str | None, line: int, bad: _Bad) -> None:
    try:
        if cell is not None:
            column.literal(cell)
    except ValueError:
        bad(line, f"{column.name} is {cell[:40]!r}, which is no {column.sql_type}" if cell else "")
