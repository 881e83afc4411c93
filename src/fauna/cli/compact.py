"""Free disk space while clients keep working: remove expired history, pack the rest, and shrink the files.

Only history that is older than its retention is removed, and by default that is none. With --usage, the command shows what each
table's history costs and changes nothing.
"""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Callable
from concurrent.futures import wait
from contextlib import closing
from typing import Any, Final

from fauna.cli.sql import add_connection, connector
from fauna.client.tables import table
from fauna.daemon_pool import DaemonPool
from fauna.link.interface import Answer, Link
from fauna.progress import Progress, shown_bytes

_POLL_S: Final = 0.5
_STATE: Final = "SELECT state, progress FROM information_schema.processlist WHERE id = %s"


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser)
    parser.add_argument("--usage", action="store_true", help="only show what each table's history costs")
    parser.add_argument("--json", action="store_true", help="print one JSON document")


def run(args: argparse.Namespace) -> int:
    connect = connector(args, ask=sys.stdin.isatty(), existing=True)
    with closing(connect()) as link:
        answer = link.run("SELECT * FROM fauna.history_usage") if args.usage else _compact(link, connect, quiet=args.json)
    assert answer.shape is not None
    rows: list[Any] = list(answer.rows)
    if args.json:
        documents = [dict(zip(answer.shape.names, row, strict=True)) for row in rows]
        print(json.dumps({"tables" if args.usage else "shards": documents}, indent=1))
    elif args.usage:
        print(*table(answer.shape, rows), sep="\n")
    else:
        for shard, before, after in rows:
            print(f"shard {shard}: {shown_bytes(before)} before, {shown_bytes(after)} now")
    return 0


def _compact(link: Link, connect: Callable[[], Link], *, quiet: bool) -> Answer:
    """Run the procedure, while a second connection reads its progress, and stops it if the command is interrupted."""
    ((connection_id,),) = link.run("SELECT CONNECTION_ID()").rows
    progress = Progress("compact", quiet=quiet)
    with closing(connect()) as other, DaemonPool(1, "fauna-compact") as pool:
        running = pool.submit(link.run, "CALL fauna.compact()")
        try:
            while wait([running], _POLL_S).not_done:
                for state, percent in other.run(_STATE, (connection_id,)).rows:
                    progress(float(percent) / 100, state or "")
        except KeyboardInterrupt:
            other.run(f"KILL QUERY {int(connection_id)}")
            wait([running])
            raise
        finally:
            progress.end()
        return running.result()
