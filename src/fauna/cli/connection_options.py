"""Connection setup for commands that work on either a data directory or a server."""

from __future__ import annotations

import argparse
import sys

from fauna.cli.sql import connector
from fauna.errors import StartError
from fauna.link.address import options_of
from fauna.link.exceptions import Error
from fauna.link.interface import Link

NO_SERVER = 2003


def without_database(args: argparse.Namespace) -> tuple[Link, str | None]:
    """Connect without selecting the database that the flags name, and also return that name.

    It may have been dropped: a server would then refuse the connection, and a directory would create it again.
    """
    named = args.database or (options_of(args.uri).get("database") if args.uri else None)
    return linked(argparse.Namespace(**vars(args) | {"database": None if args.path else ""}), existing=True), named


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
