"""Create a checkpoint: a signed record of the latest commit in every shard's history.

Keep the checkpoint outside the server. It lets you prove later that the history was not rewritten.

  faunadb checkpoint                          print it as one line of JSON
  faunadb checkpoint --out 2026-11-01.json    write it to a file; keep that where database users cannot change it
  faunadb checkpoint --key                    print the public key that verifies checkpoints
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from fauna.cli.sql import add_connection, connector
from fauna.link.interface import Link


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser)
    add_out(parser)
    parser.add_argument(
        "--key", action="store_true", help="print the public key that verifies checkpoints (PEM) instead of creating a checkpoint"
    )


def run(args: argparse.Namespace) -> int:
    link = connector(args, ask=sys.stdin.isatty(), existing=True)()
    try:
        text = call(link, "checkpoint_key" if args.key else "checkpoint")[-1]
    finally:
        link.close()
    put(text.strip(), args.out)
    return 0


def add_out(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--out", metavar="FILE", type=Path, help="write to this file instead of standard output")


def call(link: Link, name: str, *values: object) -> tuple[str, ...]:
    """Call a procedure of the `fauna` schema and return its single row."""
    marks = ", ".join(["%s"] * len(values))
    (row,) = link.run(f"CALL fauna.{name}({marks})", values or None).rows
    return tuple([str(each) for each in row])


def put(text: str, out: Path | None) -> None:
    """Print a document, or write it to `out` atomically."""
    if out is None:
        print(text)
        return
    from fauna.chain.lines import replace_file

    replace_file(out, f"{text}\n".encode())
