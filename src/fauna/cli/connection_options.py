"""The connection of a command that works on a directory as well as on a server."""

from __future__ import annotations

import argparse
import sys

from fauna.cli.sql import connector
from fauna.errors import StartError
from fauna.link.exceptions import Error
from fauna.link.interface import Link

NO_SERVER = 2003


def linked(args: argparse.Namespace, *, existing: bool = False) -> Link:
    """Where the flags of `fauna.cli.sql.add_connection` lead; who names no server and has none is told of --path.

    existing: a directory without a database is not made into one"""
    try:
        return connector(args, ask=sys.stdin.isatty(), existing=existing)()
    except Error as problem:
        if problem.errno != NO_SERVER or args.host or args.uri:
            raise
        raise StartError(f"there is no server on this machine: {problem.message}", "--path DIR needs none") from None
