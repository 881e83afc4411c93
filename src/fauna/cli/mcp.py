"""Serve a database to a coding agent, over the Model Context Protocol on standard input and output.

  faunadb mcp --data ./shop-data -D shop                      search the schema, query and read the history
  faunadb mcp --uri mysql://agent@db.example/shop --write     also preview, apply and undo changes of rows, and fork

The agent has the privileges of the account. On a directory that is all of them, unless --user names an account.
The password is taken from FAUNADB_PASSWORD, or from the file named by FAUNADB_PASSWORD_FILE.
"""

from __future__ import annotations

import argparse
from collections.abc import Callable
from contextlib import ExitStack, closing
from importlib.util import find_spec

from fauna.agents.bounds import Bounds
from fauna.catalog.literals import quote_name
from fauna.cli.sql import add_connection, connector
from fauna.cli.sql import words as words
from fauna.database import open_link
from fauna.errors import StartError
from fauna.link.interface import Link
from fauna.settings import password_from


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser)
    add, default = parser.add_argument, Bounds()
    add("--write", action="store_true", help="let the agent change rows after a preview, undo commits and fork databases")
    add("--max-rows", type=int, default=default.rows, metavar="N", help="rows in one result [%(default)s]")
    add("--max-bytes", type=int, default=default.bytes, metavar="N", help="size of one result [%(default)s]")
    add("--timeout", type=float, default=default.seconds, metavar="SECONDS", help="time limit of each statement [%(default)s]")


def run(args: argparse.Namespace) -> int:
    if not (1 <= args.max_rows <= 10_000 and args.max_bytes >= 1024 and 0.001 <= args.timeout <= 86_400):
        raise StartError(
            "a limit is out of range", "--max-rows takes 1 to 10000, --max-bytes at least 1024, and --timeout 0.001 to 86400"
        )
    if find_spec("mcp") is None:
        raise StartError("faunadb mcp needs the package mcp", "install it with: pip install 'faunasql[mcp]'")
    from fauna.agents.server import server_of
    from fauna.agents.tools import Tools

    with ExitStack() as stack:
        connect = connector(args, ask=False) if args.path is None else _on_directory(args, stack)
        connect().close()  # report a wrong address or password now, and not at the agent's first call
        server_of(Tools(connect, Bounds(args.max_rows, args.max_bytes, args.timeout)), writes=args.write).run("stdio")
    return 0


def _on_directory(args: argparse.Namespace, stack: ExitStack) -> Callable[[], Link]:
    """Keep the directory open, and return a function that opens a session there. An account logs in on its socket."""
    embedded = connector(argparse.Namespace(**vars(args) | {"user": None, "database": None}), ask=False, existing=True)
    anchor = stack.enter_context(closing(embedded()))
    if args.user not in (None, "root"):
        login = {"user": args.user, "password": args.password or password_from("FAUNADB_PASSWORD")}
        socket = {"unix_socket": anchor.connection_options()["unix_socket"]}
        return lambda: open_link(None, None, login, args.database, None, dict(socket))

    def connect() -> Link:
        with ExitStack() as unused:
            link = unused.enter_context(closing(embedded()))
            if args.database is not None:  # naming it when connecting would create it
                link.run(f"USE {quote_name(args.database)}")
            unused.pop_all()
            return link

    return connect
