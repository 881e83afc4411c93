"""Import of a snapshot of an SQLite database: tables, rows, keys, AUTOINCREMENT counters and views."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

import apsw

from fauna.catalog.literals import quote_name, quote_plain, sqlite_name
from fauna.importing.definitions import DUPLICATE_ENTRY
from fauna.importing.empty_database import Databases
from fauna.importing.files import dates, numbers
from fauna.importing.literals import changed_time, family
from fauna.importing.report import Report, Table
from fauna.importing.sqlite import expressions, views
from fauna.importing.sqlite import schema as sqlite_schema
from fauna.importing.sqlite.reader import SqliteFile
from fauna.importing.sqlite.schema import Column, Schema, run_in_dialect
from fauna.importing.target import RefusedRow, Row, insert, orphan_notes, set_modes
from fauna.link.exceptions import InterfaceError
from fauna.link.interface import Link

_MADE_BY_MODULE: Final = re.compile(r"""CREATE TABLE (?:'(?:[^']|'')+'|"(?:[^"]|"")+")\(""")


def import_sqlite(link: Link, path: Path, name: str, into: str, *, add: bool, progress: Callable[[float, str], None]) -> Report:
    """Import the file into the database `into`, which must be new or empty or, with `add`, have no tables of the same names."""
    file = SqliteFile(path, name)
    databases = Databases(link, add=add)
    report = Report(name, "SQLite database", into)
    schema = Schema(link, file, report)
    try:
        databases.enter(into)
        set_modes(link)
        link.run(f"CREATE DATABASE IF NOT EXISTS {quote_name(into)}")
        link.run(f"USE {quote_name(into)}")
        link.run("SET foreign_key_checks = 0")
        _bring(link, file, schema, report, progress)
    except BaseException as problem:
        if link.open and not add:
            databases.take_back()
        elif link.open:
            for table in schema.created:
                link.run(f"DROP TABLE IF EXISTS {quote_name(into, table)}")
        if isinstance(problem, apsw.Error | UnicodeDecodeError):
            raise InterfaceError(0, f"{name}: cannot read the SQLite file: {problem}; nothing is imported") from None
        raise
    finally:
        file.close()
    return report


def _bring(link: Link, file: SqliteFile, schema: Schema, report: Report, progress: Callable[[float, str], None]) -> None:
    kinds = {name: kind for _, name, kind, *_ in file.run("PRAGMA table_list")}
    names = [name for kind, name, _, _ in file.objects if kind == "table" and not name.startswith("sqlite_")]
    report.left_out += [f"{name}: a virtual table" for name in names if kinds.get(name) == "virtual"]
    # SQLite takes a table for a part of a virtual one by its name alone, although the application may have created it.
    own = [name for name in names if kinds.get(name) == "shadow" and not _MADE_BY_MODULE.match(file.definition(name))]
    names = [name for name in names if kinds.get(name) == "table" or name in own]
    report.notes += file.rename_invalid_columns(names)
    tables = [schema.create(name) for name in names]
    for table in tables:
        schema.add_foreign_keys(table, tables)
    counts = [table.columns[0].facts.count + table.columns[0].facts.nulls for table in tables]
    total, done = max(sum(counts), 1), 0
    for table, count in zip(tables, counts, strict=True):

        def on_progress(rows: int, done: int = done, name: str = table.name) -> None:
            progress((done + rows) / total, f"{name}: {rows:,} rows")

        rows = _write(link, file, table, on_progress)
        report.notes += _respelled_times(file, table)
        report.notes += _negative_zeros(file, table)
        for column in table.columns:
            if column.generated:
                schema.generate(table, column)
        report.tables.append(Table(table.name, rows, [(column.name, column.sql_type) for column in table.columns]))
        families = {column.name.lower(): family(column.sql_type) for column in table.columns}
        _add_checks(link, file, table.name, families, report)
        done += count
    report.notes += orphan_notes(link, report.database, schema.created)  # the target compares keys by other rules
    views.create(link, file, report)
    report.left_out += [f"{name}: a trigger" for kind, name, _, _ in file.objects if kind == "trigger"]
    for pragma in ("user_version", "application_id"):
        report.left_out += [f"PRAGMA {pragma} = {value}" for (value,) in file.run(f"PRAGMA {pragma}") if value]


def _respelled_times(file: SqliteFile, table: sqlite_schema.Table) -> Iterator[str]:
    """Report the first date or time of each column that is stored with another text.  Time zones have their own note."""
    for column in table.columns:
        if (kind := family(column.sql_type)) in ("date", "time") and not column.facts.zoned:
            for (value,) in file.rows(table.name, [column.name]):
                if value is not None and (stored := changed_time(value, _literal(value, kind))):
                    yield f"{table.name}.{column.name}: values are stored in another notation ({value!r} as {stored})"
                    break


def _negative_zeros(file: SqliteFile, table: sqlite_schema.Table) -> Iterator[str]:
    for column in table.columns:
        if column.facts.reals and column.facts.least <= 0 and family(column.sql_type) == "number":
            if any(value == 0 and math.copysign(1, value) < 0 for (value,) in file.rows(table.name, [column.name])):
                yield f"{table.name}.{column.name}: -0 is stored as 0"


def _add_checks(link: Link, file: SqliteFile, table: str, families: dict[str, str], report: Report) -> None:
    definition = file.definition(table)
    for condition in expressions.checks(definition):
        problem = run_in_dialect(link, f"ALTER TABLE {sqlite_name(table)} ADD CHECK {condition}")
        if problem:
            report.left_out.append(f"{table}: CHECK {condition[:60]}: {problem}")
        elif different := expressions.check_differences(condition, families, definition):
            report.notes.append(
                f"{table}: CHECK {condition[:60]} may accept different rows than in SQLite, because in FaunaDB {different}"
            )


def _write(link: Link, file: SqliteFile, table: sqlite_schema.Table, progress: Callable[[int], None]) -> int:
    columns = table.columns
    head = f"INSERT INTO {quote_name(table.name)} ({', '.join(quote_name(column.name) for column in columns)}) VALUES"
    count = 0
    try:
        for count in insert(link, head, _literals(file, table.name, columns)):
            progress(count)
    except RefusedRow as row:
        cause = " (key values that differ in SQLite are equal in the column's type here)" * (row.problem.errno == DUPLICATE_ENTRY)
        raise InterfaceError(0, f"{table.name}, row {row.place}: {row.problem.message}{cause}; nothing is imported") from None
    return count


def _literals(file: SqliteFile, table: str, columns: list[Column]) -> Iterator[Row]:
    kinds = ["double" if column.sql_type == "DOUBLE" else family(column.sql_type) for column in columns]
    number = 0
    try:
        for number, row in enumerate(file.rows(table, [column.name for column in columns]), 1):
            yield number, ",".join([_literal(value, kind) for value, kind in zip(row, kinds, strict=True)])
    except UnicodeDecodeError:
        raise InterfaceError(0, f"{table}, row {number + 1}: a text value is not UTF-8; nothing is imported") from None


def _literal(value: Any, kind: str) -> str:
    if value is None:
        return "NULL"
    if isinstance(value, str):
        if kind == "date" and (found := dates.moment(value)) is not None:
            return quote_plain(found.literal(""))
        return quote_plain(dates.clock(value) or value if kind == "time" else value)
    if isinstance(value, bytes):
        return f"X'{value.hex()}'"
    if kind == "double":
        return numbers.double_literal(float(value))
    if kind == "number":
        return numbers.number(repr(value), ".") if isinstance(value, float) else repr(value)
    return f"'{value!r}'"
