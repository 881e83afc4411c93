"""A cluster backup run, by `faunadb backup` or a query node. The data comes from a replica, or else from the primary."""

from __future__ import annotations

import contextlib
import json
import logging
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import IO, Any, Final

from fauna.backup.cluster.ledger_copy import chain_of, ledger_file
from fauna.backup.cluster.manifest import (
    CHANGES,
    FULL,
    HISTORY,
    LEDGER,
    File,
    GroupBackup,
    History,
    Taken,
    begin,
    read,
    with_run,
    write,
)
from fauna.backup.cluster.restore_point import take_point
from fauna.backup.cluster.upkeep import files_to_delete, is_copy_due, without_expired
from fauna.backup.container import SUFFIX, FileWriter
from fauna.backup.errors import BackupError, CannotWrite, NoBackup, Stopped
from fauna.backup.manifest import FORMAT, sizes_in
from fauna.backup.progress import Step, Watcher
from fauna.backup.secrets import Key, Secret
from fauna.backup.target import locked, must_be_free, new_tag, store_of, writing
from fauna.cluster.admin import group_of
from fauna.cluster.chain.requests import LedgerConnection
from fauna.cluster.failover.gtid import furthest, position_of
from fauna.cluster.mariadb.archiving import ANSWER_S_MAX
from fauna.cluster.mariadb.backup_sender import BEGINS_LATER
from fauna.cluster.mariadb.clone import pieces
from fauna.cluster.peer_client import Peers
from fauna.cluster.topology import Group, shard_count
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError
from fauna.stores.location import Location

log = logging.getLogger("fauna")
_IDLE_S_MAX: Final = 60.0
_STATUS_S_MAX: Final = 3.0
# A failover may interrupt a transfer, so the members are tried several times.
_ROUNDS: Final = 4
_PAUSE_S: Final = 3.0
_STEP_S: Final = 0.25
_LEDGER_START_S_MAX: Final = 10.0


class ChangesGone(BackupError):
    """An error meaning that every member has purged the binlog since the last run."""


class Given:
    """The backup stream received from a member."""

    def __init__(self, node: str, line: IO[bytes]) -> None:
        self.node = node
        self._line = line
        self.head = self._read_status()

    def _read_status(self) -> dict[str, Any]:
        found = json.loads(next(iter(pieces(self._line)), b"null"))
        if not isinstance(found, dict):
            raise BackupError(
                f"'{self.node}' sent no description of its backup: its FaunaDB may be older than this one; upgrade that node"
            )
        return found

    def file(self) -> Iterator[bytes]:
        return pieces(self._line)

    def end(self) -> str:
        """Return the GTID at which the stream ends. All files must have been read."""
        return str(self._read_status()["gtid"])


class Backup:
    """The writer of a cluster's backup directory. `watcher` receives progress reports.

    saved  the whole backup, after `add`
    """

    saved: GroupBackup

    def __init__(self, coordinator: Coordinator, peers: Peers, target: Location, watcher: Watcher) -> None:
        self._coordinator = coordinator
        self.peers = peers
        self._target = store_of(target)
        self._watcher = watcher
        self._ids: list[str] = []  # of the groups when the run began
        self._written_files: list[str] = []  # by this run
        self._tag = ""  # ends the names of its directories; see `new_tag`
        self._ledgers: dict[str, History] = {}  # the copies that still lack their binlogs, by group
        self._keeps_chain = False

    def take(self, secret: Secret | None, *, full: bool) -> Taken:
        """Call `add`, and return the last run."""
        return self.add(secret, full=full).taken[-1]

    def add(
        self,
        secret: Secret | None,
        *,
        full: bool,
        unless: Callable[[GroupBackup], bool] | None = None,
        retention_us: int | None = None,
    ) -> GroupBackup:
        """Add a full copy on the first run or if `full`, and the commits since the last run. Return only what was added.

        Archiving gives `retention_us`, and then takes full copies as they are due and lets old runs expire.
        Add nothing if `unless` is true of an existing backup. Raise BackupError, leaving the backup unchanged, if no member
        can supply the data or the directory holds something else.
        """
        self._ids = []
        self._ids, group = list(self.groups()), group_of(self._coordinator)
        with locked(self._target):
            try:
                backup, key = read(self._target, secret)
                backup.must_be_of(group.cluster, self._target)
            except NoBackup:
                must_be_free(self._target)
                backup, key = begin(group.cluster, secret)
            self.saved = backup
            if not (backup.taken and unless is not None and unless(backup)):
                is_due = retention_us is not None and bool(backup.taken) and is_copy_due(backup, retention_us)
                self._grow(backup, key, full or is_due, retention_us or 0)
            grown = self.saved
            return replace(
                grown,
                taken=_after(grown.taken, backup.taken),
                points=_after(grown.points, backup.points),
                histories=_after(grown.histories, backup.histories),
            )

    def _grow(self, before: GroupBackup, key: Key | None, full: bool, retention_us: int) -> None:
        self._written_files, self._ledgers, self._keeps_chain = [], {}, False
        self._tag = new_tag() if self._target.directory is None else ""
        try:
            for id_ in self._ids:
                if before.runs_of(id_) and not full:
                    self._copy_ledger(before, key, id_, before.history_of(id_), 0)
            grown = (self._add_shards if len(self._ids) > 1 else self._add_only_shard)(before, key, full)
            grown = replace(grown, keeps_chain=self._keeps_chain, histories=(*grown.histories, *self._histories(grown, key)))
            self.groups()  # a shard that was added meanwhile may have taken rows away
        except BaseException:
            self._remove("")
            raise
        grown = without_expired(grown, retention_us, sizes_in(self._target)) if retention_us else grown
        with writing(self._target):  # a failed write may have succeeded, so the files stay
            write(self._target, grown, key)
        self.saved = grown
        with contextlib.suppress(OSError):  # the run is complete, and the next one tries again
            self._target.remove(files_to_delete(grown, self._target.sizes()))

    def _directory(self, kind: str, number: int) -> str:
        """Return the prefix of the names of a run's or a ledger's files."""
        return f"{kind}-{number}{self._tag}/"

    def _remove(self, prefix: str) -> None:
        """Remove the files of this run whose names begin so, if possible."""
        with contextlib.suppress(OSError):
            self._target.remove([name for name in self._written_files if name.startswith(prefix)])

    def _add_only_shard(self, backup: GroupBackup, key: Key | None, full: bool) -> GroupBackup:
        if backup.points:  # a restore would choose the last point instead of this run
            raise BackupError(f"'{self._target}' is a backup of several shards, but the cluster has one: use a new directory")
        since = backup.taken[-1].gtid if backup.taken else ""
        if full or not since:
            backup = self._run(backup, key, "", "")
        if since:
            try:
                backup = self._run(backup, key, "", since)
            except ChangesGone:
                if not full:  # a full copy includes the purged changes
                    backup = self._run(backup, key, "", "")
        return backup

    def _add_shards(self, backup: GroupBackup, key: Key | None, full: bool) -> GroupBackup:
        """Copy the groups that need a copy, take a restore point, and add each group's commits up to it."""
        to_copy = [id_ for id_ in self._ids if full or not backup.runs_of(id_)]
        for _ in range(_ROUNDS):
            for id_ in to_copy:
                backup = self._run(backup, key, id_, "")
            point, to_copy = take_point(self.peers, self.groups, self._pause), []
            for id_, gtid in zip(point.groups, point.gtids, strict=True):
                try:
                    backup = self._run(backup, key, id_, backup.runs_of(id_)[-1].gtid, gtid)
                except ChangesGone:
                    to_copy.append(id_)
            if not to_copy:
                return replace(backup, points=(*backup.points, point))
        raise BackupError(
            f"the data nodes purged the needed binlogs before the backup finished; '{self._target}' is unchanged; "
            "run the backup again"
        )

    def _pause(self, seconds: float) -> None:
        """Wait before another attempt, during which the watcher may stop the run."""
        for _ in range(round(seconds / _STEP_S)):
            self._watcher(Step("waiting for the data nodes", 0, 0))
            time.sleep(_STEP_S)

    def groups(self) -> dict[str, Group]:
        """Return the groups by id, in shard order. A shard that is removed and added again has another id."""
        count = max(shard_count(self._coordinator), group_of(self._coordinator).shards)
        groups = [group_of(self._coordinator, shard) for shard in range(count)]
        found = {f"{shard}:{group.origin}" if count > 1 else "": group for shard, group in enumerate(groups)}
        if self._ids and self._ids != list(found):
            raise BackupError(f"a shard was added or removed during the backup, and '{self._target}' is unchanged: run it again")
        return found

    def _run(self, backup: GroupBackup, key: Key | None, id_: str, since: str, until: str = "") -> GroupBackup:
        """Fetch a group's copy, or its commits from `since` to at least `until`. The manifest is not written."""
        number = backup.taken[-1].number + 1 if backup.taken else 1
        if not since:
            self._copy_ledger(backup, key, id_, None, _LEDGER_START_S_MAX)
        logged, at_us = self._close_time(self.groups()[id_]) if since else ("", 0)
        taken = self._fetch(id_, CHANGES if since else FULL, number, since, until, key)
        if not since:
            return with_run(backup, replace(taken, closed=taken.gtid))
        return with_run(backup, replace(taken, at_us=at_us, closed=logged and (until or logged)))

    def _close_time(self, group: Group) -> tuple[str, int]:
        """Let the primary close the current time. Return its GTID before that time, or "" if it failed, and the time."""
        logged, at_us = self.givers(group).get(group.primary or "", ""), time.time_ns() // 1000
        try:
            if logged:
                self.peers.ask(group.members[group.primary or ""].address, {"ask": "close_time", "at_us": at_us}, ANSWER_S_MAX)
        except FaunaError:  # the run can still be restored to its end, and archiving adds another
            return "", at_us
        return logged, at_us

    def _fetch(self, id_: str, kind: str, number: int, since: str, until: str, key: Key | None) -> Taken:
        """Write the files of the first member that can supply them."""
        problems: dict[str, str] = {}
        directory = self._directory(kind, number)
        for again in range(_ROUNDS):
            self._pause(_PAUSE_S if again else 0)
            group = self.groups()[id_]
            givers = self.givers(group)
            if group.primary not in givers and again < _ROUNDS - 1:
                problems[group.primary or "the primary"] = "does not answer, and no other node is primary"
                continue
            for node in givers:
                question = {"backup": since, "has": furthest(until, givers.get(group.primary or ""))}
                try:
                    with self.peers.asked(group.members[node].address, question, _IDLE_S_MAX) as (_, line):
                        taken = self._written(Given(node, line), kind, number, since, group.epoch, key)
                    if position_of(taken.gtid) < position_of(until):
                        raise BackupError(f"the node's binlog ends before {until}")
                    return replace(taken, group=id_)
                except FaunaError as problem:
                    self._remove(directory)
                    if isinstance(problem, (CannotWrite, Stopped)):
                        raise
                    problems[node] = str(problem)
            if problems and all(BEGINS_LATER in problem for problem in problems.values()):
                raise ChangesGone(f"no data node still has the binlog from position {since}")
        details = "; ".join(f"{node}: {problem}" for node, problem in problems.items()) or "no member answers"
        if list(givers) == [group.primary] and len(group.voters) > 1:
            details += "; no replica answers, and the primary needs one to acknowledge its commits: start a replica"
        raise BackupError(f"no data node could supply a backup, and '{self._target}' is unchanged ({details})")

    def givers(self, group: Group) -> dict[str, str]:
        """Return the positions of the responding voters: replicas in order of lag, then the primary."""
        addresses = [(name, group.members[name].address) for name in sorted(group.voters)]
        answers = self.peers.ask_all(addresses, {"status": True}, _STATUS_S_MAX)
        found = {name: answer for name, answer in answers.items() if isinstance(answer, dict) and answer["lag_ms"] is not None}
        self._keeps_chain |= any(answer.get("ledger") is not None for answer in found.values())
        order = sorted(found, key=lambda name: (name == group.primary, found[name]["lag_ms"], name))
        return {name: str(found[name]["gtid"]) for name in order}

    # ── history ──

    def _copy_ledger(self, backup: GroupBackup, key: Key | None, id_: str, kept: History | None, wait_s: float) -> None:
        """Copy a group's ledger, unless `kept` is of the same chain. If none is ready within `wait_s`, go on without.

        It precedes the run's other data, so that it has no commit which a restore of that data leaves out."""
        group, ends_s = self.groups()[id_], time.monotonic() + wait_s
        numbers = [each.number for each in (*backup.histories, *self._ledgers.values())]
        number, problems = max(numbers, default=0) + 1, {}
        while (nodes := self.givers(group)) and self._keeps_chain:
            for node in nodes:
                try:
                    connection = LedgerConnection.remote(group.members[node].address, self.peers.tls, self._ids.index(id_))
                    with contextlib.closing(connection) as ledger:
                        start, since = chain_of(ledger)
                        if kept is None or kept.start != start:
                            file = self._written_ledger(ledger, number, key)
                            if (replaced := self._ledgers.get(id_)) is not None:
                                self._remove(self._directory(LEDGER, replaced.number))
                            self._ledgers[id_] = History(number, 0, id_, group.chain_id, start, since, "", (file,))
                        return
                except CannotWrite, Stopped:
                    raise
                except FaunaError as problem:
                    self._remove(self._directory(LEDGER, number))
                    problems[node] = str(problem)
            if time.monotonic() > ends_s:
                break
            self._pause(2 * _STEP_S)
        if problems and kept is None:
            log.warning("No ledger can be copied to the backup: %s", "; ".join(map(": ".join, problems.items())))

    def _written_ledger(self, ledger: LedgerConnection, number: int, key: Key | None) -> File:
        content = ledger_file(ledger, lambda: self._watcher(Step("waiting for a copy of the ledger", 0, 0)))
        return self._write(content, LEDGER, number, LEDGER, key)

    def _histories(self, backup: GroupBackup, key: Key | None) -> Iterator[History]:
        """Complete the copies of ledgers with the binlogs up to the end of the backup."""
        for id_, copy in sorted(self._ledgers.items(), key=lambda each: each[1].number):
            try:
                taken = self._fetch(id_, HISTORY, copy.number, copy.since, backup.runs_of(id_)[-1].gtid, key)
            except CannotWrite, Stopped:
                raise
            except BackupError as problem:
                self._remove(self._directory(LEDGER, copy.number))
                log.warning("The binlog that follows the ledger cannot be copied to the backup: %s", problem)
            else:
                yield replace(copy, run=backup.taken[-1].number, gtid=taken.gtid, files=(*copy.files, *taken.files))

    # ── files ──

    def _written(self, given: Given, kind: str, number: int, since: str, epoch: int, key: Key | None) -> Taken:
        files = [self._write(given.file(), kind, number, str(name), key) for name in given.head["files"]]
        gtid, at_us = given.end(), time.time_ns() // 1000
        versions = str(given.head["mariadb"]), str(given.head["faunadb"])
        return Taken(number, kind, at_us, given.node, epoch, since, gtid, *versions, tuple(files))

    def _write(self, content: Iterator[bytes], kind: str, number: int, name: str, key: Key | None) -> File:
        """Write one file. An OSError from `content` is a failure of the connection, not of the target."""
        self._written_files.append(file := f"{self._directory(kind, number)}{Path(name).name}{SUFFIX}")
        with writing(self._target):
            writer = FileWriter(self._target, file, {"format": FORMAT, "kind": kind, "number": number, "name": name}, key)
        with writer:
            for piece in content:
                with writing(self._target):
                    writer.write(piece)
                    self._watcher(Step(f"copying {name}", writer.content, 0))
            with writing(self._target):
                digest = writer.finish()
        return File(file, writer.size, digest, writer.content)


def _after[T](grown: tuple[T, ...], before: tuple[T, ...]) -> tuple[T, ...]:
    """Return the items that were appended; earlier ones may have expired."""
    return grown[grown.index(before[-1]) + 1 :] if before and before[-1] in grown else grown
