"""Import a CSV, JSON or Parquet file, a workbook, a SQL dump, an SQLite file or another server's database.

  faunadb import people.csv --path ./shop-data --into shop.people
  faunadb import dump.sql.gz -h 127.0.0.1 -u root --into shop
  faunadb import app.sqlite --path ./shop-data --into shop
  faunadb import mysql://reader:secret@old-host/shop --path ./shop-data

The target is a data directory or a server. The character set, delimiter and column types are detected and reported. If the
input is ambiguous, the import stops and names the option that resolves it. A file is imported completely or not at all. The
password is taken from FAUNADB_PASSWORD, or prompted for.
"""

from __future__ import annotations

import argparse
import getpass
import io
import json
import re
import shutil
import signal
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager, nullcontext
from pathlib import Path
from typing import Final

from fauna.cli.connection_options import linked
from fauna.cli.sql import ACCESS_DENIED, add_connection
from fauna.cli.sql import words as words
from fauna.database import open_link
from fauna.errors import StartError
from fauna.exporting.visibility import refuse_masks
from fauna.importing import dump
from fauna.importing.files import directory
from fauna.importing.files.column_plans import SKIP
from fauna.importing.files.columns import Conventions
from fauna.importing.files.dates import FIRST_YEAR, ORDERS
from fauna.importing.files.delimited import BACKSLASHES
from fauna.importing.files.file_type import kind_of
from fauna.importing.report import Report
from fauna.importing.server import snapshot as mysql_server
from fauna.importing.sqlite import snapshot as sqlite_file
from fauna.importing.table import TableOptions, import_table
from fauna.link.address import options_of
from fauna.link.exceptions import Error
from fauna.link.interface import Link
from fauna.printable import printable, printable_json, printable_lines
from fauna.progress import Progress

_SERVER: Final = re.compile(r"(?:mysql|mariadb|fauna|faunadb)(?:\+\w+)?://", re.IGNORECASE)
ProgressCallback = Callable[[float, str], None]
_SKIPPED_MAX: Final = 10_000_000
_DELIMITERS: Final = {"tab": "\t", "\\t": "\t", "comma": ",", "semicolon": ";", "pipe": "|"}
# The options that tabular files accept, with their defaults, and those of them that each other source accepts.
_TABLE_OPTIONS: Final[dict[str, object]] = {
    "skip_bad": False, "round": False, "encoding": None, "delimiter": None, "header": None,
    "header_line": None, "quotes": None, "backslashes": None, "decimal": [], "dates": [], "first_year": None,
    "type": [], "sheet": None, "rows": None, "skip_lines": [], "sums": None, "formulas": False, "keep_spaces": False,
}  # fmt: skip
_SOURCES: Final[dict[str, tuple[str, tuple[str, ...]]]] = {
    "dump": ("a dump", ("encoding", "skip_bad")),
    "directory": ("a directory", ("delimiter", "formulas", "round", "skip_bad")),
    "sqlite": ("an SQLite file", ()),
    "server": ("a server", ()),
}


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("source", help="a file, which may be compressed (.gz, .zst, .zip …); '-' for standard input; or "
                        "mysql://user:password@host/database")  # fmt: skip
    parser.add_argument("--into", metavar="DB.TABLE",
                        help="target table, or database for a dump [the file's name, in the -D database or main]")  # fmt: skip
    parser.add_argument("--add", action="store_true", help="allow importing into a table or database that is not empty")
    parser.add_argument("--skip-bad", action="store_true", help="skip input that cannot be read, instead of stopping")
    parser.add_argument("--primary-key", metavar="COLUMNS", default="",
                        help="primary key of a new table, as A,B; NAME=auto adds an auto-increment column")  # fmt: skip
    parser.add_argument("--round", action="store_true",
                        help="round or truncate values to fit an existing table's columns, instead of stopping")  # fmt: skip
    text = parser.add_argument_group("input format (detected unless given)")
    text.add_argument(
        "--encoding", type=_codec_name, metavar="NAME", help="character set of the file, such as utf-8, cp1252 or gb18030"
    )
    text.add_argument("--delimiter", metavar="CHAR", help="field separator: , ; | or tab")
    text.add_argument(
        "--header", action=argparse.BooleanOptionalAction, help="whether the file has a header row with column names"
    )
    text.add_argument("--header-line", metavar="N", type=int, help="line number of the header row")
    text.add_argument("--quotes", action=argparse.BooleanOptionalAction, help="whether quotes enclose cells, as in CSV")
    text.add_argument("--keep-spaces", action="store_true", help="keep the spaces around unquoted cells")
    text.add_argument("--backslashes", choices=BACKSLASHES,
                      help="how to read backslashes: as ordinary characters (plain), as escapes like MySQL's LOAD DATA "
                           "(escape), or as written by PHP's fputcsv (keep)")  # fmt: skip
    text.add_argument("--decimal", metavar="MARK", type=_choice(".", ","), action="append", default=[],
                      help="decimal separator, a point or a comma (COLUMN=MARK for one column; repeatable)")  # fmt: skip
    text.add_argument("--dates", metavar="ORDER", type=_choice(*ORDERS), action="append", default=[],
                      help="field order in dates such as 01/02/2024: dmy, mdy or ymd (COLUMN=ORDER for one column)")  # fmt: skip
    text.add_argument("--first-year", metavar="YEAR", type=int,
                      help=f"earliest year that a two-digit year stands for [{FIRST_YEAR}, if all are then past]")  # fmt: skip
    text.add_argument("--type", metavar="COLUMN=TYPE", action="append", default=[],
                      help="set a column's type to text, number, date, time, boolean or a MySQL type; "
                           "skip omits the column (repeatable)")  # fmt: skip
    text.add_argument("--sheet", metavar="NAME", help="workbook sheet to import [the first visible sheet with a table]")
    text.add_argument(
        "--rows", metavar="MEMBER", help="JSON key whose value holds the rows; use . to import the whole object as one row"
    )
    text.add_argument(
        "--skip-lines",
        metavar="N,N-N",
        action="append",
        default=[],
        help="line numbers and ranges to skip, such as 3,7-9; in a JSON array, element numbers",
    )
    text.add_argument(
        "--sums",
        action="store_true",
        default=None,
        help="do not stop at a row that seems to hold totals or units of measure; import it like any other",
    )
    text.add_argument("--formulas", action="store_true",
                      help="do not remove the apostrophe from escaped spreadsheet formulas, such as '=A1")  # fmt: skip
    parser.add_argument("--json", action="store_true", help="print a summary as one JSON document")
    add_connection(parser)


def _choice(*choices: str) -> Callable[[str], tuple[str, str]]:
    """Make a parser of [COLUMN=]CHOICE; the column is "" for all."""

    def parsed(given: str) -> tuple[str, str]:
        column, _, choice = given.rpartition("=")
        if choice not in choices:
            raise argparse.ArgumentTypeError(f"invalid choice: {choice!r} (choose from {', '.join(map(repr, choices))})")
        return column.strip(), choice

    return parsed


def run(args: argparse.Namespace) -> int:
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")  # for names that an ASCII terminal cannot show
    args.in_database, args.database = args.database, None  # the database may not exist yet
    progress = Progress("import", quiet=args.json)
    bring = _server if _SERVER.match(args.source) else _file
    try:
        with _stopping_between_steps(progress) as on_progress:
            report = bring(args, on_progress)
    finally:
        progress.end()
    if args.json:
        print(printable_json(json.dumps(report.as_json(), ensure_ascii=False, indent=1)))
    else:
        _print_summary(report)
    return 0


@contextmanager
def _stopping_between_steps(progress: Progress) -> Iterator[ProgressCallback]:
    """Defer Ctrl-C and SIGTERM until the current statement ends, so that the import can be undone. A second signal acts at
    once.
    """
    asked = False

    def ask(number: int, frame: object) -> None:
        nonlocal asked
        if asked:
            raise KeyboardInterrupt
        asked = True
        print("stopping and undoing the import", file=sys.stderr)

    def on_progress(done: float, what: str) -> None:
        if asked:
            raise KeyboardInterrupt
        progress(done, what)

    if threading.current_thread() is not threading.main_thread():
        yield progress
        return
    before = {number: signal.signal(number, ask) for number in (signal.SIGINT, signal.SIGTERM)}
    try:
        yield on_progress
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def _server(args: argparse.Namespace, progress: ProgressCallback) -> Report:
    _check_unused(args, "server")
    database = options_of(args.source).get("database")
    shown = re.sub(r"//[^/]*@", "//", args.source.partition("?")[0])
    if not database:
        raise StartError(f"the source URI has no database name; use {shown.rstrip('/')}/NAME")
    with closing(_connected(args.source)) as source, closing(linked(args)) as link:
        into = _into_database(args) or database
        refuse_masks(source)
        return mysql_server.import_server(
            link, source, shown.rsplit("/", 1)[0], database, into, add=args.add, progress=progress, warn=_warn
        )


def _check_unused(args: argparse.Namespace, kind: str) -> None:
    """Warn of options that have no effect on this kind of source, and refuse those that ask for other rows or columns."""
    if args.primary_key:
        raise StartError("--primary-key applies only to CSV, JSON, Parquet and workbooks; this source defines its own keys")
    source, used = _SOURCES[kind]
    for name, default in _TABLE_OPTIONS.items():
        if name not in used and (value := getattr(args, name)) != default:
            option = f"--{'no-' * (value is False)}{name.replace('_', '-')}"
            if name in ("type", "skip_lines"):
                raise StartError(f"{option} does not apply to {source}; omit it, or import the table from a CSV or JSON file")
            print(f"warning: {option} does not apply to {source}", file=sys.stderr)


def _warn(hidden: str) -> None:
    print(f"warning: this import will leave out {printable_lines(hidden)}", file=sys.stderr, flush=True)


def _connected(uri: str) -> Link:
    """Connect to the source server, prompting for a password if one is required and the URI has none."""
    try:
        return open_link(uri, None, {}, None, None, {})
    except Error as problem:
        if problem.errno != ACCESS_DENIED or "password" in options_of(uri) or not sys.stdin.isatty():
            raise
    return open_link(uri, None, {"password": getpass.getpass(f"Password for {uri}: ")}, None, None, {})


def _file(args: argparse.Namespace, progress: ProgressCallback) -> Report:
    name = "standard input" if args.source == "-" else args.source
    if args.source != "-" and not Path(name).exists():
        raise StartError(f"there is no file {name}")
    if Path(name).is_dir():
        _check_unused(args, "directory")
        with closing(linked(args)) as link:
            into = _into_database(args) or _named_after(args.source)
            delimiter = _DELIMITERS.get(args.delimiter, args.delimiter)
            return directory.import_directory(
                link, Path(name), name, into, delimiter=delimiter, formulas=args.formulas, add=args.add, progress=progress,
                rounds=args.round, skip_bad=args.skip_bad,
            )  # fmt: skip
    with _kept(args.source) as path:
        kind = kind_of(path, name)
        if kind != "table":
            _check_unused(args, kind)
        with closing(linked(args)) as link:
            return _CALLS[kind](link, path, name, args, progress)


def _by_column[T](option: str, given: Iterable[tuple[str, T]]) -> dict[str, T]:
    """Return a repeated option's values by column, where "" stands for all columns. Refuse values that contradict each other."""
    found: dict[str, T] = {}
    for column, value in given:
        if found.setdefault(column, value) != value:
            raise StartError(f"{option} has two different values for {column or 'all columns'}; omit one of them")
    return found


def _table(link: Link, path: Path, name: str, args: argparse.Namespace, progress: ProgressCallback) -> Report:
    marks, orders = _by_column("--decimal", args.decimal), _by_column("--dates", args.dates)
    if args.first_year is not None and not 1000 <= args.first_year <= 9900:
        raise StartError(f"--first-year must be a year from 1000 to 9900, not {args.first_year}")
    if args.header_line is not None and args.header_line < 1:
        raise StartError("--header-line must be at least 1; use --no-header if the file has no header")
    if args.header_line and args.header is False:
        raise StartError("--header-line contradicts --no-header; omit one of them")
    skipped = _lines(",".join(part.rstrip(",") for part in args.skip_lines if part))
    options = TableOptions(
        args.encoding, _DELIMITERS.get(args.delimiter, args.delimiter), args.header_line or args.header,
        Conventions(marks.pop("", None), orders.pop("", None), marks, orders, args.first_year),
        _by_column("--type", map(_type, args.type)), skipped, args.sums, args.skip_bad, args.add, args.formulas, args.sheet,
        rows=args.rows, quotes=args.quotes, rounds=args.round, backslashes=args.backslashes, keeps_spaces=args.keep_spaces,
        key=tuple(name.strip() for name in args.primary_key.split(",") if name.strip()),
    )  # fmt: skip
    return import_table(link, path, name, _into_table(args), options, progress)


def _dump(link: Link, path: Path, name: str, args: argparse.Namespace, progress: ProgressCallback) -> Report:
    options = dump.Options(_into_database(args), args.encoding, args.add, args.skip_bad)
    return dump.import_dump(link, path, name, options, progress)


def _sqlite(link: Link, path: Path, name: str, args: argparse.Namespace, progress: ProgressCallback) -> Report:
    into = _into_database(args) or _named_after(args.source)
    return sqlite_file.import_sqlite(link, path, name, into, add=args.add, progress=progress)


_CALLS: Final = {"table": _table, "dump": _dump, "sqlite": _sqlite}


@contextmanager
def _kept(source: str) -> Iterator[Path]:
    """Yield the path of the source. A pipe is copied to a temporary file, because the source is read more than once."""
    if source != "-" and not (Path(source).is_fifo() or source == "/dev/stdin"):
        yield Path(source)
        return
    with tempfile.NamedTemporaryFile(prefix="faunadb-import-") as kept:
        with nullcontext(sys.stdin.buffer) if source == "-" else open(source, "rb") as pipe:
            shutil.copyfileobj(pipe, kept)
        kept.flush()
        yield Path(kept.name)


def _into_database(args: argparse.Namespace) -> str | None:
    name: str | None = args.into or args.in_database
    return name


def _into_table(args: argparse.Namespace) -> tuple[str | None, str]:
    """Return the target database (None for the connection's default) and table."""
    database, _, table = (args.into or "").rpartition(".")
    if not table:
        if args.source == "-":
            raise StartError("importing from standard input needs --into DB.TABLE")
        table = _named_after(args.source)
    return database or args.in_database, table


def _named_after(source: str) -> str:
    return re.sub(r"\W+", "_", Path(source).name.split(".")[0]).strip("_") or "imported"


def _type(given: str) -> tuple[str, str]:
    name, sign, sql_type = given.rpartition("=")
    if not sign or not name or not sql_type:
        raise StartError(f"--type must be COLUMN=TYPE, not {given!r}")
    return name.strip(), SKIP if sql_type.strip().lower() == SKIP else sql_type.strip()


def _lines(given: str) -> frozenset[int]:
    if not re.fullmatch(r"(?:\d+(?:-\d+)?(?:,|$))*", given):
        raise StartError(f"--skip-lines must be numbers and ranges, such as 3,7-9, not {given!r}")
    ranges = [[int(number) for number in part.split("-")] for part in given.split(",") if part]
    if any(each[0] > each[-1] for each in ranges):
        raise StartError(f"--skip-lines needs ascending ranges, such as 7-9, not {given!r}")
    if sum(each[-1] - each[0] + 1 for each in ranges) > _SKIPPED_MAX:
        raise StartError(f"--skip-lines takes at most {_SKIPPED_MAX:,} lines; shorten the range or the file")
    return frozenset(line for each in ranges for line in range(each[0], each[-1] + 1))


def _print_summary(report: Report) -> None:
    """Print the summary on standard output, and the notes and omissions on standard error."""
    recognised = ", ".join(f"{what} {found}" for what, found in report.recognised.items())
    print(printable(f"{report.source}: {recognised or report.form}"))
    for table in report.tables:
        database = table.database or report.database
        print(printable(f"{database}.{table.name}: {table.rows:,} {'row' if table.rows == 1 else 'rows'}"))
        if table.columns:
            print("  " + printable(", ".join(f"{name} {sql_type}" for name, sql_type in table.columns)))
    if any(table.verified for table in report.tables):
        print("verified: row counts and the checksum of every column were compared with the source's snapshot")
    for note in report.notes:
        print(f"note: {printable_lines(note)}", file=sys.stderr)
    for left_out in report.left_out:
        print(f"left out: {printable_lines(left_out)}", file=sys.stderr)


def _codec_name(encoding: str) -> str:
    """Accept MySQL's names of UTF-8 too."""
    return "utf-8" if encoding.lower() in ("utf8mb3", "utf8mb4") else encoding
