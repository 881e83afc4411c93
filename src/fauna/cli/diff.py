"""Compare the definitions and rows of two databases, or of one at two times.

  faunadb diff shop trial                          two databases, such as an original and its fork
  faunadb diff shop@15m                            a database 15 minutes ago, and now
  faunadb diff 'shop@2026-11-01 12:00' shop@1h     two times: in UTC, or ages such as 15m, 2h or 1d

Lines begin with - for what only OLD has, + for what only NEW has, and ~ for what has changed. Rows are matched by primary key, or
else by all their values, and compared in the columns that both sides have.
As with diff(1), the exit status is 0 without differences, 1 with differences, and 2 after an error.
"""

from __future__ import annotations

import argparse
import sys
from collections import Counter
from collections.abc import Iterable
from contextlib import closing

from fauna.cli.connection_options import without_database
from fauna.cli.sql import add_connection
from fauna.cli.sql import words as words
from fauna.client.definitions import Side
from fauna.client.diff import Difference, differences
from fauna.client.moments import typed_time
from fauna.client.row_lines import as_json, definition_lines, row_line
from fauna.printable import printable

FAILURE = 2
OUTPUT_CLOSED = 1  # only differences are printed


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser)
    add = parser.add_argument
    add("old", type=_side, metavar="OLD", help="DATABASE or DATABASE@TIME")
    add("new", type=_side, nargs="?", metavar="NEW", help="DATABASE or DATABASE@TIME [the same database now]")
    add("--table", action="append", default=[], metavar="NAME", help="compare only this table or view (repeatable)")
    add("--no-rows", action="store_true", help="compare only definitions")
    add("--limit", "-n", type=int, metavar="N", help="print at most N rows of each table, and count the others")
    add("--json", action="store_true", help="print one JSON document per difference and line")


def _side(text: str) -> Side:
    """Split at the last @. A final one means the present, for a name that has an @ itself."""
    name, at, time = text.rpartition("@")
    try:
        side = Side(name, typed_time(time) if time else None) if at else Side(text)
    except ValueError as problem:
        raise argparse.ArgumentTypeError(str(problem)) from None
    if not side.database:
        raise argparse.ArgumentTypeError(f"{text!r} names no database")
    return side


def run(args: argparse.Namespace) -> int:
    if args.new is None and args.old.time is None:
        print(f"faunadb diff: give a second database, or a time as in {printable(args.old.database)}@15m", file=sys.stderr)
        return FAILURE
    new = args.new or Side(args.old.database)
    with closing(without_database(args)[0]) as link:
        with closing(differences(link, args.old, new, args.table, rows=not args.no_rows, progress=_show_progress)) as found:
            return int(_print(found, args))


def _show_progress(table: str | None) -> None:
    if sys.stderr.isatty():
        print("\r\x1b[K" + ("" if table is None else f"Comparing {printable(table)}"), end="", file=sys.stderr, flush=True)


def _print(found: Iterable[Difference], args: argparse.Namespace) -> bool:
    """Print the differences, and return whether there are any."""
    counts: dict[str, Counter[str]] = {}
    differs = False
    for each in found:
        differs = True
        if each.kind == "row":
            counted = counts.setdefault(each.name, Counter())
            counted[each.change] += 1
            if args.limit is not None and counted.total() > args.limit:
                continue
        if args.json:
            print(as_json({name: getattr(each, name) for name in each.__slots__}))
        elif isinstance(each.old, dict | None) and isinstance(each.new, dict | None):
            print(row_line(each.name, each.key, each.old, each.new))
        else:
            print(
                "\n".join(
                    definition_lines(
                        f"{each.kind} {each.name}", *[None if one is None else str(one) for one in (each.old, each.new)]
                    )
                )
            )
    for name, counted in counts.items():
        if args.json:
            print(as_json({"kind": "counts", "name": name, **{what: counted[what] for what in ("added", "removed", "changed")}}))
        else:
            print(printable(f"Rows of {name}: {', '.join([f'{count} {what}' for what, count in sorted(counted.items())])}"))
    return differs
