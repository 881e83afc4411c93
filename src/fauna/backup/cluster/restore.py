"""Restore of a cluster backup into the directory of a new group's first data node."""

from __future__ import annotations

import contextlib
import logging
import shutil
from bisect import bisect
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from pathlib import Path
from typing import Any, Final

from fauna.backup.cluster.history import Handover, restore_history
from fauna.backup.cluster.manifest import CHANGES, File, GroupBackup, History, Taken, read
from fauna.backup.cluster.moment import Moment, end_of_second
from fauna.backup.cluster.replay import apply_logs
from fauna.backup.container import FileReader
from fauna.backup.errors import BackupError, Damaged
from fauna.backup.manifest import shown_utc
from fauna.backup.progress import Step, Watcher
from fauna.backup.secrets import Key, Secret
from fauna.backup.target import store_of
from fauna.cluster.chain.schema import CATALOG, CHECKPOINTS, CLOCK
from fauna.cluster.enrollment import Restored
from fauna.cluster.failover.gtid import furthest, position_of
from fauna.cluster.local.ports import free_ports
from fauna.cluster.mariadb.clone import replace_with
from fauna.cluster.mariadb.process import Place
from fauna.cluster.mariadb.server import Server
from fauna.cluster.mariadb.sql import ServerFailed
from fauna.ddl.mariadb.system_zone import SAME_ZONE
from fauna.directories.staging import is_occupied, publish, staging_directory
from fauna.progress import shown_bytes
from fauna.rowstore.shards.schema import REDO
from fauna.stores.location import Location
from fauna.stores.store import Store

log = logging.getLogger("fauna")
_BINLOGS: Final = "binlogs"


def restore(
    location: Location, directory: Path, secret: Secret | None, at_us: int | None, watcher: Watcher, shard: int | None = None,
    warn: Callable[[str], None] = log.warning,
) -> Taken:  # fmt: skip
    """Restore into `directory`, which must be absent or empty, and return the last run that was used.

    `at_us` is the time to restore; None restores everything. A backup of several shards needs `shard`. A whole second means its
    end, or its restore point. Any other time is restored exactly if the cluster kept a chain. `warn` is told if the history
    cannot be restored.
    Raise BackupError if that is impossible, or Damaged with the name of an altered file.
    """
    source = store_of(location)
    backup, key = read(source, secret)
    count, point = shards_at(source, backup, at_us), backup.point_at(at_us)
    if at_us is not None and not at_us % 1_000_000 and _runs_to_moment(backup, at_us, 0):
        at_us += 999_999
    if shard is None and count == 1:
        shard = 0
    if shard is None or not 0 <= shard < count:
        raise BackupError(
            f"'{source}' contains shards 0 to {count - 1}: name one with --shard, "
            "or restore all of them with faunadb cluster up --from-backup"
        )
    runs = backup.until_point(point, shard) if point is not None else backup.until(at_us)
    exact, covers = _runs_to_moment(backup, at_us, shard), bool(runs)
    if exact and not (covers and runs[0] == exact[0]):
        runs, covers = exact, False
    if not runs:
        raise BackupError(f"'{source}' has no copy of shard {shard} from before the requested time; choose a later time")
    last = runs[-1] if point is None else replace(runs[-1], gtid=point.gtids[shard], at_us=point.at_us)
    if is_occupied(directory):
        raise BackupError(f"'{directory}' is not empty: use a new directory")
    partial = staging_directory(directory)
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir(mode=0o700, parents=True)
    histories = [each for each in backup.histories if each.group == runs[0].group]
    _must_have_room(partial, [*(exact or runs), *histories[-1:]])
    server = Server(
        Place(partial.absolute(), "127.0.0.1", free_ports(1)[0], 1, acknowledges=True, certificates=None, domain=shard)
    )
    try:
        replace_with(server.process, content(source, runs[0].files[0], key, watcher))
        server.start(is_primary=True)
        _must_be_whole(server)
        applied: list[tuple[int, int]] = []
        if exact and at_us is not None and (phase := _chain_phase(server)) is not None:
            with _binlogs(server, source, exact[1:], key, watcher) as files:
                applied = _apply_until(server, files, at_us, phase)
            last = replace(exact[-1], gtid=furthest(*server.sql.positions()), at_us=at_us)
        elif not covers:
            raise _not_covered(source, backup, at_us)
        elif point is None and at_us is not None:
            with _binlogs(server, source, runs[1:], key, watcher) as files:
                copied = furthest(*server.sql.positions())
                _apply_range(server, files, copied, end_of_second(files, copied, at_us))
        else:
            stop = [f"--stop-position={last.gtid}"] if point is not None else []
            for run in runs[1:]:
                with _binlogs(server, source, [run], key, watcher) as files:
                    _apply(server, furthest(*server.sql.positions()), files, *stop)
            if point is not None and position_of(*server.sql.positions()) != position_of(last.gtid):
                raise BackupError(f"the binlog of shard {shard} in '{source}' lacks the restore point {last.gtid}")
        handover = _forget_group(server, shard, applied or [(0, position_of(*server.sql.positions()))])
        if handover is not None:
            watcher(Step("restoring the history", 0, 0))
            problem = restore_history(backup, last.group, handover, partial, lambda file: content(source, file, key, watcher))
            if problem:
                _end_chain(server)
                warn(f"the history of shard {shard} is not restored, and begins with the new cluster: {problem}")
        server.process.stop()
    except BaseException:
        server.process.kill()
        shutil.rmtree(partial, ignore_errors=True)
        raise
    chain = backup.histories[-1].chain if backup.histories else ""
    Restored(backup.cluster, last.gtid, shard, count, last.at_us, chain).write(partial)
    publish(partial, directory)
    return last


def shards_at(source: Store, backup: GroupBackup, at_us: int | None) -> int:
    """Return the number of shards at a time; raise BackupError if the backup cannot restore that time."""
    if (point := backup.point_at(at_us)) is not None:
        return len(point.groups)
    if backup.until(at_us):
        return 1
    if at_us is not None and (point := backup.point_after(at_us)) is not None:
        return len(point.groups)
    raise _not_covered(source, backup, at_us)


def _runs_to_moment(backup: GroupBackup, at_us: int | None, shard: int) -> Sequence[Taken]:
    """Return the runs from which the chain's commit times restore `at_us`; none if it names a second or a restore point."""
    if at_us is None or not at_us % 1_000_000 and (backup.point_at(at_us) or backup.until(at_us)):
        return ()
    if (point := backup.point_after(at_us)) is not None:
        return backup.since_copy(at_us, point.groups[shard])
    return backup.since_copy(at_us, "") if backup.point_at(at_us) is None else ()


def _not_covered(source: Store, backup: GroupBackup, at_us: int | None) -> BackupError:
    covered = []
    if runs := backup.runs_of(""):
        covered.append(f"the backup covers {shown_utc(runs[0].at_us)} to {shown_utc(runs[-1].at_us)}")
    if times := [each.at_us for each in backup.points]:
        after = bisect(times, at_us or 0)
        nearest = " or ".join(map(shown_utc, times[max(after - 1, 0) : after + 1]))
        covered.append(f"several shards can be restored only to the time of a backup, such as {nearest}")
        covered.append("with the chain on, also to a time between two backups of the same shards")
    return BackupError(f"'{source}' does not cover that time: {'; '.join(covered)}")


def _must_have_room(directory: Path, runs: Sequence[Taken | History]) -> None:
    needed, free = sum(file.content for run in runs for file in run.files), shutil.disk_usage(directory).free
    if free < needed:
        raise BackupError(
            f"restoring needs {shown_bytes(needed)}, but only {shown_bytes(free)} are free in '{directory.parent}'; "
            "free some space, or restore to another disk"
        )


def content(source: Store, file: File, key: Key | None, watcher: Watcher) -> Iterator[bytes]:
    """Yield a backup file's content; raise Damaged if it does not match the manifest."""
    done = 0
    with FileReader(source, file.file, key) as reader:
        for chunk in reader.chunks():
            yield chunk
            done += len(chunk)
            watcher(Step(f"reading {file.file}", done, file.content))
        if (reader.size, reader.sha256) != (file.size, file.sha256):
            raise Damaged(f"'{reader.path}' is damaged: its size or SHA-256 does not match the manifest")


def _must_be_whole(server: Server) -> None:
    """Check the tables of accounts and routines. They are not InnoDB, so they do not recover by themselves."""
    tables = ", ".join(f"mysql.{name}" for name in ("global_priv", "proc", "event", "db", "tables_priv", "procs_priv"))
    for row in server.sql.run(f"CHECK TABLE {tables}", answer_s_max=60.0):
        if row["Msg_type"] == "error":
            raise Damaged(f"the copy's table {row['Table']} is damaged: {row['Msg_text']}; take another backup with --full")


@contextlib.contextmanager
def _binlogs(server: Server, source: Store, runs: Sequence[Taken], key: Key | None, watcher: Watcher) -> Iterator[list[Path]]:
    """Unpack the files of `CHANGES` runs where the server's programs can read them."""
    assert all(run.kind == CHANGES for run in runs)
    directory = server.process.place.directory / _BINLOGS
    directory.mkdir(mode=0o700)
    files = {directory / f"{run.number}-{Path(file.file).stem}": file for run in runs for file in run.files}
    for path, file in files.items():
        with path.open("wb") as binlog:
            binlog.writelines(content(source, file, key, watcher))
    server.process.run_as.own(directory)
    yield list(files)
    shutil.rmtree(directory)


def _apply(server: Server, position: str, files: Sequence[Path], *stop: str) -> None:
    """Apply the files of one run from a position on. stop: mariadb-binlog's options for the end.

    The replay is not logged, because the server would give two GTIDs to a transaction such as CREATE TABLE … SELECT."""
    paths = [server.process.run_as.seen(path) for path in files]
    try:
        reached = apply_logs(server.process, position, paths, "--disable-log-bin", *stop)
    except ServerFailed as problem:
        if SAME_ZONE in str(problem):
            raise BackupError(
                "an ALTER TABLE in the backup needs the cluster's system time zone: set TZ to it in the "
                "environment and restore again"
            ) from None
        raise
    if reached != position:
        server.sql.run(f"SET GLOBAL gtid_slave_pos = '{reached}'", answer_s_max=60.0)


def _internal_rows(server: Server, table: str, columns: str) -> list[dict[str, Any]]:
    database, name = table.split(".")
    exists = server.sql.run(f"SHOW TABLES IN {database} LIKE '{name}'", answer_s_max=60.0)
    return server.sql.run(f"SELECT {columns} FROM {table}", answer_s_max=60.0) if exists else []


def _prepared(server: Server) -> set[bytes]:
    return {row["gtrid"] for row in _internal_rows(server, REDO, "gtrid")}


def _chain_phase(server: Server) -> str | None:
    """Return the phase of the server's chain, or None if it has none."""
    return next((row["phase"] for row in _internal_rows(server, CATALOG, "start, phase") if row["start"]), None)


def _apply_until(server: Server, files: Sequence[Path], at_us: int, phase: str) -> list[tuple[int, int]]:
    """Apply the transactions committed up to a time, and discard those that were only prepared. Return `Handover.applied`."""
    moment = Moment(at_us, copied := furthest(*server.sql.positions()), phase, _prepared(server))
    ranges = moment.ranges(files, server.process.place.directory)
    for start, stop in ranges:
        _apply_range(server, files, start, stop)
    if _internal_rows(server, CHECKPOINTS, "made"):  # a later one may cover omitted commits of another shard
        server.sql.run("SET sql_log_bin = 0", f"DELETE FROM {CHECKPOINTS} WHERE made > {at_us}")
    if prepared := _prepared(server):
        if not prepared <= moment.later or not all(gtrid[:1].isdigit() for gtrid in prepared):
            raise BackupError("an XA transaction or an interrupted commit was undecided at that time; choose another time")
        server.sql.run("SET sql_log_bin = 0", f"DELETE FROM {REDO}")
    return [(0, position_of(copied)), *[(position_of(start), position_of(stop)) for start, stop in ranges]]


def _apply_range(server: Server, files: Sequence[Path], start: str, stop: str) -> None:
    """Apply the transactions after one GTID and up to another, from the files of several runs."""
    for _, of_run in groupby(files, lambda path: path.name.partition("-")[0]):  # runs overlap
        if position_of(position := furthest(start, *server.sql.positions())) < position_of(stop):
            _apply(server, position, list(of_run), f"--stop-position={stop}")
    if position_of(*server.sql.positions()) != position_of(stop):
        raise BackupError(f"the binlog could not be applied up to {stop}")


def _forget_group(server: Server, shard: int, applied: Sequence[tuple[int, int]]) -> Handover | None:
    """Remove the old group's members, epochs and GTIDs; the new group counts from 1. Prepare to continue its chain, if any."""
    sql = server.sql
    users = [row["User"] for row in sql.run("SELECT User FROM mysql.user WHERE User LIKE 'replica\\_%'")]
    sql.run(
        "SET sql_log_bin = 0", *(f"DROP USER '{user}'@'%'" for user in users),
        "DELETE FROM fauna_cluster.epochs", "DELETE FROM fauna_cluster.pulse", "STOP SLAVE", "RESET SLAVE ALL", "RESET MASTER",
        "SET GLOBAL gtid_slave_pos = ''", answer_s_max=60.0,
    )  # fmt: skip
    for name in server.process.place.data.glob("*_binlog_info"):
        name.unlink()
    start = next((row["start"] for row in _internal_rows(server, CATALOG, "start")), "")
    if not start:
        return None
    # No binlog begins at GTID number 0, so a ledger without a file copies another node's instead of sealing an empty one.
    new_start = f"{shard}-0-0"
    sql.run("SET sql_log_bin = 0", f"UPDATE {CATALOG} SET start = ''")
    sql.run(f"UPDATE {CATALOG} SET start = '{new_start}'", answer_s_max=60.0)  # the first transaction of the new binlog
    prepared = sorted([gtrid.hex() for gtrid in _prepared(server)])
    return Handover(shard, start, applied, prepared, new_start, sql.positions()[0])


def _end_chain(server: Server) -> None:
    """Let the new cluster start its own chain."""
    server.sql.run(
        "SET sql_log_bin = 0", f"UPDATE {CATALOG} SET start = '', digest = '', phase = ''", f"UPDATE {CLOCK} SET closed = 0",
        "RESET MASTER", answer_s_max=60.0,
    )  # fmt: skip
