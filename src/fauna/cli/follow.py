"""Run a follower: a read-only server that copies another server's data and then applies each new commit.

  faunadb follow mysql://root:secret@10.0.0.5:3306 --data ./copy --port 3307
  faunadb follow "mysql://root@db.example.com?tls=verify&tls_ca=ca.pem" --data ./copy

A follower resumes after a restart, and reconnects after an outage of the source. Clients log in with the source's accounts;
writes fail with error 1290. If the URI has no password, FAUNADB_PASSWORD or FAUNADB_PASSWORD_FILE is used.

If the source is MariaDB or MySQL, the copy is a ledger: it applies the source's binlog, and has accounts of its own.

To turn the copy permanently into an independent database: faunadb serve --promote --data ./copy
"""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from fauna import background
from fauna.cli.serve import add_setting, settings_of
from fauna.errors import StartError
from fauna.printable import printable
from fauna.settings import SETTINGS, Settings, password_from

if TYPE_CHECKING:
    from fauna.link.address import Address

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
    ledger = parser.add_argument_group("for a MariaDB or MySQL source")
    ledger.add_argument(
        "--check", action="store_true", help="list what must change on the source before it can be followed, and exit"
    )
    ledger.add_argument(
        "--ignore", action="append", metavar="DB.TABLE", help="do not follow these tables; * matches any text; may be repeated"
    )
    ledger.add_argument(
        "--recopy", action="store_true", help="copy all tables again, then follow from the source's current binlog position"
    )
    ledger.add_argument(
        "--promote",
        action="store_true",
        help="make the copy an independent, writable database once the source is read-only and all its commits are applied",
    )


def run(args: argparse.Namespace) -> int:
    background.exit_on_sigterm()
    settings = settings_of(args)
    from fauna.follow.start import follows_binlog
    from fauna.link.address import address_of
    from fauna.server.standalone import follow

    address = address_of(args.source, {})
    if not address.password:
        address = address_of(args.source, {"password": password_from("FAUNADB_PASSWORD") or None})
    if follows_binlog(settings.data, address):
        return _run_ledger(args, settings, address)
    if args.check or args.ignore or args.recopy or args.promote:
        raise StartError(
            "--check, --ignore, --recopy and --promote need a MariaDB or MySQL source", "omit them for a FaunaDB source"
        )
    return follow(settings, address)


def _run_ledger(args: argparse.Namespace, settings: Settings, address: Address) -> int:
    from fauna.ledger.ledger import Options
    from fauna.ledger.start import check
    from fauna.server.standalone import follow_binlog

    if address.database:
        raise StartError(
            "faunadb follow copies all databases of the source",
            "remove the database name from the URI; to leave a database out, use --ignore 'DB.*'",
        )
    ignored = None if args.ignore is None else tuple(sorted(set(filter(None, args.ignore))))
    if not all("." in pattern for pattern in ignored or ()):
        raise StartError("--ignore needs a database and a table", "write 'DB.*' for a whole database")
    options = Options(ignored, args.recopy, args.promote)
    if not args.check:
        return follow_binlog(settings, address, options)
    for line in (*check(address, options), "the source can be followed"):
        print(printable(line))
    return 0
