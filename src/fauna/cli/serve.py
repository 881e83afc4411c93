"""Run the server until SIGTERM or SIGINT.

  faunadb serve --data ./shop-data                                  then, in another terminal: faunadb sql -u root
  faunadb serve --data ./shop-data --port 3307 --http-port 8444     if the default ports are in use
  faunadb serve --data ./shop-data --socket /run/faunadb.sock       also listen on a Unix socket

The server prints one line containing "ready for connections" once both ports accept clients. The first start on an empty
directory creates the user root, with the password in FAUNADB_ROOT_PASSWORD or --root-password-file, or else a generated one
that is printed once.

To reset a forgotten password, run:

  faunadb sql --path ./shop-data -e "ALTER USER root IDENTIFIED BY 'another'"
"""

from __future__ import annotations

import argparse
import contextlib
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Final

from fauna.directories.occupied import must_be_free, must_be_writable
from fauna.errors import StartError
from fauna.operating_system import require_linux
from fauna.settings import BY_NAME, KEYS, SETTINGS, Setting, Settings, load

_NOT_FOR_QUERY_NODES: Final = {
    "give it to the data nodes": ("shards", "chain"),
    "set it in the data nodes' mariadb.cnf": ("innodb_ft_min_token_size", "innodb_ft_max_token_size", "innodb_stats_auto_recalc"),
    "it applies only to a standalone server": ("online_ddl_min_rows", "ngram_token_size", "restore_if_empty"),
}


def configure(parser: argparse.ArgumentParser) -> None:
    add_settings(parser)
    parser.add_argument(
        "--promote", action="store_true", help="permanently turn a copy made by `faunadb follow` into an independent database"
    )
    parser.add_argument(
        "--cluster", metavar="URI", help="run as a query node of this cluster: zookeeper://host:port,…/name or etcd://…"
    )
    parser.add_argument(
        "--certificates",
        type=Path,
        metavar="DIR",
        help="with --cluster: directory with this node's TLS files (ca.pem, cert.pem and key.pem)",
    )


def add_settings(parser: argparse.ArgumentParser) -> None:
    """Add --config and the flag of every setting that has one."""
    parser.add_argument("--config", type=Path, metavar="FILE", help="settings file (default: faunadb.toml if it exists)")
    for setting in SETTINGS:
        if setting.flag:
            add_setting(parser, setting)


def add_setting(parser: argparse.ArgumentParser, setting: Setting) -> None:
    """Add the flag of one setting. Its value stays text here; `settings.load` parses and checks it."""
    default = ("on" if setting.default else "off") if setting.kind is bool else str(setting.default)
    text = setting.help.replace("%", "%%") + (f" [{default}]" if default else "")
    if setting.kind is bool:
        parser.add_argument(setting.flag, nargs="?", const="on", metavar="on|off", help=text)
    else:
        parser.add_argument(setting.flag, metavar=setting.unit.upper(), help=text)


def add_key(parser: argparse.ArgumentParser) -> None:
    """Add the flags that supply the key of an encrypted data directory."""
    for name in KEYS:
        if BY_NAME[name].flag:
            add_setting(parser, BY_NAME[name])


def settings_of(args: argparse.Namespace) -> Settings:
    """Return the effective settings for these flags."""
    flags = {s.name: getattr(args, s.name, None) for s in SETTINGS if s.flag}
    return load(flags, config=args.config)


def run(args: argparse.Namespace) -> int:
    from fauna import background  # it imports asyncio, which commands that share only the options do not need

    background.exit_on_sigterm()
    settings = settings_of(args)
    if args.cluster or args.certificates:
        return _query_node(args, settings)
    if not settings.restore_if_empty:  # a restore checks the directory itself, and clears what an interrupted one has left
        must_be_free(settings.data)
    from fauna.execute.engine import configure_library
    from fauna.server.standalone import serve

    configure_library()
    if settings.restore_if_empty:
        _restore_if_empty(settings)
    if args.promote:
        from fauna.follow.ledger_mark import is_ledger

        if is_ledger(settings.data):
            from fauna.ledger.start import promote
        else:
            from fauna.follow.start import promote
        promote(settings)
    return int(serve(settings))


def _restore_if_empty(settings: Settings) -> None:
    from fauna.progress import Progress
    from fauna.server.first_restore import restore_if_empty

    progress = Progress("restore")
    try:
        restore_if_empty(settings, lambda step: progress(step.done / (step.total or 1), step.what))
    finally:
        progress.end()
    must_be_free(settings.data)


def ignored_by_query_node(settings: Settings) -> Iterator[str]:
    """Yield a warning for each given setting that concerns stored data, which a query node does not have."""
    for advice, names in _NOT_FOR_QUERY_NODES.items():
        for name in names:
            if getattr(settings, name) != BY_NAME[name].default:
                yield f"a query node ignores --{name.replace('_', '-')}; {advice}"
    if settings.encrypt or settings.encrypt_key_file or settings.encrypt_key_command or settings.encrypt_key:
        yield (
            "the encryption key covers only this query node's cache and the backups that it takes, not the cluster's data; "
            "encrypt the data nodes' disks"
        )


def _query_node(args: argparse.Namespace, settings: Settings) -> int:
    """Run a query node. Without --data it uses a temporary directory, since all of its state comes from the replica group."""
    require_linux("a query node")
    if not (args.cluster and args.certificates):
        raise StartError(
            "--cluster and --certificates must be given together", "`faunadb cluster up` creates a cluster and its certificates"
        )
    if args.promote:
        raise StartError("--promote cannot be used with a query node, which stores no data", "omit --promote")
    for line in ignored_by_query_node(settings):
        print(f"faunadb serve: {line}", file=sys.stderr)
    from fauna.cluster.certificates import node_in
    from fauna.cluster.tls import client_context
    from fauna.coordinator.addresses import coordinator_address, reach_coordinator
    from fauna.execute.engine import configure_library
    from fauna.server.query_node import serve

    configure_library()
    name, tls = node_in(args.certificates), client_context(args.certificates)
    if args.data is not None:
        must_be_writable(settings.data)
    members = coordinator_address(args.cluster).members
    with contextlib.closing(reach_coordinator(args.cluster)) as coordinator:
        if args.data is not None:
            return serve(settings, coordinator, name, tls, members)
        with tempfile.TemporaryDirectory(prefix="faunadb-query-") as directory:
            return serve(replace(settings, data=Path(directory)), coordinator, name, tls, members)
