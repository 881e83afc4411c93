"""Show committed row changes in commit order.

  faunadb changes -D shop                              print all changes so far and exit
  faunadb changes --table shop.orders --follow         print new changes to orders until Ctrl-C
  faunadb changes --json --follow --from 1796098190815125.3 | ./consumer

--json prints one event per line. So does --format debezium, in the format that Debezium's consumers read. To resume after an
event, pass its source.sequence to --from.
Without --from, output starts at the database's first commit; with --follow, it starts at the next new commit instead.
"""

from __future__ import annotations

import argparse
import json
import select
import sys
from typing import Any, Final

from fauna.cli.sql import add_connection, connector
from fauna.client.changes import WAIT_MS, ChangeEvent, ChangeStream
from fauna.link.interface import Link
from fauna.printable import printable, printable_json

_WORDS: Final = {"c": "insert", "u": "update", "d": "delete", "r": "row", "t": "truncate", "ddl": "define"}
_VALUES: Final = ("c", "u", "r")


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser)
    parser.add_argument("--from", dest="begin", metavar="WHERE",
                        help="where to start: a change's position (its source.sequence), a commit as SHARD:BLOCK, "
                        "a UTC time, 'start' or 'now'")  # fmt: skip
    parser.add_argument(
        "--table", metavar="DB.TABLE", action="append", default=[], help="show only the changes to this table (repeatable)"
    )
    parser.add_argument("--follow", "-f", action="store_true", help="keep waiting for new changes")
    parser.add_argument("--json", action="store_true", help="print one JSON document per line")
    parser.add_argument("--format", choices=("faunadb", "debezium"), help="print JSON in this format (default: faunadb)")


def run(args: argparse.Namespace) -> int:
    if args.follow and args.path is not None:
        print("faunadb changes: --follow cannot be used with --path, because no other process can write to an open " "directory "
              "(omit --follow, or connect to a server)", file=sys.stderr)  # fmt: skip
        return 2
    link = connector(args, ask=sys.stdin.isatty(), existing=True)()
    try:
        tables = [name if "." in name else f"{_database(link, name)}.{name}" for name in args.table]
        stream = ChangeStream(link, args.begin, tables, follow=args.follow, format=args.format)
        as_json = args.json or args.format is not None
        only = args.database if not tables else None
        while events := stream.fetch():
            _print(events, as_json, only)
        while args.follow and not _is_output_closed():
            _print(stream.fetch(WAIT_MS), as_json, only)
    finally:
        link.close()
    return 0


def _database(link: Link, table: str) -> str:
    from fauna.link.exceptions import ProgrammingError

    name = next(iter(link.run("SELECT DATABASE()").rows))[0]
    if name is None:
        raise ProgrammingError(0, f"no database given for table {table!r}; use --table DATABASE.{table} or --database")
    return str(name)


def _print(events: list[ChangeEvent], as_json: bool, database: str | None) -> None:
    """Print and flush one batch of events. If `database` is given, skip the events of other databases."""
    for event in events:
        if database is not None and event["source"]["db"] != database:
            continue
        sys.stdout.write(printable_json(event.text) if as_json else printable(_line(event)))
        sys.stdout.write("\n")
    sys.stdout.flush()


def _line(event: ChangeEvent) -> str:
    """Format an event as a line of text."""
    op, source = event["op"], event["source"]
    text = f"{event.position}  {_WORDS[op]:<8}  {source['db']}.{source['table']}"
    if op == "ddl":
        done = [f"{change['type'].lower()} {change['id']}" for change in event["tableChanges"]]
        return f"{text}  {', '.join(done)}"
    if op == "t":
        return text
    parts = [_shown(event["key"])]
    if op in _VALUES:
        before, after = event["before"] or {}, event["after"]
        parts.append(_shown({name: value for name, value in after.items() if name not in before or before[name] != value}))
    return f"{text}  {'  '.join(parts)}"


def _shown(values: dict[str, Any]) -> str:
    return printable_json(json.dumps(values, ensure_ascii=False))


def _is_output_closed() -> bool:
    """Return whether standard output is a closed pipe, which would go unnoticed while there are no events to write."""
    poll = select.poll()
    poll.register(sys.stdout.fileno(), 0)
    return any(happened & (select.POLLERR | select.POLLHUP | select.POLLNVAL) for _, happened in poll.poll(0))
