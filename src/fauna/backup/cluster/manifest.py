"""The manifest of a cluster backup (`manifest.json`): its runs, and the files that each added."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any, Final

from fauna.backup.errors import BackupError
from fauna.backup.manifest import FORMAT, NEWEST_FORMAT, encoded_manifest, parsed, read_sealed, shown_utc, write_sealed
from fauna.backup.secrets import Encryption, Key, Secret, new_key
from fauna.backup.target import store_of
from fauna.cluster.failover.gtid import position_of
from fauna.stores.location import Location
from fauna.stores.store import Store

FULL: Final = "full"
CHANGES: Final = "changes"
LEDGER: Final = "ledger"
HISTORY: Final = "history"

_CLOSING_US: Final = 600_000_000  # in which a time is normally closed, even after a failover


@dataclass(frozen=True, slots=True)
class File:
    """A file in a cluster backup.

    file          the path within the backup's directory
    size, sha256  the size and hash of the stored file
    content       the size in bytes before compression
    """

    file: str
    size: int
    sha256: str
    content: int


@dataclass(frozen=True, slots=True)
class Taken:
    """A backup run.

    kind         `FULL` for a copy of a server; `CHANGES` for binlog files, which may overlap the previous run
    at_us        a copy contains nothing later; changes contain every earlier commit
    node, epoch  the source node, and the group's epoch at the time
    since, gtid  the run contains the commits after `since`, up to `gtid`
    group        the id of the replica group, if the cluster had several
    closed       the commits up to this GTID can be restored by their times too; "" if that is unknown
    """

    number: int
    kind: str
    at_us: int
    node: str
    epoch: int
    since: str
    gtid: str
    mariadb: str
    faunadb: str
    files: tuple[File, ...]
    group: str = ""
    closed: str = ""


@dataclass(frozen=True, slots=True)
class RestorePoint:
    """An instant of a cluster with several shards: the id and the GTID of each replica group, in shard order."""

    at_us: int
    groups: tuple[str, ...]
    gtids: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class History:
    """A copy of a replica group's ledger, which the binlogs of later runs continue.

    run           the number of the last run that was added together with it
    chain, start  the database id in its blocks, and the GTID at which its chain starts
    since, gtid   the ledger has sealed at least up to `since`, and its own binlogs reach from there to `gtid`
    files         the ledger's file, then those binlogs
    """

    number: int
    run: int
    group: str
    chain: str
    start: str
    since: str
    gtid: str
    files: tuple[File, ...]


@dataclass(frozen=True, slots=True)
class GroupBackup:
    """A cluster backup: the cluster's id, and its runs (`taken`), oldest first and starting with a `FULL` one.

    keeps_chain  the commits had the chain's times at the latest run
    version      that of the stored manifest which was read, or None
    """

    cluster: str
    encryption: Encryption | None
    taken: tuple[Taken, ...]
    points: tuple[RestorePoint, ...] = ()
    keeps_chain: bool = False
    histories: tuple[History, ...] = ()
    version: str | None = field(default=None, compare=False)

    def must_be_of(self, cluster: str, directory: Store) -> None:
        if self.cluster != cluster:
            raise BackupError(
                f"'{directory}' is a backup of cluster {self.cluster}, not of this cluster "
                f"({cluster}): use a separate backup directory for each cluster"
            )

    def runs_of(self, group: str) -> list[Taken]:
        return [taken for taken in self.taken if taken.group == group]

    def binlogs_after(self, history: History, position: int) -> list[File]:
        """Return the binlogs from a ledger's copy until just past a position, or none if they do not reach it."""
        files, reached = list(history.files[1:]), position_of(history.gtid)
        for taken in _changes_after(history, self.runs_of(history.group)):
            if position_of(taken.since) <= position:
                files, reached = [*files, *taken.files], position_of(taken.gtid)
        return files if reached >= position else []

    def history_of(self, group: str) -> History | None:
        """Return the group's newest copy of a ledger, if the binlogs continue it to the end of the backup."""
        found = [history for history in self.histories if history.group == group]
        return found[-1] if found and self.binlogs_after(found[-1], position_of(self.runs_of(group)[-1].gtid)) else None

    @property
    def files(self) -> set[str]:
        return {
            file.file for files in [each.files for each in self.taken] + [each.files for each in self.histories] for file in files
        }

    @property
    def groups(self) -> tuple[str, ...]:
        """The ids of the replica groups at the latest run."""
        return self.points[-1].groups if self.points else ("",)

    @property
    def warning(self) -> str:
        """What a restore to the end of the backup would lack, or ''."""
        shards = ", ".join([str(shard) for shard, group in enumerate(self.groups) if self.history_of(group) is None])
        if not (shards and self.keeps_chain):
            return ""
        return f"the backup has the rows but no history, because no ledger of shard {shards} was ready; the next run tries again"

    def point_at(self, at_us: int | None) -> RestorePoint | None:
        """Return the last restore point in the second of `at_us`, or the last of all for None."""
        found = [point for point in self.points if at_us is None or point.at_us // 1_000_000 == at_us // 1_000_000]
        return found[-1] if found else None

    def point_after(self, at_us: int) -> RestorePoint | None:
        """Return the next restore point, if the same replica groups had the rows from an earlier point until then."""
        for earlier, later in zip(self.points, self.points[1:], strict=False):
            if earlier.at_us < at_us < later.at_us and earlier.groups == later.groups:
                return later
        return None

    def since_copy(self, at_us: int, group: str) -> Sequence[Taken]:
        """Return a group's newest copy that is not later, and the changes after it until well past that time."""
        runs = self.runs_of(group)
        copies = [taken for taken in runs if taken.kind == FULL and taken.at_us <= at_us]
        found = copies[-1:]
        for taken in _changes_after(copies[-1], runs) if copies else ():
            found.append(taken)
            if taken.at_us > at_us + _CLOSING_US:
                break
        return found

    def until_point(self, point: RestorePoint, shard: int) -> Sequence[Taken]:
        """Return the runs needed to restore a shard to a point."""
        runs, wanted = self.runs_of(point.groups[shard]), position_of(point.gtids[shard])
        copies = [taken for taken in runs if taken.kind == FULL and position_of(taken.gtid) <= wanted]
        return [copies[-1], *[taken for taken in _changes_after(copies[-1], runs) if position_of(taken.since) < wanted]]

    def until(self, at_us: int | None) -> Sequence[Taken]:
        """Return the runs needed to restore `at_us` (None: the latest state), or none if the backup does not cover that
        time.

        They are the newest copy that is not later, and the changes after it.
        """
        runs = self.runs_of("")
        copies = [taken for taken in runs if taken.kind == FULL and (at_us is None or taken.at_us <= at_us)]
        if not copies:
            return ()
        found = copies[-1:]
        for taken in _changes_after(copies[-1], runs):
            found.append(taken)
            if at_us is not None and taken.at_us >= at_us:
                return found
        return found if at_us is None else ()


def _changes_after(copy: Taken | History, runs: Sequence[Taken]) -> Iterator[Taken]:
    """Yield the runs that continue a copy without a gap."""
    reached = position_of(copy.gtid)
    for taken in runs:
        if taken.kind == CHANGES and position_of(taken.since) <= reached < position_of(taken.gtid):
            yield taken
            reached = position_of(taken.gtid)


def is_of_cluster(location: Location) -> bool:
    """Return whether there seems to be a cluster backup, without validating it. Raise BackupError if there is no manifest."""
    try:
        return "cluster" in json.loads(encoded_manifest(store_of(location))[0])
    except ValueError, TypeError:
        return False


def begin(cluster: str, secret: Secret | None) -> tuple[GroupBackup, Key | None]:
    if secret is None:
        return GroupBackup(cluster, None, ()), None
    encryption, key = new_key(secret)
    return GroupBackup(cluster, encryption, ()), key


def read(location: Location, secret: Secret | None) -> tuple[GroupBackup, Key | None]:
    """Read the manifest and derive its key, as `fauna.backup.manifest.read` does."""
    store = store_of(location)
    found, encryption, key, version = read_sealed(store, secret)
    return replace(parsed(store, lambda: _backup(found, encryption)), version=version), key


def _backup(found: dict[str, Any], encryption: Encryption | None) -> GroupBackup:
    if "database" in found:
        raise BackupError("the directory is a backup of a standalone server, not of a cluster: use a separate directory for each")
    return GroupBackup(
        str(found["cluster"]), encryption, _taken(found["taken"]), _points(found), bool(found.get("keeps_chain")),
        tuple(_history(each) for each in found.get("histories", ())),
    )  # fmt: skip


def _history(found: dict[str, Any]) -> History:
    group, chain, start, since, gtid = [str(found[name]) for name in ("group", "chain", "start", "since", "gtid")]
    ledger, *binlogs = _files(found["files"])
    return History(int(found["number"]), int(found["run"]), group, chain, start, since, gtid, (ledger, *binlogs))


def _points(found: dict[str, Any]) -> tuple[RestorePoint, ...]:
    return tuple(
        RestorePoint(int(each["at_us"]), tuple(each["groups"]), tuple(each["gtids"])) for each in found.get("points", ())
    )


def _taken(found: list[dict[str, Any]]) -> tuple[Taken, ...]:
    taken = []
    for each in found:
        texts = {name: str(each[name]) for name in ("kind", "node", "since", "gtid", "mariadb", "faunadb")}
        texts |= {"group": str(each.get("group", "")), "closed": str(each.get("closed", ""))}
        numbers = {name: int(each[name]) for name in ("number", "at_us", "epoch")}
        taken.append(Taken(files=_files(each["files"]), **texts, **numbers))  # type: ignore[arg-type]
    if not taken or taken[0].kind != FULL:
        raise ValueError
    return tuple(taken)


def _files(found: list[dict[str, Any]]) -> tuple[File, ...]:
    files = tuple(File(str(each["file"]), int(each["size"]), str(each["sha256"]), int(each["content"])) for each in found)
    if any(Path(file.file).is_absolute() or ".." in Path(file.file).parts for file in files):
        raise ValueError
    return files


def write(location: Location, backup: GroupBackup, key: Key | None) -> None:
    """Replace the manifest that `backup` has grown from; raise Busy if another writer has replaced it first."""
    write_sealed(store_of(location), {
        "format": NEWEST_FORMAT if backup.points else FORMAT,  # a release that knows only one shard refuses it
        "cluster": backup.cluster,
        "encryption": backup.encryption.to_json() if backup.encryption is not None else None,
        "taken": [{"at": shown_utc(taken.at_us), **asdict(taken)} for taken in backup.taken],
        "points": [{"at": shown_utc(point.at_us), **asdict(point)} for point in backup.points],
        "keeps_chain": backup.keeps_chain,
        "histories": [asdict(history) for history in backup.histories],
    }, key, backup.version)  # fmt: skip


def with_run(backup: GroupBackup, taken: Taken) -> GroupBackup:
    return replace(backup, taken=(*backup.taken, taken))
