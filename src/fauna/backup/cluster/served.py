"""The backups that a query node takes of its cluster, on request and on a schedule.

Whether a scheduled run is due follows from the directory and the binlogs alone. Query nodes that share a directory therefore
take turns, and none repeats another's run.
"""

from __future__ import annotations

import ssl
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Final

from fauna.backup.cluster.create import Backup
from fauna.backup.cluster.manifest import GroupBackup, read
from fauna.backup.cluster.periods import periods, restorable
from fauna.backup.create import directory_secret
from fauna.backup.errors import BackupError, Busy
from fauna.backup.manifest import sizes_in
from fauna.backup.progress import Step, Watcher, unwatched
from fauna.backup.runner import Added
from fauna.backup.secrets import Secret
from fauna.backup.target import must_be_outside
from fauna.cluster.failover.gtid import position_of
from fauna.cluster.mariadb.archiving import ANSWER_S_MAX
from fauna.cluster.peer_client import Peers
from fauna.cluster.topology import Group
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError
from fauna.stores.store import Store

_BUSY_S_MAX: Final = 600.0
_POLL_S: Final = 0.25


class ServedCluster:
    """The `runner.Subject` of a query node whose own directory is `data`."""

    interval_s = 60  # a run copies whole binlog files, and pauses the commits of several shards

    def __init__(self, coordinator: Coordinator, tls: ssl.SSLContext | None, data: Path) -> None:
        self._coordinator, self._tls, self._data = coordinator, tls, data
        self._idle: dict[str, tuple[str, str]] = {}  # by group: two GTIDs between which nothing was committed

    @contextmanager
    def _opened(self, target: Store, watcher: Watcher) -> Iterator[Backup]:
        if self._tls is None:
            raise BackupError("this query node has no certificates, which the data nodes require for a backup")
        with closing(Peers("backup", self._tls)) as peers:
            yield Backup(self._coordinator, peers, target, watcher)

    def take(self, target: Store, secret: Secret | None, watcher: Watcher, *, full: bool) -> Added:
        return self._add(target, secret, watcher, full=full, retention_us=None)

    def archive(self, target: Store, secret: Secret | None, watcher: Watcher, retention_s: float) -> Added:
        return self._add(target, secret, watcher, full=False, retention_us=round(retention_s * 1e6))

    def close(self) -> None:
        """A cluster's backup has no work in the background."""

    def _add(self, target: Store, secret: Secret | None, watcher: Watcher, *, full: bool, retention_us: int | None) -> Added:
        must_be_outside(target, self._data)
        secret, ends_s = secret or directory_secret(self._data), time.monotonic() + _BUSY_S_MAX
        with self._opened(target, watcher) as writer:
            unless = None if retention_us is None else partial(self._is_current, writer)
            while True:
                try:
                    writer.add(secret, full=full, unless=unless, retention_us=retention_us)
                    return _latest(writer.saved, target)
                except Busy:
                    if time.monotonic() > ends_s:
                        raise
                watcher(Step("waiting for another backup to this directory", 0, 0))
                time.sleep(_POLL_S)  # flock cannot wait in a way that `watcher` could interrupt

    def archived(self, target: Store, secret: Secret | None) -> Added | None:
        try:
            backup, _ = read(target, secret or directory_secret(self._data))
            with self._opened(target, unwatched) as writer:
                return _latest(backup, target) if self._is_current(writer, backup) else None
        except FaunaError, OSError:  # the run that follows reports the reason
            return None

    def _is_current(self, writer: Backup, backup: GroupBackup) -> bool:
        """Tell whether the backup is known to restore every commit so far."""
        groups = writer.groups()
        if tuple(groups) != backup.groups:
            return False
        return all(
            group.cluster == backup.cluster and self._is_idle(writer, id_, group, backup.runs_of(id_)[-1].closed)
            for id_, group in groups.items()
        )

    def _is_idle(self, writer: Backup, id_: str, group: Group, since: str) -> bool:
        givers = writer.givers(group)
        if not since or group.primary not in givers:
            return False
        known, reached = self._idle.get(id_, ("", ""))
        reached, has = reached if known == since else since, givers[group.primary]
        address = group.members[next(iter(givers))].address
        while position_of(reached) < position_of(has):
            try:
                reply = writer.peers.ask(address, {"ask": "idle_until", "since": reached, "has": has}, ANSWER_S_MAX)
            except FaunaError:  # for example from an earlier release, or because the binlog has expired
                return False
            if not (reached := reply["gtid"]):
                return False
            self._idle[id_] = since, reached
        return True


def _latest(backup: GroupBackup, target: Store) -> Added:
    period = periods(backup)[-1]
    size = sum(file.size for file in period.files)
    return Added(period.number, period.until_us, len(period.files), 0, size, backup.warning, restorable(backup, sizes_in(target)))
