"""The restore of a shard's history: a copy of a ledger, extended by exactly the transactions that the server has restored.

The ledger belongs to a higher layer and changes process-wide settings, so `fauna.cluster_ledger.restoring` runs as a process.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from fauna.backup.cluster.manifest import File, GroupBackup, History
from fauna.backup.errors import BackupError, Stopped
from fauna.cluster.failover.gtid import position_of

LEDGER_DIRECTORY: Final = "ledger"
_BINLOGS: Final = "history-binlogs"
_PROCESS: Final = "fauna.cluster_ledger.restoring"


class Handover(NamedTuple):
    """The restored server's state, with which the ledger must agree.

    start                    the start of the chain in the old group
    applied                  the restored transactions, as ranges of GTID numbers that exclude their first; ascending
    prepared                 the gtrids that have redo rows, in hexadecimal
    new_start, new_position  the start of the chain in the new group, and the GTID after which its binlog continues it
    """

    shard: int
    start: str
    applied: Sequence[tuple[int, int]]
    prepared: Sequence[str]
    new_start: str
    new_position: str


def restore_history(
    backup: GroupBackup, group: str, handover: Handover, directory: Path, content: Callable[[File], Iterator[bytes]]
) -> str:
    """Create the ledger in a node's directory from the newest copy that fits. Return why that was impossible, or ''."""
    problems = []
    for history in reversed(backup.histories):
        if (history.group, history.start) != (group, handover.start) or position_of(history.since) > handover.applied[-1][1]:
            continue
        try:
            _seal(history, backup.binlogs_after(history, handover.applied[-1][1]), handover, directory, content)
            return ""
        except Stopped:
            raise
        except (BackupError, OSError) as problem:
            problems.append(str(problem))
            shutil.rmtree(directory / LEDGER_DIRECTORY, ignore_errors=True)
        finally:
            shutil.rmtree(directory / _BINLOGS, ignore_errors=True)
    return problems[0] if problems else "the backup has no copy of a ledger from before that time"


def _seal(
    history: History, binlogs: Sequence[File], handover: Handover, directory: Path, content: Callable[[File], Iterator[bytes]]
) -> None:
    if not binlogs:
        raise BackupError("the backup's binlogs do not continue its copy of a ledger")
    names = [f"{_BINLOGS}/{place}" for place in range(len(binlogs))]
    for name, file in [(f"{LEDGER_DIRECTORY}/shard-{handover.shard}.db", history.files[0]), *zip(names, binlogs, strict=True)]:
        (directory / name).parent.mkdir(mode=0o700, exist_ok=True)
        (directory / name).touch(mode=0o600)
        with (directory / name).open("wb") as written:
            written.writelines(content(file))
    request = {"directory": str(directory.absolute()), "chain": history.chain, "since": history.since, "binlogs": names}
    done = subprocess.run(
        [sys.executable, "-P", "-m", _PROCESS], input=json.dumps(request | {"handover": handover}), capture_output=True, text=True
    )
    if done.returncode:
        raise BackupError(done.stderr.strip().rpartition("\n")[2] or f"the ledger's process ended with status {done.returncode}")
