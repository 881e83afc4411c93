"""Export of tables and query results, one file each.  The export of a whole database also includes `schema.sql`."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote

from fauna.exporting import delimited, json_lines, parquet, workbook
from fauna.exporting.output import complete, text_output
from fauna.exporting.snapshot import Column, Snapshot
from fauna.exporting.statements import statements
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.row import unique_names
from fauna.link.sql_text import masked
from fauna.link.value_types import ValueType

SCHEMA: Final = "schema.sql"
DATA_FORMS: Final = ("csv", "tsv", "json", "jsonl", "parquet")
SIZE_COMMENT: Final = "-- Bytes of the data file: "
DELIMITER_COMMENT: Final = "-- Delimiter of the data files, percent-encoded: "
FORMULAS_COMMENT: Final = "-- Formulas in the data files are not escaped"
STEP_ROWS: Final = 10_000
_WARNINGS_SHOWN: Final = 5
_FLOAT: Final = 4
_BIT: Final = 16
_SCALE_MAX: Final = 30  # a greater one means that none is declared
_JSON_TYPES: Final = ("longtext", "json")
_MAY_BE_JSON: Final = (*_JSON_TYPES, "varchar", "text", "mediumtext")  # the result types of JSON functions
ProgressCallback = Callable[[str, int], None]
_CHANGES_SCHEMA: Final = re.compile(r"\s*(?:ALTER|CREATE|DROP|GRANT|RENAME|REVOKE|TRUNCATE)\b", re.IGNORECASE)
# MySQL's type codes, because the columns of a query result have no type names.
_TYPES: Final = {
    0: "decimal", 1: "tinyint", 2: "smallint", 3: "int", 4: "double", 5: "double", 8: "bigint", 9: "mediumint", 13: "year",
    7: "timestamp", 10: "date", 11: "time", 12: "datetime", 16: "bit", 245: "json", 246: "decimal", 255: "geometry",
    251: "longtext", 252: "longtext",
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class Form:
    """An output format.

    name      csv, tsv, json, jsonl, parquet or xlsx; also the file extension
    encoding  a Python codec name; utf-8-sig writes a byte-order mark
    """

    name: str
    delimited: delimited.Form = delimited.Form()
    encoding: str = "utf-8"
    replace: bool = False

    def lines(self, columns: Sequence[Column], rows: Iterable[Sequence[Any]]) -> Iterator[str]:
        if self.name == "json":
            return json_lines.array(columns, rows)
        return json_lines.lines(columns, rows) if self.name == "jsonl" else delimited.lines(columns, rows, self.delimited)


def write_query_result(source: Snapshot, sql: str, path: Path | None, form: Form, on_progress: ProgressCallback) -> list[str]:
    """Write the rows of a SELECT; return what the file does not keep."""
    if _CHANGES_SCHEMA.match(masked(sql)):  # DDL would commit the snapshot's transaction and take effect
        raise InterfaceError(0, "this statement returns no result set to export; it was not run. Use a SELECT")
    zone = _unused_time_zone(source)
    answer = source.link.run(sql, stream=True, as_text=True)
    if answer.shape is None:
        raise InterfaceError(0, "this statement returns no result set to export; use a SELECT")
    columns = [Column(each.name, _TYPES.get(each.type_code, "varchar"), "") for each in answer.shape.columns]
    if form.name == "parquet":
        columns = list(map(_with_size, columns, answer.shape.types, strict=True))
    rounded = [
        f"{each.name}: any digits of this FLOAT after the sixth, which the server does not send; CAST(… AS DOUBLE) keeps them"
        for each in answer.shape.columns
        if each.type_code == _FLOAT and not 0 < (each.scale or 0) <= _SCALE_MAX
    ]
    renamed = _make_names_unique(columns) if form.name in ("json", "jsonl", "parquet") else []
    bits = {place: each.precision or 1 for place, each in enumerate(answer.shape.columns) if each.type_code == _BIT}
    doubtful: set[int] = set()
    rows = (_with_numbers_for_bits(row, bits, doubtful) for row in answer.rows) if bits else iter(answer.rows)
    try:
        left_out = rounded + renamed + _write(form, path, columns, rows, "query", on_progress)
    finally:
        answer.close()
    if isinstance(answer.following, Error):
        raise answer.following
    if answer.following is not None and answer.following.shape is not None:
        left_out.append("the statement's other result sets")
    left_out += _warnings(source) + zone  # a streamed result from a server has no warning count
    doubt = (
        "the values of this BIT column may be wrong if it is an expression, because the server sends those as digits; "
        "add + 0 to get exact values"
    )
    return left_out + [f"{columns[place].name}: {doubt}" for place in sorted(doubtful) if not source.is_faunadb]


def _with_size(column: Column, kind: ValueType) -> Column:
    """Add to a query's column what a typed format must know."""
    if kind.name == "bytes" and column.data_type != "bit":
        return replace(column, data_type="blob")
    return replace(column, column_type=f"decimal({kind.precision or 65},{kind.scale})") if kind.name == "decimal" else column


def _warnings(source: Snapshot) -> list[str]:
    """Return the first warnings of the last statement, such as the one for a truncated GROUP_CONCAT."""
    rows = source.link.run(f"SHOW WARNINGS LIMIT {_WARNINGS_SHOWN}").rows
    return [f"possibly part of a value, because the query raised warning {code}: {message}" for _, code, message in rows]


def _unused_time_zone(source: Snapshot) -> list[str]:
    """Return a note if other clients would run the query in another time zone, and so might get other rows."""
    (zone,) = source.strings("SELECT IF(@@global.time_zone = 'SYSTEM', @@system_time_zone, @@global.time_zone)")
    if zone in ("UTC", "Etc/UTC", "+00:00"):
        return []
    return [f"the server's time zone {zone}; the query compares and writes TIMESTAMP values and NOW() in UTC"]


def _make_names_unique(columns: list[Column]) -> list[str]:
    """Rename the columns that repeat a name, because a JSON object keeps one value per name; return a note for each."""
    notes = []
    names = unique_names([column.name for column in columns])
    for place, column in enumerate(columns):
        if column.name != names[place]:
            columns[place] = replace(column, name=names[place])
            notes.append(f"the repeated name {column.name} of column {place + 1}; its values are written as {names[place]}")
    return notes


def _with_numbers_for_bits(row: Sequence[Any], bits: dict[int, int], doubtful: set[int]) -> list[Any]:
    """Convert the BIT values of a row, whose widths are `bits` by position, to decimal digits.

    MariaDB sends a BIT column as bytes, but most BIT expressions as digits.  A value that can be either is read as bytes,
    and its position is added to `doubtful`."""
    values = list(row)
    for place, width in bits.items():
        if (value := values[place]) is None:
            continue
        if value.isdigit() and len(value) != (width + 7) // 8:
            values[place] = value.decode()
            continue
        if value.isdigit():
            doubtful.add(place)
        values[place] = str(int.from_bytes(value))
    return values


def write_table(source: Snapshot, table: str, path: Path | None, form: Form, on_progress: ProgressCallback) -> list[str]:
    """Write the rows of a table; return what the file does not keep."""
    columns = source.columns(table, computed=True)
    inexact = source.inexact_values(table)
    with source.rows(table, columns) as rows:
        return inexact + _write(form, path, columns, rows, table, on_progress)


def write_tables(
    source: Snapshot, tables: Sequence[str], directory: Path, form: Form, on_progress: ProgressCallback
) -> list[str]:
    """Write each table to a file of its name, all tables if `tables` is empty; return what is left out."""
    left_out: list[str] = []
    source.must_have(tables)
    directory.mkdir(0o700, parents=True, exist_ok=True)
    if any(directory.iterdir()) and not form.replace:
        raise InterfaceError(0, f"{directory} already exists and is not empty; use --replace to overwrite its files")
    kinds = source.objects()
    with_rows = [table for table in tables or _all_tables(source) if kinds.get(table) != "SEQUENCE"]
    files = {table: directory / f"{file_name(table)}.{form.name}" for table in with_rows}
    for table, path in files.items():
        left_out += write_table(source, table, path, form, on_progress)
    for path in sorted({path for path in directory.iterdir() if path.suffix[1:] in DATA_FORMS} - {*files.values()}):
        left_out.append(f"{path} is not part of this export; delete it, or an import of the directory loads it too")
    with text_output(directory / SCHEMA, replace=form.replace) as out:
        for text in statements(source, tables or None, rows=False, progress=on_progress, left_out=left_out):
            out.write(text)
        if form.delimited.delimiter != ("\t" if form.name == "tsv" else ","):
            out.write(f"{DELIMITER_COMMENT}{quote(form.delimited.delimiter)}\n")
        if form.delimited.formulas:
            out.write(f"{FORMULAS_COMMENT}\n")
        for table, path in files.items():  # so that an import notices a file that was cut
            out.write(f"{SIZE_COMMENT}{path.stat().st_size} {quote(table)}\n")
    return list(dict.fromkeys(left_out))


def write_workbook(source: Snapshot, tables: Sequence[str], path: Path, form: Form, on_progress: ProgressCallback) -> list[str]:
    """Write a sheet for each table, for all tables if `tables` is empty; return what the file does not keep."""
    left_out: list[str] = []
    with complete(path, replace=form.replace) as partial, workbook.written(partial) as book:
        for table in tables or _all_tables(source):
            columns = source.columns(table, computed=True)
            left_out += source.inexact_values(table)
            with source.rows(table, columns) as rows:
                sheet = book.add_sheet(table, columns, _counted(rows, table, on_progress))
            left_out += [f"the name {table}, which is taken or which no sheet can have; its sheet is {sheet}"] * (sheet != table)
    others = [] if tables else sorted(source.objects().keys() - set(_all_tables(source)))
    return left_out + book.left_out + [f"{name}, which is not a table; name it to export its rows" for name in others]


def _all_tables(source: Snapshot) -> list[str]:
    return [name for name, kind in source.objects().items() if kind not in ("VIEW", "SEQUENCE")]


def file_name(table: str) -> str:
    """Return the file name for a table, with characters that a file name cannot have encoded as %xx."""
    return re.sub(r"[/%\0]|\A\.", lambda found: f"%{ord(found[0]):02X}", table)


def _write(
    form: Form,
    path: Path | None,
    columns: Sequence[Column],
    rows: Iterable[Sequence[Any]],
    name: str,
    on_progress: ProgressCallback,
) -> list[str]:
    if form.name == "xlsx" and path is not None:
        with complete(path, replace=form.replace) as partial, workbook.written(partial) as book:
            book.add_sheet(name, columns, _counted(rows, name, on_progress))
        return book.left_out
    if form.name == "parquet" and path is not None:
        with complete(path, replace=form.replace) as partial:
            return [f"{name}.{note}" for note in parquet.write(partial, columns, _counted(rows, name, on_progress))]
    changed: Counter[tuple[str, str]] = Counter()
    if form.name in ("json", "jsonl"):
        rows = _counting_inexact_json(columns, rows, changed)
    with text_output(path, replace=form.replace, encoding=form.encoding) as out:
        for line in form.lines(columns, _counted(rows, name, on_progress)):
            out.write(line)
    return [
        f"{name}.{column}: {what.format(f'{count:,} of its values')}; CSV and SQL keep it"
        for (column, what), count in changed.items()
    ]


def _counting_inexact_json(
    columns: Sequence[Column], rows: Iterable[Sequence[Any]], changed: Counter[tuple[str, str]]
) -> Iterator[Sequence[Any]]:
    """Count the values that a JSON file cannot keep, by column and by the message for them."""
    places = [place for place, column in enumerate(columns) if column.is_json]
    texts = {place: 0 for place, column in enumerate(columns) if column.data_type in _MAY_BE_JSON and not column.is_json}
    for row in rows:
        for place in [place for place in texts if row[place] is not None]:
            texts[place] += 1
            if not _may_be_json(columns[place], row[place]):
                del texts[place]
        for place in places:
            if (value := row[place]) is None:
                continue
            if value.strip() in ("null", b"null"):
                changed[columns[place].name, "the difference between JSON null ({}) and SQL NULL"] += 1
            elif not json_lines.is_standard(value):
                changed[columns[place].name, "the structure of nonstandard JSON ({}), which is written as a string"] += 1
        yield row
    untyped = "the structure of text that may be JSON ({}), which is written as a string unless a table declares it JSON"
    changed.update({(columns[place].name, untyped): count for place, count in texts.items() if count})


def _may_be_json(column: Column, value: str | bytes) -> bool:
    """Tell whether a string may be a JSON value.  Digits in a short string are far more often a code."""
    return (column.data_type in _JSON_TYPES or value[:1] in ("{", "[", '"')) and json_lines.is_standard(value)


def _counted(rows: Iterable[Sequence[Any]], name: str, on_progress: ProgressCallback) -> Iterator[Sequence[Any]]:
    count = 0
    for count, row in enumerate(rows, 1):
        yield row
        if not count % STEP_ROWS:
            on_progress(name, count)
    on_progress(name, count)
