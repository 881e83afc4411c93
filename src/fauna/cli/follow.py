"""Run a follower: a read-only server that copies another server's data and then applies each new block.

  faunadb follow mysql://root:secret@10.0.0.5:3306 --data ./copy --port 3307
  faunadb follow "mysql://root@db.example.com?tls=verify&tls_ca=ca.pem" --data ./copy

A follower resumes after a restart, and reconnects after an outage of the source. Clients log in with the source's accounts;
writes fail with error 1290. If the URI has no password, FAUNADB_PASSWORD or FAUNADB_PASSWORD_FILE is used.

To turn the copy permanently into an independent database: faunadb serve --promote --data ./copy
"""

from __future__ import annotations

import argparse
from pathlib import Path

from fauna import background
from fauna.cli.serve import add_setting, settings_of
from fauna.settings import SETTINGS, password_from

_OF_THE_SOURCE = frozenset({"shards", "chain", "init_sql"})


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "source",
        help="mysql://user:password@host:port of the server to follow; accepts the SDK's options, such as "
        "?tls=verify&tls_ca=FILE",
    )
    parser.add_argument("--config", type=Path, metavar="FILE", help="settings file (default: faunadb.toml if it exists)")
    for setting in SETTINGS:
        if setting.flag and setting.name not in _OF_THE_SOURCE:
            add_setting(parser, setting)


def run(args: argparse.Namespace) -> int:
    background.exit_on_sigterm()
    settings = settings_of(args)
    from fauna.link.address import address_of
    from fauna.server.standalone import follow

    address = address_of(args.source, {})
    if not address.password:
        address = address_of(args.source, {"password": password_from("FAUNADB_PASSWORD") or None})
    return follow(settings, address)
