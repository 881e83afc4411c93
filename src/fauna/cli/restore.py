"""Restore a backup into a new data directory, with all shards at the same point in time.

  faunadb restore /backups/shop --data ./shop-data                                    to the end of the backup
  faunadb restore /backups/shop --data ./shop-data --to-time '2026-12-01 09:30:00'    to a point in time (UTC)
  faunadb restore 's3://bucket/shop?endpoint=host' --data ./shop-data                 from a bucket, with AWS_… credentials
  faunadb restore /backups/shop --data ./shop-data --to-block 0:1234                  to the commit of this block

A cluster backup is restored as the first data node of a new cluster; `faunadb cluster up --from-backup SRC` creates a whole
cluster instead.

The --data directory must be empty or not exist. It is built as DIR.partial and renamed at the end; if the command is
interrupted, run it again. Rows whose encryption keys were destroyed by fauna.shred stay unreadable. If rows were shredded after
the backup, point --shredded to the file shredded-keys.json in the server's data directory or in a later backup.

Accounts are restored to the same point in time. --reset-root-password sets root's password to FAUNADB_ROOT_PASSWORD, or
generates one and prints it once. Transactions that were prepared but not committed at that point are not restored.
"""

from __future__ import annotations

import argparse
import json
import re
import sys
import time
from dataclasses import asdict, replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from fauna.backup.manifest import shown_utc
from fauna.cli.backup_options import TO_TIME_HELP, add_secret, given_secret, progress_watcher, time_us_of
from fauna.errors import StartError
from fauna.progress import Progress
from fauna.settings import password_from, with_key

if TYPE_CHECKING:
    from fauna.access.secrets.shredded_keys import ShreddedKeys
    from fauna.backup.restore import Until

ROOT_PASSWORD: Final = "FAUNADB_ROOT_PASSWORD"
_BLOCK: Final = re.compile(r"(\d{1,4}):(\d{1,18})", re.ASCII)


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("source", metavar="SRC", help="the backup directory or s3:// URL to restore from")
    parser.add_argument("--data", "--path", metavar="DIR", type=Path, required=True, help="the data directory to create")
    until = parser.add_mutually_exclusive_group()
    until.add_argument("--to-time", metavar="TIME", help=TO_TIME_HELP)
    until.add_argument(
        "--to-block",
        metavar="SHARD:HEIGHT",
        help="restore up to and including this block of the commit history; HEIGHT is the block's number",
    )
    parser.add_argument(
        "--shredded",
        metavar="FILE",
        type=Path,
        help="a newer shredded-keys.json, so that rows erased by fauna.shred after the backup stay erased",
    )
    parser.add_argument(
        "--shard", metavar="K", type=int, help="the shard to restore, if the backup is of a cluster with several shards"
    )
    add_secret(parser)
    parser.add_argument(
        "--reset-root-password",
        action="store_true",
        help=f"set root's password from the variable {ROOT_PASSWORD}; if it is unset, generate a password",
    )
    parser.add_argument("--json", action="store_true", help="print one JSON document when done")


def run(args: argparse.Namespace) -> int:
    from fauna.access.accounts import new_password
    from fauna.backup.cluster.manifest import is_of_cluster
    from fauna.backup.restore import restore
    from fauna.ledger.start import finish_restore
    from fauna.session.after_restore import amend
    from fauna.session.instance.instance import Instance

    until = _until(args)
    if until is None:
        return 2
    if is_of_cluster(args.source):
        return _cluster(args, until)
    if args.shard is not None:
        print("faunadb restore: --shard applies only to a cluster backup", file=sys.stderr)
        return 2
    made, warnings = "", list[str]()
    settings = with_key(args.data, vars(args))

    def finish(directory: Path) -> None:
        """Check that the database opens, and reset root's password if requested."""
        nonlocal made
        instance = Instance.open(directory, replace(settings, data=directory))
        try:
            warnings.extend(finish_restore(instance))
            if args.reset_root_password:
                password = password_from(ROOT_PASSWORD)
                if not password:
                    password = made = new_password()
                instance.accounts.reset_root(password)
        finally:
            instance.close()

    progress = Progress("restore", quiet=args.json)
    began = time.monotonic()
    try:
        restored = restore(
            args.source,
            settings,
            finish,
            given_secret(args),
            until=until,
            shredded=args.shredded,
            watcher=progress_watcher(progress),
            amend=amend,
        )
    finally:
        progress.end()
    seconds = time.monotonic() - began
    warnings.extend(map(str, restored.inexact))
    for warning in warnings:
        print(f"faunadb restore: warning: {warning}", file=sys.stderr)
    if args.json:
        found = {
            "data": str(args.data), "at": shown_utc(restored.time_us), "time_us": restored.time_us,
            "heights": list(restored.heights), "changes_applied": restored.changes, "prepared_dropped": restored.prepared,
            "seconds": round(seconds, 3), "warnings": warnings, "inexact_tables": [asdict(each) for each in restored.inexact],
        }  # fmt: skip
        if restored.shredded is not None:
            found |= {"shredded_keys": len(restored.shredded.keys), "shredded_as_of": shown_utc(restored.shredded.as_of_us)}
        print(json.dumps(found | ({"root_password": made} if made else {}), indent=1))
        return 0
    print(
        f"{args.data}: {len(restored.heights)} shard{'s' if len(restored.heights) > 1 else ''} as of "
        f"{shown_utc(restored.time_us)}; {restored.changes:,} row changes applied, {seconds:.1f} s"
    )
    if restored.inexact:
        print(f"not as of that time: {', '.join(sorted({f'{each.database}.{each.table}' for each in restored.inexact}))}")
    if restored.prepared:
        print(f"the copied files held {restored.prepared} prepared transaction branches; only those that committed are restored")
    if restored.shredded is not None:
        print(_describe_shredded(restored.shredded))
    if made:
        print(f"root's password is {made}  (shown once)")
    return 0


def _cluster(args: argparse.Namespace, until: Until) -> int:
    from fauna.backup.restore import AtTime, Latest
    from fauna.cli.cluster_backup import restore

    given = {"--to-block": args.to_block, "--shredded": args.shredded, "--reset-root-password": args.reset_root_password}
    for flag in (flag for flag, value in given.items() if value):
        print(f"faunadb restore: {flag} cannot be used with a cluster backup", file=sys.stderr)
        return 2
    assert isinstance(until, (AtTime, Latest))
    return restore(args, until.time_us if isinstance(until, AtTime) else None)


def _describe_shredded(shredded: ShreddedKeys) -> str:
    """Describe the list of destroyed keys that was applied."""
    hours = max(0, time.time_ns() // 1000 - shredded.as_of_us) // 3_600_000_000
    age = f"{hours // 24} days" if hours >= 48 else f"{hours} hours"
    return (
        f"{len(shredded.keys):,} keys of encrypted rows stay destroyed, according to the list of "
        f"{shown_utc(shredded.as_of_us)}, "
        f"{age} old; use --shredded for a newer list"
    )


def _until(args: argparse.Namespace) -> Until | None:
    """Return the point to restore to, or print an error and return None if it is invalid."""
    from fauna.backup.restore import AtBlock, AtTime, Latest

    if args.to_block is not None:
        found = _BLOCK.fullmatch(args.to_block)
        if found is None:
            print(
                f"faunadb restore: invalid --to-block {args.to_block!r}: expected SHARD:HEIGHT, such as 0:1234", file=sys.stderr
            )
            return None
        return AtBlock(int(found[1]), int(found[2]))
    if args.to_time is not None:
        try:
            return AtTime(time_us_of(args.to_time))
        except StartError as problem:
            print(f"faunadb restore: {problem}", file=sys.stderr)
            return None
    return Latest()
