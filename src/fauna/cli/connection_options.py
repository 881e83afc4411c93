"""Connection setup for commands that work on either a data directory or a server."""

from __future__ import annotations

import argparse
import sys

from fauna.cli.sql import connector
from fauna.errors import StartError
from fauna.link.exceptions import Error
from fauna.link.interface import Link

NO_SERVER = 2003


def linked(args: argparse.Namespace, *, existing: bool = False) -> Link:
    """Connect as the flags of `fauna.cli.sql.add_connection` specify; suggest --path if the default server is not running.

    With `existing`, refuse a directory that holds no database instead of creating one.
    """
    try:
        return connector(args, ask=sys.stdin.isatty(), existing=existing)()
    except Error as problem:
        if problem.errno != NO_SERVER or args.host or args.uri:
            raise
        raise StartError(
            f"there is no server on this machine: {problem.message}", "start one, or open a data directory with --path DIR"
        ) from None
