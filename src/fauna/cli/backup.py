"""Take an online backup, or verify one.

  faunadb backup /backups/shop              back up the local server or query node to a directory on its disk
  faunadb backup /backups/shop              run again to add the changes since the last backup
  faunadb backup /backups/shop --full       add a new full copy, which makes restoring faster
  faunadb backup 's3://bucket/shop?endpoint=host'    back up to an S3-compatible bucket, with the server's AWS_… credentials
  faunadb backup DIR --data ./shop-data     back up a data directory, also while programs use it
  faunadb backup DIR --data ./faunadb-cluster    back up a cluster on this machine
  faunadb backup DIR --cluster etcd://…/shop --certificates TLS    back up a remote cluster to this machine
  faunadb backup verify /backups/shop       read the whole backup and report any damage
  faunadb backup verify /backups/shop --restore --scratch /tmp     also do a trial restore and check every row

To encrypt a backup, give --passphrase-file or --key-file, or set FAUNADB_BACKUP_PASSPHRASE, for the first backup to a
directory. A running server reads the passphrase or key itself, so the file must be on the server's disk, or the variable
must be set in the server's environment.

Exit code of verify: 0 the backup is intact; 1 it is damaged; 2 it is not a backup, or the passphrase or key is wrong.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import math
import secrets
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from fauna.backup.errors import BackupError, Damaged
from fauna.backup.manifest import shown_utc
from fauna.backup.progress import Step, Watcher
from fauna.backup.restorable import shown_spans
from fauna.backup.runner import DONE, RUNNING, Added
from fauna.backup.runner import Progress as RunProgress
from fauna.backup.secrets import Secret
from fauna.backup.target import store_of
from fauna.cli.backup_options import add_secret, given_secret, named_secret, progress_watcher, secret_files, warn
from fauna.cli.sql import add_connection, connector
from fauna.errors import FaunaError, InUse
from fauna.link.interface import Link
from fauna.progress import Progress, shown_bytes
from fauna.settings import Settings, with_key
from fauna.stores.store import Store

_POLL_S: Final = 0.1


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser, path=False)
    parser.add_argument("--data", "--path", metavar="DIR", type=Path, help="back up a data directory, or a local cluster")
    parser.add_argument("--cluster", metavar="URI", help="back up a cluster: zookeeper://host:port,…/name or etcd://…")
    parser.add_argument(
        "--certificates",
        type=Path,
        metavar="DIR",
        help="with --cluster: directory with a node's TLS files (ca.pem, cert.pem and key.pem)",
    )
    parser.add_argument("--full", action="store_true", help="take a full backup instead of an incremental one")
    parser.add_argument(
        "--scratch",
        metavar="DIR",
        type=Path,
        help="with verify: temporary directory with room for one unpacked full backup",
    )
    parser.add_argument("--restore", action="store_true", help="with verify: also restore into --scratch and check every row")
    add_secret(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON document when done")
    parser.add_argument(
        "what",
        metavar="DEST | verify SRC",
        nargs="+",
        help="the directory or s3:// URL to back up to (DEST), or 'verify' and the backup to check (SRC)",
    )


def run(args: argparse.Namespace) -> int:
    verifies = args.what[0] == "verify"
    if len(args.what) != (2 if verifies else 1):
        asked = (
            "missing the backup to verify (usage: faunadb backup verify SRC)"
            if verifies
            else "expected exactly one directory (usage: faunadb backup DEST)"
        )
        print(f"faunadb backup: {asked}", file=sys.stderr)
        return 2
    from fauna.backup.cluster.manifest import is_of_cluster
    from fauna.backup.risks import backup_warnings
    from fauna.cli import cluster_backup

    if verifies:
        try:
            verify = cluster_backup.verify if is_of_cluster(source := store_of(args.what[1])) else _verify
        except BackupError as problem:
            print(f"faunadb: {problem}", file=sys.stderr)
            return 2
        return verify(args, source)
    target = store_of(args.what[0])
    is_cluster = cluster_backup.is_cluster(args)
    if not is_cluster and args.data is None:
        return _of_server(args, target)
    warn(backup_warnings(target, args.data))
    return cluster_backup.take(args, target) if is_cluster else _of_directory(args, target)


# ── taking a backup ──


def _of_directory(args: argparse.Namespace, target: Store) -> int:
    from fauna.backup.create import take
    from fauna.follow.ledger_mark import is_ledger
    from fauna.ledger.start import open_stopped
    from fauna.server.joinable import joinable
    from fauna.session.instance.instance import Instance

    if not (args.data / "shard-0.db").exists():
        raise BackupError(f"'{args.data}' is not a data directory: it has no shard-0.db")
    secret, settings = named_secret(args), with_key(args.data, vars(args))
    try:
        instance = open_stopped(settings) if is_ledger(args.data) else Instance.open(args.data, settings)
    except InUse:
        return _of_owner(args, target, secret, settings)
    progress = Progress("backup", quiet=args.json)
    with contextlib.closing(instance), joinable(instance, math.inf):
        try:
            completed = take(instance.backups.source, target, secret, full=args.full, watcher=progress_watcher(progress))
        finally:
            progress.end()
    _print(asdict(Added.of(completed).ending(RunProgress(), target)), args.json)
    return 0


def _of_owner(args: argparse.Namespace, target: Store, secret: Secret | None, settings: Settings) -> int:
    """Ask the process that has the directory open to take the backup."""
    from fauna.client.embedded_link import open_link

    with contextlib.closing(open_link(args.data, None, settings)) as link:
        link.run("START TRANSACTION READ ONLY")  # keeps the owner until the outcome has been read
        given = None if secret is None else (secret.value, secret.from_file)
        found = _watched(args, link, lambda: link.start_backup(target.address, given, full=args.full))
    is_here = target.directory is None or target.directory.exists()
    _print(found, args.json, "" if is_here else " on the disk of the process that has the directory open")
    return 0


def _of_server(args: argparse.Namespace, target: Store) -> int:
    """Ask the server to take the backup. The server writes to its own disk and reads the secret there."""
    files = [str(Path(file).absolute()) if file else "" for file in secret_files(args)]
    with contextlib.closing(connector(args, ask=sys.stdin.isatty(), existing=True)()) as link:

        def start() -> None:
            _call(link, "CALL fauna.backup(%s, %s, %s, %s)", (target.address, int(args.full), *files))
            warn([row[2] for row in link.run("SHOW WARNINGS").rows])

        found = _watched(args, link, start)
    _print(found, args.json, "" if target.directory is None else " on the server's disk")
    return 0


def _watched(args: argparse.Namespace, link: Link, start: Callable[[], None]) -> dict[str, Any]:
    """Start a backup in the link's instance, show its progress, and return its final status."""
    progress = Progress("backup", quiet=args.json)
    try:
        start()
        while (found := _call(link, "CALL fauna.backup_status()"))["state"] == RUNNING:
            progress_watcher(progress)(Step(found["what"], found["done"], found["total"], found["unit"]))
            time.sleep(_POLL_S)  # no call waits for completion
    except KeyboardInterrupt:
        _call(link, "CALL fauna.backup_stop()")
        raise
    finally:
        progress.end()
    if found["state"] != DONE:
        if args.json:
            print(json.dumps(found, indent=1))
        raise BackupError(str(found["problem"]))
    return found


def _call(link: Link, sql: str, values: tuple[Any, ...] | None = None) -> dict[str, Any]:
    answer = link.run(sql, values)
    assert answer.shape is not None
    (row,) = answer.rows
    return dict(zip(answer.shape.names, row, strict=True))


def _print(found: dict[str, Any], as_json: bool, where: str = "") -> None:
    warn(filter(None, [found["problem"]]))
    if as_json:
        print(json.dumps(found, indent=1))
        return
    blocks = f"{found['blocks']:,} blocks, " if found["blocks"] else ""  # a cluster's backup has binlogs instead
    print(
        f"{found['target']}{where}: backup {found['number']}, {found['files']} files, {blocks}"
        f"{shown_bytes(found['bytes'])}; as of {found['at']}"
    )
    print(f"restorable: {found['restorable']}")


# ── verifying ──


def _verify(args: argparse.Namespace, source: Store) -> int:
    from fauna.backup.verify import verify
    from fauna.execute.engine import configure as configure_connection

    progress = Progress("backup", quiet=args.json)
    try:
        found = verify(source, configure_connection, given_secret(args), scratch=args.scratch, watcher=progress_watcher(progress))
        if args.restore and not found.problems:
            found.problems += _restored_problems(args, source, progress_watcher(progress))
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
        print(f"restorable: {shown_spans(found.restorable)}")
    print(f"{len(found.problems)} problems" if found.problems else "no problems found")
    return 1 if found.problems else 0


def _restored_problems(args: argparse.Namespace, source: Store, watcher: Watcher) -> list[str]:
    """Restore the backup to its latest point and return the problems that `faunadb verify` finds in it."""
    from fauna.backup.restore import restore
    from fauna.encryption import keyring
    from fauna.encryption.key_source import KeySource
    from fauna.execute.engine import configure as configure_connection
    from fauna.verification.verify import verify

    key = KeySource(text=secrets.token_hex(32))  # a throwaway key, so that files left by a killed process are unreadable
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
