"""Adding to a cluster's backup, from wherever `faunadb backup` runs: a replica gives it, or the primary when none can."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import IO, Any, Final

from fauna.backup import manifest as manifests
from fauna.backup.cluster.manifest import CHANGES, FULL, File, GroupBackup, Taken, begin, read, with_run, write
from fauna.backup.container import SUFFIX, FileWriter
from fauna.backup.directory_lock import LOCK, locked
from fauna.backup.errors import BackupError
from fauna.backup.progress import Step, Watcher
from fauna.backup.secrets import Key, Secret
from fauna.cluster.admin import group_of
from fauna.cluster.mariadb.backup_sender import BEGINS_LATER
from fauna.cluster.mariadb.clone import pieces
from fauna.cluster.peer_client import Peers
from fauna.cluster.topology import Group
from fauna.coordinator.protocol import Coordinator
from fauna.directories import sync_directory
from fauna.errors import FaunaError

_IDLE_S_MAX: Final = 60.0
_STATUS_S_MAX: Final = 3.0
# While another node takes over, those who are asked may end what they have begun.
_ROUNDS: Final = 4
_PAUSE_S: Final = 3.0


class ChangesGone(BackupError):
    """All members have removed what was committed since the last run."""


class CannotWrite(BackupError):
    """Nobody else's backup would help."""


@contextlib.contextmanager
def _here(path: Path) -> Iterator[None]:
    """What fails is the backup's own disk, not the line."""
    try:
        yield
    except OSError as failed:
        raise CannotWrite(f"cannot write '{path}': {failed.strerror}; the backup is as it was") from None


class Given:
    """What a member gives, from the first piece to the last."""

    def __init__(self, node: str, line: IO[bytes]) -> None:
        self.node = node
        self._line = line
        self.head = self._told()

    def _told(self) -> dict[str, Any]:
        found = json.loads(next(iter(pieces(self._line)), b"null"))
        if not isinstance(found, dict):
            raise BackupError(f"'{self.node}' does not say what it sends: its FaunaDB may be older")
        return found

    def file(self) -> Iterator[bytes]:
        return pieces(self._line)

    def end(self) -> str:
        """The GTID up to which it goes; every file has been read."""
        return str(self._told()["gtid"])


class Backup:
    """watcher  is told how much has come"""

    def __init__(self, coordinator: Coordinator, peers: Peers, target: Path, watcher: Watcher) -> None:
        self._coordinator = coordinator
        self._peers = peers
        self._target = target
        self._watcher = watcher

    def take(self, secret: Secret | None, *, full: bool) -> Taken:
        """Add a copy the first time, or when `full`, and what has been committed since the last run.

        BackupError when no member can give it, or the directory is something else's: the backup is as it was.
        """
        group = group_of(self._coordinator)
        with locked(self._target):
            if manifests.exists(self._target):
                backup, key = read(self._target, secret)
                if backup.cluster != group.cluster:
                    raise BackupError(
                        f"'{self._target}' is a backup of cluster {backup.cluster}, this is cluster {group.cluster}: "
                        "give each one a directory of its own"
                    )
            else:
                self._must_be_free()
                backup, key = begin(group.cluster, secret)
            since = backup.taken[-1].gtid if backup.taken else ""
            if full or not since:
                backup = self._run(backup, key, "")
            if since:
                try:
                    backup = self._run(backup, key, since)
                except ChangesGone:
                    if not full:
                        backup = self._run(backup, key, "")  # a copy has their effect
            return backup.taken[-1]

    def _must_be_free(self) -> None:
        names = [each.name for each in self._target.iterdir()]
        others = [name for name in names if not name.startswith((LOCK, FULL, CHANGES, manifests.NAME))]
        if others:
            raise BackupError(f"'{self._target}' holds '{min(others)}' and is no backup: a new directory was expected")

    def _run(self, backup: GroupBackup, key: Key | None, since: str) -> GroupBackup:
        number = backup.taken[-1].number + 1 if backup.taken else 1
        problems: dict[str, str] = {}
        for again in range(_ROUNDS):
            if again:
                time.sleep(_PAUSE_S)
            group, begun_us = group_of(self._coordinator), time.time_ns() // 1000
            givers = self._givers(group)
            if group.primary not in givers and again < _ROUNDS - 1:
                problems[group.primary or "the primary"] = "does not answer, and nobody else leads"
                continue
            for node in givers:
                question = {"backup": since, "has": givers.get(group.primary or "", "")}
                try:
                    with self._peers.asked(group.members[node].address, question, _IDLE_S_MAX) as (_, line):
                        taken = self._written(Given(node, line), number, since, group.epoch, key)
                    if since:
                        taken = replace(taken, at_us=begun_us)
                    grown = with_run(backup, taken)
                    with _here(self._target):
                        write(self._target, grown, key)
                except BaseException as problem:
                    self._take_back(number)
                    if not isinstance(problem, FaunaError) or isinstance(problem, CannotWrite):
                        raise
                    problems[node] = str(problem)
                else:
                    return grown
            if problems and all(BEGINS_LATER in problem for problem in problems.values()):
                raise ChangesGone(f"nobody has the binlog since {since} any more")
        said = "; ".join(f"{node}: {problem}" for node, problem in problems.items()) or "none answers"
        raise BackupError(f"no member gives a backup, and '{self._target}' is as it was ({said})")

    def _givers(self, group: Group) -> dict[str, str]:
        """How far each is that answers; replicas that are least behind first, who leads last."""
        addresses = [(name, group.members[name].address) for name in sorted(group.voters)]
        answers = self._peers.ask_all(addresses, {"status": True}, _STATUS_S_MAX)
        found = {name: answer for name, answer in answers.items() if isinstance(answer, dict) and answer["lag_ms"] is not None}
        order = sorted(found, key=lambda name: (name == group.primary, found[name]["lag_ms"], name))
        return {name: str(found[name]["gtid"]) for name in order}

    # ── files ──

    def _written(self, given: Given, number: int, since: str, epoch: int, key: Key | None) -> Taken:
        kind = CHANGES if since else FULL
        directory = self._target / f"{kind}-{number}"
        with _here(directory):
            directory.mkdir(mode=0o700, exist_ok=True)
        files = []
        for name in given.head["files"]:
            header = {"format": manifests.FORMAT, "kind": kind, "number": number, "name": str(name)}
            files.append(self._write(given.file(), directory / f"{Path(str(name)).name}{SUFFIX}", header, key))
        gtid, at_us = given.end(), time.time_ns() // 1000
        with _here(directory):
            sync_directory(directory)
            sync_directory(self._target)
        versions = str(given.head["mariadb"]), str(given.head["faunadb"])
        return Taken(number, kind, at_us, given.node, epoch, since, gtid, *versions, tuple(files))

    def _write(self, content: Iterator[bytes], path: Path, header: dict[str, Any], key: Key | None) -> File:
        with _here(path):
            writer, size = FileWriter(path, header, key), 0
        try:
            for piece in content:
                with _here(path):
                    writer.write(piece)
                    size += len(piece)
                    self._watcher(Step(f"copying {header['name']}", size, 0))
            with _here(path):
                digest = writer.finish()
        except BaseException:
            writer.abandon()
            raise
        return File(f"{path.parent.name}/{path.name}", writer.size, digest, size)

    def _take_back(self, number: int) -> None:
        """What this run, or one that was killed, has left under the number."""
        for kind in (FULL, CHANGES):
            directory = self._target / f"{kind}-{number}"
            with contextlib.suppress(OSError):
                for file in directory.iterdir():
                    file.unlink()
                directory.rmdir()
