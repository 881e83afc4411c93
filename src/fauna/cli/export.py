"""Take data out: tables as CSV, JSON or a workbook, a database as SQL statements or an SQLite file.

  faunadb export --path ./shop-data -D shop orders -o orders.csv       a table; the file's name tells the form
  faunadb export -u root -D shop --query "SELECT …" --format jsonl     an answer, to standard output
  faunadb export -u root -D shop -o shop.sql.gz                        all of a database, as of one moment
  faunadb export -u root -D shop -o shop-csv/                          a directory: a CSV file for each table, and schema.sql

`faunadb import` brings each of them back equal.  In CSV, a text that a spreadsheet would run as a formula has an apostrophe
before it, which the import takes off; --formulas leaves such texts as they are.
"""

from __future__ import annotations

import argparse
import json
import sys
from contextlib import closing
from pathlib import Path
from typing import Final

from fauna.cli.connection_options import linked
from fauna.cli.sql import add_connection
from fauna.cli.sql import words as words
from fauna.errors import StartError
from fauna.exporting import delimited, sqlite_file, statements, tables
from fauna.exporting.output import complete, text_output
from fauna.exporting.snapshot import Snapshot
from fauna.exporting.visibility import hidden_objects, refuse_masks
from fauna.printable import printable, printable_json
from fauna.progress import Progress

_FORMS: Final = {
    ".csv": "csv", ".tsv": "tsv", ".jsonl": "jsonl", ".ndjson": "jsonl", ".json": "json", ".xlsx": "xlsx", ".sql": "sql",
    ".sqlite": "sqlite", ".sqlite3": "sqlite", ".db": "sqlite",
}  # fmt: skip
_TEXT: Final = ("csv", "tsv", "json", "jsonl")
_CHOICES: Final = (*_TEXT, "xlsx", "sql", "sqlite")
_PACKED: Final = (".gz", ".bz2", ".xz", ".zst")
_DELIMITERS: Final = {"tab": "\t", "\\t": "\t", "comma": ",", "semicolon": ";", "pipe": "|"}


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("tables", nargs="*", metavar="TABLE", help="tables [all of the database]")
    parser.add_argument("--query", metavar="SQL", help="the rows of this SELECT, instead of a table's")
    parser.add_argument("-o", "--output", metavar="FILE", help="where to; NAME/ is a directory [standard output]")
    parser.add_argument("--format", choices=_CHOICES, help="[by the file's name, else csv, or sql for all]")
    parser.add_argument("--replace", action="store_true", help="write over a file that is there")
    parser.add_argument("--delimiter", metavar="CHAR", help="what stands between cells: , ; | or tab")
    parser.add_argument("--bom", action="store_true", help="begin with a byte-order mark, by which Excel knows UTF-8")
    parser.add_argument("--formulas", action="store_true", help="leave texts as they are that a spreadsheet runs as formulas")
    parser.add_argument("--json", action="store_true", help="print what was done as one JSON document")
    add_connection(parser)


def run(args: argparse.Namespace) -> int:
    form = _form(args)
    progress = Progress("export", quiet=args.json)
    counts: dict[str, int] = {}
    with closing(linked(args, existing=True)) as link:
        database = args.database or next(iter(link.run("SELECT DATABASE()").rows))[0]
        if database is None:
            raise StartError("which database? -D NAME tells")
        refuse_masks(link)
        source = Snapshot(link, str(database))
        total = max(sum(size for size, _ in source.sizes().values()), 1)

        def told(table: str, count: int) -> None:
            counts[table] = count
            progress(min(sum(counts.values()) / total, 1.0), f"{table}: {count:,} rows")

        try:
            left_out = (
                [] if args.tables or args.query is not None else hidden_objects(source, programs=form not in ("sqlite", "xlsx"))
            )
            left_out += _export(source, form, args, told)
        finally:
            progress.end()
    _tell(args, str(database), counts, left_out)
    return 0


def _form(args: argparse.Namespace) -> str:
    """Return one of `_CHOICES`."""
    into_directory = (args.output or "").endswith("/")
    one = args.query is not None or len(args.tables) == 1
    form: str | None = args.format
    if form is None and args.output and not into_directory:
        endings = [ending.lower() for ending in Path(args.output).suffixes if ending.lower() not in _PACKED]
        form = _FORMS.get(endings[-1] if endings else "")
        if form is None:
            raise StartError(f"--format tells what {args.output} is to be: {', '.join(_CHOICES)}")
    form = form or ("csv" if one or into_directory else "sql")
    if form == "sqlite" and (one or args.tables or not args.output or into_directory):
        raise StartError("an SQLite file is of all of a database, and needs -o FILE")
    if form == "xlsx" and (not args.output or into_directory or args.output.lower().endswith(_PACKED)):
        raise StartError("a workbook is one file, which is compressed already: -o NAME.xlsx")
    if form == "sql" and (args.query is not None or into_directory):
        raise StartError("SQL statements are of tables, and go into one file")
    if form in _TEXT and not one and not into_directory:
        raise StartError("several tables need a directory: -o NAME/")
    return form


def _text_form(form: str, args: argparse.Namespace) -> tables.Form:
    delimiter = _DELIMITERS.get(args.delimiter, args.delimiter) or ("\t" if form == "tsv" else ",")
    if len(delimiter) != 1 or delimiter in '"\r\n':
        raise StartError(f"--delimiter is one character, not {args.delimiter!r}")
    encoding = "utf-8-sig" if args.bom else "utf-8"
    return tables.Form(form, delimited.Form(delimiter, args.formulas), encoding, args.replace)


def _export(source: Snapshot, form: str, args: argparse.Namespace, told: tables.Told) -> list[str]:
    """Write it; returns what does not go into this form."""
    path = Path(args.output) if args.output else None
    if form == "sqlite" and path is not None:
        with complete(path, replace=args.replace) as partial:
            return sqlite_file.write_database(source, partial, told)
    left_out: list[str] = []
    if form == "sql":
        with text_output(path, replace=args.replace) as out:
            for text in statements.statements(source, args.tables or None, progress=told, left_out=left_out):
                out.write(text)
    elif args.query is not None:
        left_out = tables.write_answer(source, args.query, path, _text_form(form, args), told)
    elif form == "xlsx" and path is not None:
        tables.write_workbook(source, args.tables, path, _text_form(form, args), told)
    elif path is not None and args.output.endswith("/"):
        left_out = tables.write_tables(source, args.tables, path, _text_form(form, args), told)
    else:
        left_out = tables.write_table(source, args.tables[0], path, _text_form(form, args), told)
    return left_out


def _tell(args: argparse.Namespace, database: str, counts: dict[str, int], left_out: list[str]) -> None:
    """On standard error where standard output has the data."""
    stream = sys.stdout if args.output else sys.stderr
    if args.json:
        found = {"database": database, "output": args.output, "rows": counts, "left_out": left_out}
        print(printable_json(json.dumps(found, ensure_ascii=stream.encoding.lower() != "utf-8", indent=1)), file=stream)
        return
    for each in left_out:
        print(f"left out: {printable(each)}", file=sys.stderr)
    if args.output:
        rows, count = sum(counts.values()), len(counts)
        print(f"{args.output}: {rows:,} {'row' if rows == 1 else 'rows'} of {count:,} {'table' if count == 1 else 'tables'}")
