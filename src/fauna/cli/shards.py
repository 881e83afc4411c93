"""Show or add shards, and move hash slots (groups of rows) between them, while the server keeps running.

  faunadb shards                       show the shards and the progress of any resharding
  faunadb shards add 2                 add 2 shards and spread the slots evenly
  faunadb shards move 0-4095 --to 3    move these slots to shard 3
  faunadb shards split 0               move half of the slots of shard 0 to a new shard
  faunadb shards stop                  stop resharding; slots that have moved stay where they are

add, move and split show their progress until they finish. The server continues the work if this command exits first, and
resumes it after a restart.
"""

from __future__ import annotations

import argparse
import json
import sys
import time
from typing import Any, Final

from fauna.cli.sql import add_connection, connector
from fauna.client.tables import table
from fauna.link.interface import Link

_BAR: Final = 30
_POLL_S: Final = 0.2
_LINE_S: Final = 5.0
ENDED: Final = ("done", "stopped", "none")


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON document when done")
    parser.add_argument("--detach", action="store_true", help="on a server, start the operation and exit without waiting")
    parser.add_argument("--to", type=int, metavar="SHARD", help="with move: number of the shard that receives the slots")
    parser.add_argument(
        "action",
        nargs="?",
        default="status",
        choices=("status", "add", "move", "split", "stop"),
        help="the operation to run, as in the examples above [status]",
    )
    parser.add_argument(
        "what",
        nargs="?",
        help="'add' takes the number of new shards; 'move' takes hash slots (0 to 16383), such as 0-99,200; "
        "'split' takes a shard number",
    )


def run(args: argparse.Namespace) -> int:
    if args.action == "move" and (args.what is None or args.to is None):
        print("faunadb shards: move needs the slots and a destination (faunadb shards move 0-4095 --to 3)", file=sys.stderr)
        return 2
    if args.action == "split" and args.what is None:
        print("faunadb shards: split needs a shard number (faunadb shards split 0)", file=sys.stderr)
        return 2
    values = {"add": (args.what or "1",), "split": (args.what,), "move": (args.what, args.to)}.get(args.action, ())
    link = connector(args, ask=sys.stdin.isatty(), existing=True)()
    try:
        found = call(link, f"shards_{args.action}", values)
        if args.action in ("add", "move", "split") and not (args.detach and args.path is None):
            found = wait(link, quiet=args.json)
        show(link, found, as_json=args.json)
    finally:
        link.close()
    return 0


def show(link: Link, found: dict[str, Any], *, as_json: bool) -> None:
    """Print the shards, and the outcome or progress of a resharding."""
    shards = link.run("SELECT * FROM fauna.shards ORDER BY shard")
    assert shards.shape is not None
    if as_json:
        rows = [dict(zip(shards.shape.names, row, strict=True)) for row in shards.rows]
        print(json.dumps({"reshard": found, "shards": rows}, indent=1))
        return
    for line in table(shards.shape, shards.rows):
        print(line)
    print(_line(found))


def call(link: Link, name: str, values: tuple[Any, ...]) -> dict[str, Any]:
    marks = ", ".join(["%s"] * len(values))
    answer = link.run(f"CALL fauna.{name}({marks})", values or None)
    assert answer.shape is not None
    (row,) = answer.rows
    return dict(zip(answer.shape.names, row, strict=True))


def wait(link: Link, *, quiet: bool) -> dict[str, Any]:
    """Wait until resharding finishes or is stopped, showing a progress bar on a terminal and periodic lines otherwise."""
    drawn = sys.stderr.isatty()
    reported_s = time.monotonic()
    while True:
        found = call(link, "shards_status", ())
        if drawn and not quiet:
            print(f"\r\x1b[K{_bar(found)} {_line(found)}", end="", file=sys.stderr, flush=True)
        elif not quiet and time.monotonic() - reported_s >= _LINE_S:
            print(_line(found), flush=True)
            reported_s = time.monotonic()
        if found["state"] in ENDED:
            if drawn and not quiet:
                print(file=sys.stderr)
            return found
        time.sleep(_POLL_S)  # the server offers no call that waits for completion


def _bar(found: dict[str, Any]) -> str:
    total = found["slots_total"]
    full = _BAR * found["slots_moved"] // total if total else _BAR
    return f"[{'#' * full}{'.' * (_BAR - full)}]"


def _line(found: dict[str, Any]) -> str:
    """Describe the progress in one line."""
    if found["state"] == "none":
        return "no slots are being moved"
    text = (
        f"{found['what']}: {found['state']}, {found['slots_moved']:,} of {found['slots_total']:,} slots, "
        f"{found['rows_moved']:,} rows, {found['seconds']:.1f} s"
    )
    return f"{text} ({found['problem']})" if found["problem"] else text
