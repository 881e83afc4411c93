"""Open the web console for a data directory or a running server.

  faunadb console --data ./shop-data
  faunadb console --uri mysql://root@127.0.0.1:3306          the password is in FAUNADB_PASSWORD, or prompted for

The command serves the console on this machine only, prints a single-use login link, and opens it in the browser. Press Enter
for a new link and Ctrl-C to stop. `faunadb serve` offers the same console on its HTTPS port.
"""

from __future__ import annotations

import argparse
import contextlib
import getpass
import os
import sys
import threading
import webbrowser
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Final

from fauna.cli.serve import add_key
from fauna.errors import InUse
from fauna.link.address import Address, address_of, options_of
from fauna.settings import BY_NAME, KEYS, Settings, load

_ACCESS_DENIED: Final = 1045


def configure(parser: argparse.ArgumentParser) -> None:
    source = parser.add_mutually_exclusive_group()
    source.add_argument("--data", metavar="DIR", help=f"data directory to open [{BY_NAME['data'].default}]")
    source.add_argument("--uri", help="connect to a running server or query node, given as mysql://user:password@host:port")
    parser.add_argument("--config", type=Path, metavar="FILE", help="settings file (default: faunadb.toml if it exists)")
    add_browser(parser)
    add_key(parser)


def add_browser(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--port", type=_port, metavar="PORT", help="port on which to serve the console [any free port]")
    parser.add_argument("--no-browser", action="store_true", help="print the login link without opening a browser")


def _port(text: str) -> int:
    if not text.isdecimal() or int(text) > 65_535:
        raise argparse.ArgumentTypeError(f"a port is a number from 0 to 65535, not {text!r}")
    return int(text)


def browser(args: argparse.Namespace) -> Callable[[str], None]:
    """Return the function that opens the link, in a thread because a browser may not return until it is closed."""

    def open_link(link: str) -> None:
        # Without a display, the module would start a text browser in this terminal.
        has_display = sys.platform != "linux" or any(map(os.environ.get, ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")))
        if has_display and not args.no_browser:
            threading.Thread(target=webbrowser.open, args=(link,), daemon=True).start()

    return open_link


def run(args: argparse.Namespace) -> int:
    from fauna.server import local_console

    settings = load({name: getattr(args, name, None) for name in ("data", *KEYS)}, config=args.config)
    with contextlib.closing(local_console.take_port(args.port or 0)) as port:
        if args.uri is not None:
            local_console.serve_address(_address(args.uri), settings, port, browser(args))
            return 0
        _must_be_usable(settings)
        try:
            local_console.serve_directory(settings, port, browser(args))
        except InUse:
            local_console.serve_joined(settings, port, browser(args))
    return 0


def _must_be_usable(settings: Settings) -> None:
    from fauna.directories.occupied import must_be_free

    must_be_free(settings.data)


def _address(uri: str) -> Address:
    """Return the server's address, with the password from the URI, the environment or a prompt."""
    from fauna.link.exceptions import Error
    from fauna.link.server_link import ServerLink

    address = address_of(uri, {})
    if "password" in options_of(uri):
        return address
    address = replace(address, password=os.environ.get("FAUNADB_PASSWORD") or os.environ.get("MYSQL_PWD") or "")
    try:
        ServerLink(address).close()
    except Error as problem:
        if problem.errno != _ACCESS_DENIED or address.password or not sys.stdin.isatty():
            raise
        return replace(address, password=getpass.getpass("Password: "))
    return address
