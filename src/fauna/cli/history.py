"""Show the versions of a row, newest first, with their values, period of validity and author.

faunadb history shop.orders 42                     select the row by its primary key
faunadb history -D shop order_lines 42 3           a primary key of two columns
"""

from __future__ import annotations

import argparse
import datetime
import decimal
import json
import sys
from typing import Any

from fauna.cli.sql import add_connection, connector
from fauna.client.tables import table
from fauna.link.display import sql_text
from fauna.link.row import unique_names
from fauna.printable import printable_json


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON document")
    parser.add_argument("table", help="the row's table, as DATABASE.TABLE, or as TABLE with --database")
    parser.add_argument("key", nargs="+", metavar="KEY", help="the row's primary key values, in the order of the key's columns")


def run(args: argparse.Namespace) -> int:
    link = connector(args, ask=sys.stdin.isatty(), existing=True)()
    try:
        marks = ", ".join(["%s"] * (1 + len(args.key)))
        answer = link.run(f"CALL fauna.history({marks})", (args.table, *args.key))
    finally:
        link.close()
    assert answer.shape is not None
    if args.json:
        names = unique_names(answer.shape.names)
        rows = [dict(zip(names, map(_plain, row), strict=True)) for row in answer.rows]
        print(printable_json(json.dumps(rows, indent=1, ensure_ascii=False)))
        return 0
    for line in table(answer.shape, answer.rows):
        print(line)
    return 0


def _plain(value: Any) -> Any:
    """Convert a value that JSON cannot represent to text."""
    if isinstance(value, (bytes, bytearray)):
        return value.hex()
    if isinstance(value, (datetime.date, datetime.timedelta, decimal.Decimal)):
        return sql_text(value)
    return value
