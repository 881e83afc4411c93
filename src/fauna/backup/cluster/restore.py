"""Restore of a cluster backup into the directory of a new group's first data node."""

from __future__ import annotations

import contextlib
import os
import shutil
from bisect import bisect
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from fauna.backup.cluster.manifest import CHANGES, File, GroupBackup, Taken, read
from fauna.backup.container import FileReader
from fauna.backup.errors import BackupError, Damaged
from fauna.backup.manifest import shown_utc
from fauna.backup.progress import Step, Watcher
from fauna.backup.secrets import Key, Secret
from fauna.cluster.enrollment import Restored
from fauna.cluster.failover.gtid import furthest, position_of
from fauna.cluster.local.ports import free_ports
from fauna.cluster.mariadb.clone import replace_with
from fauna.cluster.mariadb.process import Place
from fauna.cluster.mariadb.relay_logs import apply_logs
from fauna.cluster.mariadb.server import Server
from fauna.directories import sync_directory
from fauna.progress import shown_bytes

PARTIAL: Final = ".partial"
_BINLOGS: Final = "binlogs"


def restore(
    source: Path, directory: Path, secret: Secret | None, at_us: int | None, watcher: Watcher, shard: int | None = None
) -> Taken:
    """Restore into `directory`, which must be absent or empty, and return the last run that was used.

    `at_us` is the time to restore, to the second; None restores everything. A backup of several shards needs `shard`.
    Raise BackupError if that is impossible, or Damaged with the name of an altered file.
    """
    backup, key = read(source, secret)
    count, point = shards_at(source, backup, at_us), backup.point_at(at_us)
    if shard is None and count == 1:
        shard = 0
    if shard is None or not 0 <= shard < count:
        raise BackupError(f"'{source}' has the shards 0 to {count - 1}: name one with --shard, or use cluster up --from-backup")
    if point is not None:
        runs, stop = backup.until_point(point, shard), [f"--stop-position={point.gtids[shard]}"]
    else:
        runs, stop = backup.until(at_us), [f"--stop-datetime={_next_second(at_us)}"] if at_us is not None else []
    last = runs[-1] if point is None else replace(runs[-1], gtid=point.gtids[shard], at_us=point.at_us)
    if directory.exists() and any(directory.iterdir()):
        raise BackupError(f"'{directory}' is not empty: use a new directory")
    partial = directory.with_name(directory.name + PARTIAL)
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir(mode=0o700, parents=True)
    _must_have_room(partial, runs)
    server = Server(
        Place(partial.absolute(), "127.0.0.1", free_ports(1)[0], 1, acknowledges=True, certificates=None, domain=shard)
    )
    try:
        replace_with(server.process, content(source, runs[0].files[0], key, watcher))
        server.start(is_primary=True)
        _must_be_whole(server)
        for run in runs[1:]:
            _apply(server, source, run, key, stop, watcher)
        if point is not None and position_of(*server.sql.positions()) != position_of(last.gtid):
            raise BackupError(f"the binlog of shard {shard} in '{source}' lacks the restore point {last.gtid}")
        _forget_group(server)
        server.process.stop()
    except BaseException:
        server.process.kill()
        shutil.rmtree(partial, ignore_errors=True)
        raise
    Restored(backup.cluster, last.gtid, shard, count, last.at_us).write(partial)
    with contextlib.suppress(FileNotFoundError):
        directory.rmdir()
    os.replace(partial, directory)
    sync_directory(directory.absolute().parent)
    return last


def shards_at(source: Path, backup: GroupBackup, at_us: int | None) -> int:
    """Return the number of shards at a time; raise BackupError if the backup cannot restore that time."""
    if (point := backup.point_at(at_us)) is not None:
        return len(point.groups)
    if backup.until(at_us):
        return 1
    covered = []
    if runs := backup.runs_of(""):
        covered.append(f"the backup covers {shown_utc(runs[0].at_us)} to {shown_utc(runs[-1].at_us)}")
    if times := [each.at_us for each in backup.points]:
        after = bisect(times, at_us or 0)
        nearest = " or ".join(map(shown_utc, times[max(after - 1, 0) : after + 1]))
        covered.append(f"several shards can be restored only to the time of a backup, such as {nearest}")
    raise BackupError(f"'{source}' does not cover that time: {'; '.join(covered)}")


def _must_have_room(directory: Path, runs: Sequence[Taken]) -> None:
    needed, free = sum(file.content for run in runs for file in run.files), shutil.disk_usage(directory).free
    if free < needed:
        raise BackupError(f"restoring needs {shown_bytes(needed)}, but only {shown_bytes(free)} are free in '{directory.parent}'")


def content(source: Path, file: File, key: Key | None, watcher: Watcher) -> Iterator[bytes]:
    """Yield a backup file's content; raise Damaged if it does not match the manifest."""
    done = 0
    with FileReader(source / file.file, key) as reader:
        for chunk in reader.chunks():
            yield chunk
            done += len(chunk)
            watcher(Step(f"reading {file.file}", done, file.content))
        if (reader.size, reader.sha256) != (file.size, file.sha256):
            raise Damaged(f"'{source / file.file}' is damaged: its size or SHA-256 does not match the manifest")


def _must_be_whole(server: Server) -> None:
    """Check the tables of accounts and routines. They are not InnoDB, so they do not recover by themselves."""
    tables = ", ".join(f"mysql.{name}" for name in ("global_priv", "proc", "event", "db", "tables_priv", "procs_priv"))
    for row in server.sql.run(f"CHECK TABLE {tables}", answer_s_max=60.0):
        if row["Msg_type"] == "error":
            raise Damaged(f"the copy's table {row['Table']} is damaged: {row['Msg_text']}; take another backup with --full")


def _apply(server: Server, source: Path, run: Taken, key: Key | None, stop: Sequence[str], watcher: Watcher) -> None:
    """Apply a `CHANGES` run, starting at the server's current position. stop: mariadb-binlog's options for the end."""
    process = server.process
    directory = process.place.directory / _BINLOGS
    directory.mkdir(mode=0o700)
    names = []
    for file in run.files:
        assert run.kind == CHANGES
        path = directory / Path(file.file).stem
        with path.open("wb") as binlog:
            for chunk in content(source, file, key, watcher):
                binlog.write(chunk)
        names.append(process.run_as.seen(path))
    process.run_as.own(directory)
    apply_logs(process, furthest(*server.sql.positions()), names, *stop)
    shutil.rmtree(directory)


def _next_second(at_us: int) -> str:
    """Return the stop time for mariadb-binlog. Binlogs have whole seconds, so the last second is included."""
    return datetime.fromtimestamp(at_us // 1_000_000 + 1, UTC).strftime("%Y-%m-%d %H:%M:%S")


def _forget_group(server: Server) -> None:
    """Remove the old group's members, epochs and GTIDs; the new group counts from 1."""
    sql = server.sql
    users = [row["User"] for row in sql.run("SELECT User FROM mysql.user WHERE User LIKE 'replica\\_%'")]
    sql.run(
        "SET sql_log_bin = 0", *(f"DROP USER '{user}'@'%'" for user in users),
        "DELETE FROM fauna_cluster.epochs", "DELETE FROM fauna_cluster.pulse", "STOP SLAVE", "RESET SLAVE ALL", "RESET MASTER",
        "SET GLOBAL gtid_slave_pos = ''", answer_s_max=60.0,
    )  # fmt: skip
    for name in server.process.place.data.glob("*_binlog_info"):
        name.unlink()
