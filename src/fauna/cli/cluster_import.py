"""`faunadb cluster import`: the move of a running FaunaDB server into a cluster."""

from __future__ import annotations

import argparse
import signal
from contextlib import closing
from typing import Final

from fauna.cli.cluster_shards import add_login, connect
from fauna.errors import StartError
from fauna.printable import printable
from fauna.settings import password_from

ABOUT: Final = "copy a running FaunaDB server with its accounts, and follow it until it is read-only"


def configure(action: argparse.ArgumentParser) -> None:
    action.add_argument(
        "source", help="the FaunaDB server to copy, as mysql://user:password@host:port [password: FAUNADB_PASSWORD]"
    )
    add_login(action)


def run(args: argparse.Namespace) -> int:
    from fauna.importing.live.move import Move
    from fauna.link.address import address_of
    from fauna.link.server_kind import is_faunadb
    from fauna.link.server_link import ServerLink

    address = address_of(args.source, {})
    if not address.password:
        address = address_of(args.source, {"password": password_from("FAUNADB_PASSWORD") or None})
    if address.database:
        raise StartError("cluster import always moves all databases", "remove the database name from the URI")
    with closing(connect(args)) as target, closing(ServerLink(address)) as source, closing(ServerLink(address)) as stream:
        if not is_faunadb(source):
            raise StartError("the source is not a FaunaDB server", "use faunadb import for MariaDB or MySQL")
        move = Move(source, stream, target, lambda step: print(printable(step), flush=True))
        signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the move drops what it has created
        move.run()
    for note in move.report.notes:
        print(f"note: {printable(note)}")
    print(f"the source's last checkpoint, which CALL fauna.origin() names: {move.checkpoint}")
    print("the cluster has everything; point the application at it")
    return 0
