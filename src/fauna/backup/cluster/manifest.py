"""`manifest.json` of a cluster's backup: which runs there were, and what each has added."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any, Final

from fauna.backup.manifest import FORMAT, NAME, parsed, read_sealed, shown_utc, write_sealed
from fauna.backup.secrets import Encryption, Key, Secret, new_key
from fauna.cluster.failover.gtid import position_of

FULL: Final = "full"
CHANGES: Final = "changes"


@dataclass(frozen=True, slots=True)
class File:
    """file          below the backup's directory
    size, sha256  of the file
    content       bytes before compression"""

    file: str
    size: int
    sha256: str
    content: int


@dataclass(frozen=True, slots=True)
class Taken:
    """One run.

    kind         `FULL`: a copy of a server; `CHANGES`: files of a binlog, which may begin with what is known
    at_us        of a copy: nothing later is in it; of changes: everything that was committed before
    node, epoch  where it comes from, and who led then: its number
    since, gtid  it has what was committed after the first, up to the second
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


@dataclass(frozen=True, slots=True)
class GroupBackup:
    """cluster  its id.  taken: oldest first, a `FULL` one to begin with"""

    cluster: str
    encryption: Encryption | None
    taken: tuple[Taken, ...]

    def until(self, at_us: int | None) -> Sequence[Taken]:
        """The newest copy that is not later, and what was committed from then on; nothing where that is not known.  None: all."""
        copies = [taken for taken in self.taken if taken.kind == FULL and (at_us is None or taken.at_us <= at_us)]
        if not copies:
            return ()
        found, reached = copies[-1:], position_of(copies[-1].gtid)
        for taken in self.taken:
            if taken.kind == CHANGES and position_of(taken.since) <= reached < position_of(taken.gtid):
                found.append(taken)
                reached = position_of(taken.gtid)
                if at_us is not None and taken.at_us >= at_us:
                    return found
        return found if at_us is None else ()


def is_of_cluster(directory: Path) -> bool:
    """Whether it looks like one; what is wrong with it is told by who reads it."""
    try:
        return "cluster" in json.loads((directory / NAME).read_bytes())
    except (OSError, ValueError, TypeError):
        return False


def begin(cluster: str, secret: Secret | None) -> tuple[GroupBackup, Key | None]:
    if secret is None:
        return GroupBackup(cluster, None, ()), None
    encryption, key = new_key(secret)
    return GroupBackup(cluster, encryption, ()), key


def read(directory: Path, secret: Secret | None) -> tuple[GroupBackup, Key | None]:
    """As `fauna.backup.manifest.read`."""
    found, encryption, key = read_sealed(directory, secret)
    return parsed(directory, lambda: GroupBackup(str(found["cluster"]), encryption, _taken(found["taken"]))), key


def _taken(found: list[dict[str, Any]]) -> tuple[Taken, ...]:
    taken = []
    for each in found:
        files = tuple(_file(file) for file in each["files"])
        if any(Path(file.file).is_absolute() or ".." in Path(file.file).parts for file in files):
            raise ValueError
        texts = {name: str(each[name]) for name in ("kind", "node", "since", "gtid", "mariadb", "faunadb")}
        numbers = {name: int(each[name]) for name in ("number", "at_us", "epoch")}
        taken.append(Taken(files=files, **texts, **numbers))  # type: ignore[arg-type]
    if not taken or taken[0].kind != FULL:
        raise ValueError
    return tuple(taken)


def _file(found: dict[str, Any]) -> File:
    return File(str(found["file"]), int(found["size"]), str(found["sha256"]), int(found["content"]))


def write(directory: Path, backup: GroupBackup, key: Key | None) -> None:
    write_sealed(directory, {
        "format": FORMAT,
        "cluster": backup.cluster,
        "encryption": backup.encryption.to_json() if backup.encryption is not None else None,
        "taken": [{"at": shown_utc(taken.at_us), **asdict(taken)} for taken in backup.taken],
    }, key)  # fmt: skip


def with_run(backup: GroupBackup, taken: Taken) -> GroupBackup:
    return replace(backup, taken=(*backup.taken, taken))
