"""Take a backup while the server goes on, or verify one.

  faunadb backup /backups/shop              of the server here, to a directory on its disk
  faunadb backup /backups/shop              again: adds what has happened since
  faunadb backup /backups/shop --full       adds with a new copy of the files, which makes restoring quicker
  faunadb backup DIR --data ./shop-data     of a data directory that no server has open
  faunadb backup DIR --data ./faunadb-cluster    of a cluster on this machine
  faunadb backup DIR --cluster etcd://…/shop --certificates TLS    of a cluster elsewhere; the files come here
  faunadb backup verify /backups/shop       read all of it, and say what is not as it was written
  faunadb backup verify /backups/shop --restore --scratch /tmp     restore it there, too, check every row, and remove that

With --passphrase-file or --key-file the first backup to a directory makes it an encrypted one; FAUNADB_BACKUP_PASSPHRASE holds
a passphrase too.  A running server reads these files itself: they are on its disk, and the variable is its own.

Exit code of verify: 0 all is well; 1 something is not; 2 it is no backup, or cannot be read with that secret.
"""

from __future__ import annotations

import argparse
import json
import os
import secrets
import sys
import tempfile
import time
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from fauna.backup.errors import BackupError, Damaged
from fauna.backup.manifest import shown_utc
from fauna.backup.progress import Step, Watcher
from fauna.backup.runner import DONE, RUNNING, secret_of
from fauna.cli.backup_options import PASSPHRASE, add_secret, given_secret, told_by
from fauna.cli.sql import add_connection, connector
from fauna.errors import FaunaError, SqlError
from fauna.link.interface import Link
from fauna.progress import Progress, shown_bytes
from fauna.settings import Settings, with_key

_POLL_S: Final = 0.1
_NOT_SUPPORTED: Final = 1235  # by a cluster's query node, which has no data


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser, path=False)
    parser.add_argument("--data", "--path", metavar="DIR", type=Path, help="a directory that no server has open")
    parser.add_argument(
        "--cluster", metavar="URI", help="a cluster, instead of a server: zookeeper://host:port,…/name or etcd://…"
    )
    parser.add_argument("--certificates", type=Path, metavar="DIR", help="with --cluster: ca.pem, cert.pem, key.pem")
    parser.add_argument("--full", action="store_true", help="copy the files anew")
    parser.add_argument("--scratch", metavar="DIR", type=Path, help="with verify: where copies are unpacked, one at a time")
    parser.add_argument("--restore", action="store_true", help="with verify: restore it there, too, and check every row")
    add_secret(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON document, at the end")
    parser.add_argument("what", metavar="DEST | verify SRC", nargs="+", help="the backup's directory")


def run(args: argparse.Namespace) -> int:
    verifies = args.what[0] == "verify"
    if len(args.what) != (2 if verifies else 1):
        asked = "verify what? (faunadb backup verify SRC)" if verifies else "one directory is expected (faunadb backup DEST)"
        print(f"faunadb backup: {asked}", file=sys.stderr)
        return 2
    from fauna.backup.cluster.manifest import is_of_cluster
    from fauna.cli import cluster_backup

    if verifies:
        source = Path(args.what[1])
        return cluster_backup.verify(args, source) if is_of_cluster(source) else _verify(args, source)
    target = Path(args.what[0])
    if cluster_backup.is_cluster(args):
        return cluster_backup.take(args, target)
    return _of_directory(args, target) if args.data is not None else _of_server(args, target)


# ── taking ──


def _of_directory(args: argparse.Namespace, target: Path) -> int:
    from fauna.backup.create import take
    from fauna.session.instance.instance import Instance

    if not (args.data / "shard-0.db").exists():
        raise BackupError(f"'{args.data}' is no data directory: it has no shard-0.db")
    secret = secret_of(args.passphrase_file or "", args.key_file or "", os.environ.get(PASSPHRASE, ""))
    progress = Progress("backup", quiet=args.json)
    instance = Instance.open(args.data, with_key(args.data, vars(args)))
    try:
        taken = take(instance.backups.source, target, secret, full=args.full, watcher=told_by(progress))
    finally:
        progress.end()
        instance.close()
    blocks = sum(each.last - each.first + 1 for each in taken.elements if each.kind == "blocks")
    found = {
        "state": DONE, "target": str(target.absolute()), "number": taken.number, "at": shown_utc(taken.at_us),
        "files": len(taken.elements), "blocks": blocks, "bytes": sum(each.size for each in taken.elements),
    }  # fmt: skip
    _print(found, args.json)
    return 0


def _of_server(args: argparse.Namespace, target: Path) -> int:
    """The server writes, on its own disk, and reads the secret there."""
    named = [str(target.absolute())]
    named += [str(Path(file).absolute()) if file else "" for file in (args.passphrase_file, args.key_file)]
    directory, passphrase_file, key_file = named
    link = connector(args, ask=sys.stdin.isatty(), existing=True)()
    progress = Progress("backup", quiet=args.json)
    try:
        try:
            _call(link, "CALL fauna.backup(%s, %s, %s, %s)", (directory, int(args.full), passphrase_file, key_file))
        except SqlError as refused:
            if refused.errno != _NOT_SUPPORTED:
                raise
            raise BackupError(f"{refused.message}: name the cluster with --data, or with --cluster and --certificates") from None
        found = _call(link, "CALL fauna.backup_status()")
        while found["state"] == RUNNING:
            told_by(progress)(Step(found["what"], found["done"], found["total"], found["unit"]))
            time.sleep(_POLL_S)  # the server has nothing to await
            found = _call(link, "CALL fauna.backup_status()")
    except KeyboardInterrupt:
        _call(link, "CALL fauna.backup_stop()")
        raise
    finally:
        progress.end()
        link.close()
    if found["state"] != DONE:
        if args.json:
            print(json.dumps(found, indent=1))
        raise BackupError(str(found["problem"]))
    _print(found, args.json, where=" on the server's disk")
    return 0


def _call(link: Link, sql: str, values: tuple[Any, ...] | None = None) -> dict[str, Any]:
    answer = link.run(sql, values)
    assert answer.shape is not None
    (row,) = answer.rows
    return dict(zip(answer.shape.names, row, strict=True))


def _print(found: dict[str, Any], as_json: bool, where: str = "") -> None:
    if as_json:
        print(json.dumps(found, indent=1))
        return
    print(
        f"{found['target']}{where}: number {found['number']}, {found['files']} files, {found['blocks']:,} blocks, "
        f"{shown_bytes(found['bytes'])}; as of {found['at']}"
    )


# ── verifying ──


def _verify(args: argparse.Namespace, source: Path) -> int:
    from fauna.backup.verify import verify
    from fauna.execute.engine import configure as configure_connection

    progress = Progress("backup", quiet=args.json)
    try:
        found = verify(source, configure_connection, given_secret(args), scratch=args.scratch, watcher=told_by(progress))
        if args.restore and not found.problems:
            found.problems += _restored_problems(args, source, told_by(progress))
    except FaunaError as problem:
        progress.end()
        print(f"faunadb: {problem}", file=sys.stderr)
        return 2
    finally:
        progress.end()
    if args.json:
        print(json.dumps({"ok": not found.problems, **asdict(found)}, indent=1))
        return 1 if found.problems else 0
    for each in found.problems:
        print(each)
    if found.newest_us:
        print(
            f"{found.files} files, {shown_bytes(found.bytes)}, {found.blocks:,} blocks, {found.changes:,} row changes, "
            f"from {shown_utc(found.oldest_us)} to {shown_utc(found.newest_us)}"
        )
    print(f"{len(found.problems)} problems" if found.problems else "nothing is wrong")
    return 1 if found.problems else 0


def _restored_problems(args: argparse.Namespace, source: Path, watcher: Watcher) -> list[str]:
    """What `faunadb verify` finds in the backup when it is restored to its end."""
    from fauna.backup.restore import restore
    from fauna.encryption import keyring
    from fauna.encryption.key_source import KeySource
    from fauna.execute.engine import configure as configure_connection
    from fauna.verification.verify import verify

    key = KeySource(text=secrets.token_hex(32))  # who finds what a killed process has left has no use for it
    with tempfile.TemporaryDirectory(prefix="fauna-restored-", dir=args.scratch) as scratch:
        directory = Path(scratch) / "data"
        try:
            target = Settings(data=directory, encrypt_key=key.text)
            restore(source, target, lambda directory: None, given_secret(args), watcher=watcher)
            keyring.unlock_to_read(directory, key)
        except Damaged as problem:
            return [str(problem)]
        report = verify(directory, configure_connection)
    return [str(each) for each in report.findings]
