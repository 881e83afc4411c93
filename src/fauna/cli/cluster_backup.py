"""The cluster variants of `faunadb backup` and `faunadb restore`, which work on MariaDB's files."""

from __future__ import annotations

import argparse
import contextlib
import json
import sys
import time
from dataclasses import asdict, replace

from fauna.backup.cluster.manifest import CHANGES, GroupBackup, Taken
from fauna.backup.cluster.periods import restorable
from fauna.backup.errors import BackupError, Damaged
from fauna.backup.manifest import shown_utc, sizes_in
from fauna.backup.restorable import shown_spans
from fauna.cli.backup_options import given_secret, progress_watcher, warn
from fauna.cluster.peer_client import Peers
from fauna.cluster.tls import client_context
from fauna.progress import Progress, shown_bytes
from fauna.stores.store import Store


def is_cluster(args: argparse.Namespace) -> bool:
    from fauna.cluster.local.local_cluster import FILE_NAME

    return bool(args.cluster or args.certificates or args.data is not None and (args.data / FILE_NAME).exists())


def take(args: argparse.Namespace, target: Store) -> int:
    from fauna.backup.cluster.create import Backup
    from fauna.backup.risks import INITIAL_SQL_INCOMPLETE
    from fauna.cli.cluster_target import cluster_target_of
    from fauna.server.initial_sql_mark import is_pending

    progress, cluster = Progress("backup", quiet=args.json), cluster_target_of(args)
    with contextlib.closing(cluster.coordinator.open()) as coordinator:
        warn([INITIAL_SQL_INCOMPLETE] if is_pending(coordinator) else [])
        peers = Peers("backup", client_context(cluster.certificates))
        writer = Backup(coordinator, peers, target, progress_watcher(progress))
        try:
            added = writer.add(given_secret(args), full=args.full)
        finally:
            progress.end()
            peers.close()
    warn(filter(None, [writer.saved.warning]))
    taken, spans = _summary(added), shown_spans(restorable(writer.saved, sizes_in(target)))
    taken = replace(taken, files=(*taken.files, *[file for history in added.histories for file in history.files]))
    if args.json:
        print(json.dumps({"state": "done", "target": target.address, **_shown(taken), "restorable": spans}, indent=1))
        return 0
    what = "incremental" if all(run.kind == CHANGES for run in added.taken) else "full copy"
    size, at = shown_bytes(sum(file.size for file in taken.files)), shown_utc(taken.at_us)
    print(f"{target.address}: backup {taken.number}, {what}, {size} from {taken.node}; as of {at}")
    print(f"restorable: {spans}")
    return 0


def _summary(added: GroupBackup) -> Taken:
    """Return the last run, or the runs of several shards combined into one."""
    if not added.points:
        return replace(added.taken[-1], files=tuple(file for run in added.taken for file in run.files))
    runs, point = added.taken, added.points[-1]
    return replace(
        runs[-1], kind=runs[0].kind, at_us=point.at_us, node=", ".join(sorted({run.node for run in runs})), since="", group="",
        gtid=",".join(point.gtids), files=tuple(file for run in runs for file in run.files),
    )  # fmt: skip


def _shown(taken: Taken) -> dict[str, object]:
    return {**asdict(taken), "at": shown_utc(taken.at_us), "bytes": sum(file.size for file in taken.files)}


def verify(args: argparse.Namespace, source: Store) -> int:
    from fauna.backup.cluster.verify import problems

    progress = Progress("backup", quiet=args.json)
    try:
        found = problems(source, given_secret(args), args.scratch if args.restore else None, progress_watcher(progress))
    except Damaged as problem:
        found = [str(problem)]
    except BackupError as problem:
        progress.end()
        print(f"faunadb: {problem}", file=sys.stderr)
        return 2
    finally:
        progress.end()
    if args.json:
        print(json.dumps({"ok": not found, "problems": found}, indent=1))
    else:
        print("\n".join([*found, f"{len(found)} problems" if found else "no problems found"]))
    return 1 if found else 0


def restore(args: argparse.Namespace, at_us: int | None) -> int:
    from fauna.backup.cluster.restore import restore

    progress, began_s = Progress("restore", quiet=args.json), time.monotonic()
    warnings: list[str] = []
    try:
        last = restore(args.source, args.data, given_secret(args), at_us, progress_watcher(progress), args.shard, warnings.append)
    finally:
        progress.end()
    for warning in warnings:
        print(f"faunadb restore: warning: {warning}", file=sys.stderr)
    seconds = time.monotonic() - began_s
    if args.json:
        print(json.dumps({"data": str(args.data), "gtid": last.gtid, "seconds": round(seconds, 3)}, indent=1))
        return 0
    print(
        f"{args.data}: restored as the first data node of a new cluster in {seconds:.1f} s; start it before the others "
        "(faunadb node)"
    )
    return 0
