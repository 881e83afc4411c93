"""Export tables as CSV, JSON, Parquet or an Excel workbook, or a database as SQL statements or an SQLite file.

  faunadb export --path ./shop-data -D shop orders -o orders.csv       a table; the file name selects the format
  faunadb export -u root -D shop --query "SELECT …" --format jsonl     a query result, to standard output
  faunadb export -u root -D shop -o shop.sql.gz                        a consistent snapshot of a whole database
  faunadb export -u root -D shop -o shop-csv/                          a directory with a CSV file per table and schema.sql

`faunadb import` reads each format back. A single CSV, JSON or Excel file has no column types, so import it into an existing
table; the export reports anything that the format cannot hold. In CSV, text that a spreadsheet would run as a formula is
prefixed with an apostrophe, which the import removes; --formulas turns this off.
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
    ".sqlite": "sqlite", ".sqlite3": "sqlite", ".db": "sqlite", ".parquet": "parquet",
}  # fmt: skip
_TEXT: Final = ("csv", "tsv", "json", "jsonl")
_CHOICES: Final = (*_TEXT, "parquet", "xlsx", "sql", "sqlite")
_PACKED: Final = (".gz", ".bz2", ".xz", ".zst")
_DELIMITERS: Final = {"tab": "\t", "\\t": "\t", "comma": ",", "semicolon": ";", "pipe": "|"}


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("tables", nargs="*", metavar="TABLE", help="tables to export [all tables of the database]")
    parser.add_argument("--query", metavar="SQL", help="export the result of this SELECT instead of a table")
    parser.add_argument(
        "-o", "--output", metavar="FILE", help="output file, or NAME/ for a directory with one file per table [standard output]"
    )
    parser.add_argument(
        "--format", choices=_CHOICES, help="output format [from the file name; otherwise csv for one table or query, else sql]"
    )
    parser.add_argument("--as-of", metavar="TIME", help="export the data as of this time, such as '2026-12-01 09:30' (UTC)")
    parser.add_argument("--replace", action="store_true", help="overwrite the output if it already exists")
    parser.add_argument("--delimiter", metavar="CHAR", help="field separator: , ; | or tab")
    parser.add_argument("--bom", action="store_true", help="write a byte-order mark, so that Excel recognizes UTF-8")
    parser.add_argument("--formulas", action="store_true", help="do not escape text that a spreadsheet would run as a formula")
    parser.add_argument("--json", action="store_true", help="print a summary as one JSON document")
    add_connection(parser)


def run(args: argparse.Namespace) -> int:
    form = _form(args)
    _warn_of_unused(form, args)
    progress = Progress("export", quiet=args.json)
    counts: dict[str, int] = {}
    with closing(linked(args, existing=True)) as link:
        database = args.database or next(iter(link.run("SELECT DATABASE()").rows))[0]
        if database is None:
            raise StartError("no database selected; give one with -D NAME")
        refuse_masks(link)
        source = Snapshot(link, str(database), () if args.query is not None else args.tables or None, args.as_of)
        total = max(sum(size for size, _ in source.sizes().values()), 1)

        def on_rows(table: str, count: int) -> None:
            counts[table] = count
            progress(min(sum(counts.values()) / total, 1.0), f"{table}: {count:,} rows")

        try:
            left_out = (
                [] if args.tables or args.query is not None else hidden_objects(source, programs=form not in ("sqlite", "xlsx"))
            )
            left_out += _export(source, form, args, on_rows)
        finally:
            progress.end()
    _print_summary(args, str(database), counts, left_out)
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
            raise StartError(
                f"cannot infer the format from the file name {args.output}; use --format with one of: {', '.join(_CHOICES)}"
            )
    form = form or ("csv" if one or into_directory else "sql")
    if form == "sqlite" and (one or args.tables or not args.output or into_directory):
        raise StartError("an SQLite export covers a whole database and needs -o FILE", "do not give table names or --query")
    if form == "xlsx" and (not args.output or into_directory or args.output.lower().endswith(_PACKED)):
        raise StartError("a workbook must be a single file without further compression: use -o NAME.xlsx")
    if form == "parquet" and (not args.output or args.output.lower().endswith(_PACKED)):
        raise StartError("a Parquet export needs a file without further compression: use -o NAME.parquet")
    if form == "sql" and (args.query is not None or into_directory):
        raise StartError("the sql format writes tables to a single file; it cannot be used with --query or a directory")
    if form in (*_TEXT, "parquet") and not one and not into_directory:
        raise StartError("exporting several tables requires an output directory: use -o NAME/")
    return form


def _warn_of_unused(form: str, args: argparse.Namespace) -> None:
    for is_unused, message in (
        (args.delimiter and form not in ("csv", "tsv"), f"--delimiter does not apply to the {form} format"),
        (args.bom and form not in _TEXT, f"--bom does not apply to the {form} format"),
        (args.tables and args.query is not None, "table names do not apply together with --query"),
    ):
        if is_unused:
            print(f"warning: {message}", file=sys.stderr)


def _text_form(form: str, args: argparse.Namespace) -> tables.Form:
    delimiter = _DELIMITERS.get(args.delimiter, args.delimiter) or ("\t" if form == "tsv" else ",")
    if len(delimiter) != 1 or delimiter in '"\r\n':
        raise StartError(f"--delimiter must be one character, not {args.delimiter!r}")
    encoding = "utf-8-sig" if args.bom else "utf-8"
    return tables.Form(form, delimited.Form(delimiter, args.formulas), encoding, args.replace)


def _export(source: Snapshot, form: str, args: argparse.Namespace, on_rows: tables.ProgressCallback) -> list[str]:
    """Write the export and return the objects that this format cannot represent."""
    path = Path(args.output) if args.output else None
    if form == "sqlite" and path is not None:
        with complete(path, replace=args.replace) as partial:
            lost = sqlite_file.write_database(source, partial, on_rows)
            for suffix in ("-wal", "-shm", "-journal"):  # SQLite would apply those of a replaced file to the new one
                path.with_name(path.name + suffix).unlink(missing_ok=True)
        return lost
    left_out: list[str] = []
    if form == "sql":
        with text_output(path, replace=args.replace) as out:
            for text in statements.statements(source, args.tables or None, progress=on_rows, left_out=left_out):
                out.write(text)
    elif args.query is not None:
        left_out = tables.write_query_result(source, args.query, path, _text_form(form, args), on_rows)
    elif form == "xlsx" and path is not None:
        left_out = tables.write_workbook(source, args.tables, path, _text_form(form, args), on_rows)
    elif path is not None and args.output.endswith("/"):
        left_out = tables.write_tables(source, args.tables, path, _text_form(form, args), on_rows)
    else:
        left_out = tables.write_table(source, args.tables[0], path, _text_form(form, args), on_rows)
    return left_out


def _print_summary(args: argparse.Namespace, database: str, counts: dict[str, int], left_out: list[str]) -> None:
    """Print the summary, on standard error if the data went to standard output."""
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
