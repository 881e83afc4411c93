"""Import of a tabular file in two passes: the first infers the column types, and the second writes the rows."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from itertools import groupby, zip_longest
from operator import itemgetter
from pathlib import Path
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.client.database import MAIN
from fauna.exporting.snapshot import is_generated, is_json_column, is_mariadb
from fauna.importing import column_plans, keys
from fauna.importing.cells import Cells, LineRange, Notices
from fauna.importing.column_plans import ColumnPlan
from fauna.importing.columns import FORMULA_TEXT, AmbiguousInput, Column, Conventions, only_dashes
from fauna.importing.json_rows import NoRows
from fauna.importing.literals import Inexact, family
from fauna.importing.report import Report, Table
from fauna.importing.session_zone import UTC_ZONE, SessionZone, set_zone, zone_of
from fauna.importing.table_source import SourceOptions, TableSource, opened
from fauna.importing.target import (
    RefusedRow,
    Row,
    has_transactions,
    insert,
    make_database,
    set_modes,
    transaction,
    value_of,
)
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link

BAD_SHOWN: Final = 5
PARTIAL_CHARS: Final = 50
BAD_KEPT: Final = 1000
_SUM: Final = re.compile(
    r"(?:grand |sub)?totals?\b|sum\b|gesamt|ergebnis\b|summe\b|total |totale?\b|итого|合计|总计|總計|合計", re.IGNORECASE
)
_ABOUT_COLUMNS: Final = frozenset({1060, 1064, 1071, 1074, 1117, 1118, 1166, 1170, 1300, 4161})
Told = Callable[[int, str], None]


@dataclass(frozen=True, slots=True)
class TableOptions:
    """The user's options for a tabular file.  None means that the setting is detected.

    types        column types by name, as `typed.with_given_type` accepts them
    skipped      lines whose rows are skipped
    sums         whether a row of totals or units is imported like any other row
    skip_bad     skip unreadable rows instead of stopping
    add          allow a table that already has rows
    formulas     keep an apostrophe before a formula as part of the text
    sheet        the sheet of a workbook
    header       whether there is a header row, or its line number
    rows         the member of a JSON object that holds the rows
    quotes       False if quotes are ordinary characters
    rounds       let an existing column round or truncate values instead of stopping
    key          the columns of a new table's primary key; NAME=auto adds an AUTO_INCREMENT column
    backslashes  one of `delimited.BACKSLASHES`
    """

    encoding: str | None = None
    delimiter: str | None = None
    header: bool | int | None = None
    conventions: Conventions = Conventions()
    types: dict[str, str] = field(default_factory=dict)
    skipped: frozenset[int] = frozenset()
    sums: bool | None = None
    skip_bad: bool = False
    add: bool = False
    formulas: bool = False
    sheet: str | None = None
    rows: str | None = None
    quotes: bool = True
    rounds: bool = False
    key: tuple[str, ...] = ()
    backslashes: str | None = None

    @property
    def skipped_columns(self) -> set[str]:
        """Return the names, in lower case, of the columns that --type leaves out."""
        return {name.lower() for name, sql_type in self.types.items() if sql_type == column_plans.SKIP}

    def source(self) -> SourceOptions:
        return SourceOptions(
            self.encoding, self.delimiter, self.header, self.skipped, self.sheet, self.rows, self.quotes, self.backslashes
        )


class _Bad:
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


def import_table(
    link: Link, path: Path, name: str, into: tuple[str | None, str], options: TableOptions, progress: Callable[[float, str], None]
) -> Report:
    """Import `path` atomically into the table `into` (database, table), creating the table if necessary."""
    database, table = into[0] or value_of(link, "SELECT DATABASE() LIMIT 1") or MAIN, into[1]
    try:
        source = opened(path, name, options.source())
    except NoRows:
        if not _columns_of(link, database, table):
            raise
        _require_empty(link, database, table, options)
        return Report(name, "a table", database, {"form": "JSON"}, [Table(table)])
    zone = zone_of(link)
    set_modes(link)
    known = _columns_of(link, database, table)
    source = replace(source, layout=source.layout.preferring({each.name for each in known}))
    ignored = options.skipped_columns
    source = replace(source, ignored=frozenset(at for at, each in enumerate(source.layout.names) if each.lower() in ignored))
    bad, notices = _Bad(), Notices(source.layout.header or source.layout.first)
    seen = _seen(source, options, bad, notices, lambda line: progress(0.0, f"{line:,} lines scanned"))
    source = _name_columns(source, seen.columns, [each.name for each in known], options)
    decisions, notes, key = _planned(source, seen.columns, known, options)
    _report_slips(decisions, bad)
    if bad.count and not options.skip_bad:
        bad.stop(name, _suggested_options(source, decisions))
    if known:
        _require_empty(link, database, table, options)
    with transaction(link) if known else _made(link, database, table, decisions, key) as made:
        if made and options.types:
            decisions = _as_created(source, decisions, seen.columns, _columns_of(link, database, made), options)
        rows = _Rows(source, decisions, options, notices, SessionZone(link, zone if known else UTC_ZONE))
        atomic = has_transactions(link, database, made or table)
        try:
            count = _write(link, quote_name(database, made or table), rows, seen.rows, progress, atomic=atomic)
        except InterfaceError as problem:
            if atomic or made:
                raise
            kept = f"the earlier rows stay, because {table} has no transactions"
            raise InterfaceError(problem.errno, problem.message.replace("nothing is imported", kept)) from None
    set_zone(link, zone)
    columns = [(each.name, each.sql_type) for each in decisions if each.written]
    notes = [
        *source.notes,
        *source.layout.notes(),
        *notes,
        *(note for each in decisions for note in each.notes),
        *notices.notes(),
        *rows.respelled,
        *_encoding_notes(source, decisions),
        *([] if is_mariadb(link) else _mysql_notes(columns)),
    ]
    margins = [str(number) for number, column in enumerate(seen.columns, 1) if column.is_margin]
    notes += [f"columns without a name or a value are left out: {', '.join(margins)}"] if margins else []
    left_out = [*source.left_out, *rows.bad.listed()]
    return Report(name, "a table", database, source.recognised, [Table(table, count, columns)], notes, left_out)


def _mysql_notes(columns: list[tuple[str, str]]) -> Iterator[str]:
    """Report what MySQL changes without a warning, given the names and types of the columns."""
    for name, sql_type in columns:
        if max(name) > "\uffff":
            yield f"{name}: MySQL stores emoji and other four-byte characters of this name as ?"
        if sql_type.lower().startswith("json"):
            yield (
                f"{name}: MySQL sorts JSON members, drops duplicate ones, and may change the digits of a number from the 16th "
                "on; a text column keeps the documents as they are"
            )


def _encoding_notes(source: TableSource, plans: list[ColumnPlan]) -> Iterator[str]:
    """Report the binary columns that do not get the file's own bytes, because its text is decoded first."""
    if not re.match(r"(?i)utf.?8|ascii", source.recognised.get("encoding", "utf-8")):
        for plan in plans:
            if family(plan.sql_type) == "binary":
                yield f"{plan.name}: text is stored as UTF-8, not as the file's bytes; write binary values as 0x… to keep them"


def _suggested_options(source: TableSource, plans: list[ColumnPlan]) -> str:
    """Return the options that may help with a file's unreadable rows."""
    options = ["--skip-bad leaves these rows out"]
    if not source.layout.header and not source.sparse:
        options.append("--header reads the first row as column names")
    if any(plan.slips for plan in plans):
        options.append("--type COLUMN=text imports a column as text")
    elif not source.declares:
        options.append("--delimiter chooses another delimiter")
    return ", ".join(options)


def _name_columns(source: TableSource, columns: list[Column], known: list[str], options: TableOptions) -> TableSource:
    """Give the columns the `known` names of an existing table, if the file has exactly these names or has no header."""
    names, notes = [_unescaped_name(each, source, options) for each in source.layout.written], list(source.notes)
    if escaped := [written for written, name in zip(source.layout.written, names, strict=True) if written != name]:
        notes.append(f"the apostrophe before the column name {escaped[0]!r} is removed; --formulas keeps it")
    by_position = not names and options.header is False and len(columns) == len(known)
    if by_position and not {name.lower() for name in known} & set(source.layout.names):
        names = known
        notes.append(f"the file has no header, so its columns are matched by position: {', '.join(known)}")
    if names and len(set(names)) == len(names) and set(known).issuperset(names):
        source = replace(source, layout=replace(source.layout, renamed=()))
        for column, name in zip(columns, names, strict=True):
            column.name, column.is_unnamed = name, False
    return replace(source, notes=tuple(notes))


def _require_empty(link: Link, database: str, table: str, options: TableOptions) -> None:
    if not options.add and value_of(link, f"SELECT 1 FROM {quote_name(database, table)} LIMIT 1") is not None:
        raise InterfaceError(0, f"{database}.{table} is not empty; use --add to append to it")


def _unescaped_name(name: str, source: TableSource, options: TableOptions) -> str:
    """Remove the apostrophe that a CSV export puts before a column name that looks like a formula."""
    return name[1:] if not (options.formulas or source.declares) and FORMULA_TEXT.match(name) else name


def _planned(
    source: TableSource, columns: list[Column], known: list[column_plans.ExistingColumn], options: TableOptions
) -> tuple[list[ColumnPlan], list[str], list[str]]:
    """Return the plan for each column, notes on columns that only one side has, and the clauses of a new table's key."""
    with _conventions(source, options) as given:
        _must_be_there(columns, [*(name.lower() for name in options.types), *given.marks, *given.orders])
        _must_have_current_names(source, columns, [*options.types, *options.key, *options.conventions.column_names])
        if given.mark == "," and options.delimiter is None and _may_be_one_column(source, columns):
            raise AmbiguousInput("the comma may be the decimal mark (--delimiter ';') or separate two columns (--delimiter ,)")
        if known and options.key:
            raise AmbiguousInput("--primary-key applies only to a new table; use ALTER TABLE to add a key to an existing one")
        if known:
            decisions, notes = _known_columns(columns, known, options, given)
            optional = {each.name for each in known if source.sparse and each.has_default and not each.required}
            return (
                [replace(each, for_null=column_plans.NOT_DEFAULT) if each.name in optional else each for each in decisions],
                notes,
                [],
            )
        decisions, key = keys.laid_out(_new_columns(columns, options, given), columns, options.key)
        return decisions, [], key


def _may_be_one_column(source: TableSource, columns: list[Column]) -> bool:
    """Tell whether a file without a header has only lines such as 1,50, which were split at their commas."""
    is_pair = len(columns) == 2 and not source.layout.header and source.recognised.get("delimiter") == "comma"
    return is_pair and all(each.kinds["number"].count + each.code.count == each.count and not each.cents for each in columns)


def _as_created(
    source: TableSource,
    plans: list[ColumnPlan],
    columns: list[Column],
    created: list[column_plans.ExistingColumn],
    options: TableOptions,
) -> list[ColumnPlan]:
    """Adapt the plans to the new table, whose last columns are the file's."""
    remaining = iter(created[-sum(plan.written for plan in plans) :])
    with _conventions(source, options) as given:
        return [
            column_plans.as_created(plan, column, next(remaining), given, formulas=options.formulas) if plan.written else plan
            for plan, column in zip(plans, columns, strict=True)
        ]


@contextmanager
def _conventions(source: TableSource, options: TableOptions) -> Iterator[Conventions]:
    """Yield the conventions for planning columns, and report an ambiguity as an error in the file."""
    try:
        yield replace(options.conventions.in_lower_case(), point=source.is_json, day_zero=source.day_zero)
    except AmbiguousInput as question:
        raise InterfaceError(0, f"{source.name}: {question}") from None


@contextmanager
def _made(link: Link, database: str, table: str, columns: list[ColumnPlan], key: list[str]) -> Iterator[str]:
    """Yield the name of a staging table that is renamed to `table` on success.  Create the database if necessary."""
    digest = hashlib.sha256(quote_name(database, table).encode()).hexdigest()
    with _only_import(link, digest, f"{database}.{table}"):
        parts = [*key, *(f"{quote_name(each.name)} {each.sql_type}" for each in columns if each.written)]
        partial = f"{table if len(table) <= PARTIAL_CHARS else table[: PARTIAL_CHARS - 8] + digest[:8]}~importing"
        with _staged(link, database, table, partial, parts):
            yield partial


@contextmanager
def _only_import(link: Link, digest: str, shown: str) -> Iterator[None]:
    """Hold a named lock, so that no second import uses the same staging table.  It ends with a connection that is lost."""
    lock = f"'faunadb import {digest[:32]}'"
    if value_of(link, f"SELECT GET_LOCK({lock}, 0)") != "1":
        raise InterfaceError(0, f"another import is creating {shown}; nothing is imported")
    try:
        yield
    finally:
        if link.open:
            link.run(f"SELECT RELEASE_LOCK({lock})")


@contextmanager
def _staged(link: Link, database: str, table: str, partial: str, parts: list[str]) -> Iterator[None]:
    new, target = make_database(link, database), quote_name(database, partial)
    try:
        link.run(f"DROP TABLE IF EXISTS {target}")  # left by an import that was killed
        try:
            link.run(f"CREATE TABLE {target} ({', '.join(parts)})")
        except Error as problem:
            if problem.errno not in _ABOUT_COLUMNS:
                raise
            hint = "--type COLUMN=TYPE changes a column, and --type COLUMN=skip leaves it out"
            raise InterfaceError(0, f"{database}.{table} cannot be created: {problem.message} ({hint})") from None
        yield
        link.run(f"RENAME TABLE {target} TO {quote_name(database, table)}")
    except BaseException:
        if link.open:
            link.run(f"DROP TABLE IF EXISTS {target}")
            if new and value_of(link, f"SHOW TABLES FROM {quote_name(database)}") is None:  # another client may have used it
                link.run(f"DROP DATABASE {quote_name(database)}")
        raise


@dataclass(slots=True)
class _Seen:
    columns: list[Column]
    rows: int


def _seen(source: TableSource, options: TableOptions, bad: Told, notices: Notices, progress: Callable[[int], None]) -> _Seen:
    """Collect the column statistics, and check for a first row of units and a last row of totals."""
    columns = [
        Column(_unescaped_name(name, source, options), is_unnamed=not written.strip())
        for name, written in zip_longest(source.layout.names, source.layout.written, fillvalue="")
    ]
    count, last = 0, (0, list[str | None]())
    for line, cells in source.rows(bad, notices):
        if not count and options.sums is None and only_dashes(cells):
            raise _no_row(source, line, "this row has only dashes or markers such as NULL, and may be a row of units")
        for column, cell in zip(columns, cells, strict=True):
            if cell is not None:
                column.see(line, cell)
        count += 1
        last = (line, cells)
        if not count % 10_000:
            progress(line)
    line, cells = last
    word = next((cell for cell in cells if cell), "")
    if options.sums is None and count > 1 and _SUM.match(word):
        if None in cells:
            raise _no_row(source, line, f"this row looks like a totals row ({word!r})")
        notices.add("the last row is imported, but may hold totals; --skip-lines leaves it out", line, word)
    return _Seen(columns, count)


def _no_row(source: TableSource, line: int, why: str) -> InterfaceError:
    return InterfaceError(0, f"{source.name}, line {line}: {why}: --skip-lines {line} leaves it out, --sums keeps it as a row")


def _new_columns(columns: list[Column], options: TableOptions, given: Conventions) -> list[ColumnPlan]:
    told = {name.lower(): sql_type for name, sql_type in options.types.items()}
    if options.skipped_columns.issuperset(column.name.lower() for column in columns):
        raise AmbiguousInput("no columns to import: every column is skipped")
    found = []
    for column in columns:
        sql_type = column_plans.SKIP if column.is_margin else told.get(column.name.lower())
        if sql_type is None:
            found.append(column_plans.inferred(column, given, formulas=options.formulas))
        elif sql_type == column_plans.SKIP:
            found.append(column_plans.without(column))
        else:
            found.append(column_plans.with_given_type(column, sql_type, given, formulas=options.formulas))
    return found


def _must_be_there(columns: list[Column], told: Iterable[str]) -> None:
    unknown = set(told) - {column.name.lower() for column in columns}
    if unknown:
        raise AmbiguousInput(
            f"there is no column {unknown.pop()!r}; the columns are {', '.join(column.name for column in columns)}"
        )


def _must_have_current_names(source: TableSource, columns: list[Column], named: list[str]) -> None:
    """Refuse a renamed column's old name, which would select the column that differs from it only in letter case."""
    current = {column.name for column in columns}
    for written, column in zip(source.layout.written, columns, strict=False):
        if written in named and written not in current:
            raise AmbiguousInput(f"the column {written!r} is renamed to {column.name}; use that name in options")


def _known_columns(
    columns: list[Column], known: list[column_plans.ExistingColumn], options: TableOptions, given: Conventions
) -> tuple[list[ColumnPlan], list[str]]:
    """Match the file's columns to an existing table; also return notes on columns that only one side has."""
    told = {name.lower() for name in options.types}
    skipped = options.skipped_columns | {column.name for column in columns if column.is_margin}
    places = column_plans.places([column.name for column in columns if column.name.lower() not in skipped], known)
    taken = [each.name for each in places.values()]
    absent = [each.name for each in known if each.name not in taken and not each.computed and not each.counted]
    more = [column.name for column in columns if column.name not in places and column.name.lower() not in skipped]
    if len(set(taken)) < len(taken):
        raise AmbiguousInput(
            f"two columns of the file match the table's {max(taken, key=taken.count)!r}: --type 'NAME=skip' leaves one out"
        )
    if not taken:
        hint = (
            "; use --header to treat the first row as the header, or --header-line N if it is shorter than the rows; "
            "--no-header matches the columns by position, if the file "
            f"has all {len(known)}"
        )
        raise AmbiguousInput(
            f"no column of the file matches the table, whose columns are {', '.join(each.name for each in known)}{hint}"
        )
    if more and absent:
        hint = f"rename the column in the file, or leave it out with --type '{more[0]}=skip'"
        raise AmbiguousInput(f"the table has no column {more[0]!r}, and the file has no column {absent[0]!r}: {hint}")
    notes = [f"columns left out because the table does not have them: {', '.join(more)}"] if more else []
    notes += [f"columns that are not in the file get their default values: {', '.join(absent)}"] if absent else []
    notes += column_plans.inexact_matches(places)
    notes += column_plans.unused_types(places, options.types)
    return [
        column_plans.into(column, places[column.name], given, formulas=options.formulas, told=column.name.lower() in told)
        if column.name in places
        else column_plans.without(column)
        for column in columns
    ], notes


def _columns_of(link: Link, database: str, table: str) -> list[column_plans.ExistingColumn]:
    """Return the columns of an existing table.  Generated columns are marked, because they are not written."""
    answer = link.run(
        "SELECT column_name, column_type, is_nullable, extra, COALESCE(column_default, 'NULL') FROM information_schema.columns "
        "WHERE table_schema = ? AND table_name = ? ORDER BY ordinal_position", (database, table),
    )  # fmt: skip
    rows = [[str(value) for value in row] for row in answer.rows]
    checks = ""  # MariaDB and FaunaDB keep JSON as LONGTEXT with a check
    if any(sql_type == "longtext" for _, sql_type, *_ in rows):
        with suppress(Error):  # an account with privileges on single columns may not read the definition
            checks = str(next(iter(link.run(f"SHOW CREATE TABLE {quote_name(database, table)}").rows))[1])
    return [
        column_plans.ExistingColumn(
            name, "json" if is_json_column(name, sql_type, checks) else sql_type, nullable == "NO", is_generated(extra),
            "auto_increment" in extra.lower(), default != "NULL",
        )
        for name, sql_type, nullable, extra, default in rows
    ]  # fmt: skip


def _report_slips(decisions: list[ColumnPlan], bad: _Bad) -> None:
    reasons: dict[int, list[str]] = {}
    for column in decisions:
        for slip, why in column.slips:
            more = f" ({slip.count - 1:,} more)" if slip.count > 1 else ""
            reasons.setdefault(slip.line, []).append(f"{column.name} is {slip.value[:40]!r}, {why}{more}")
            bad.is_complete &= not more
    for line, found in sorted(reasons.items()):
        bad(line, "; ".join(found))


class _Rows:
    """The file's rows as literals.  Rows that cannot be converted go to `bad`, and rounded values to `notices`."""

    def __init__(
        self, source: TableSource, decisions: list[ColumnPlan], options: TableOptions, notices: Notices, zone: SessionZone
    ) -> None:
        self.source = source
        self.options = options
        self.columns = [(place, each) for place, each in enumerate(decisions) if each.written]
        self.bad = _Bad()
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
        """Note the first value of each column that is stored with another text, unless another note explains it."""
        for at, place, change in self._watched:
            cell, literal = cells[place], values[at]
            if cell is not None and cell != literal != "NULL" and (stored := change(cell, literal)) is not None:
                name = self.columns[at][1].name
                self.respelled.append(f"{name}: {column_plans.RESPELLED} (line {line}: {cell[:40]!r} as {stored[:40]})")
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
                self._notices.add(f"{column.name}: rounded or cut to fit {column.sql_type}", line, cell or "")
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


def _write(link: Link, target: str, rows: _Rows, total: int, progress: Callable[[float, str], None], *, atomic: bool) -> int:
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
