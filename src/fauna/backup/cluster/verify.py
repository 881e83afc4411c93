"""Verification of a cluster backup, optionally with a trial restore."""

from __future__ import annotations

import logging
import tempfile
from pathlib import Path

from fauna.backup.cluster.manifest import read
from fauna.backup.cluster.restore import content, restore, shards_at
from fauna.backup.errors import BackupError
from fauna.backup.progress import Watcher
from fauna.backup.secrets import Secret
from fauna.stores.store import Store

log = logging.getLogger("fauna")


def problems(source: Store, secret: Secret | None, scratch: Path | None, watcher: Watcher) -> list[str]:
    """Return the problems found. If `scratch` is given, also restore the backup there temporarily."""
    backup, key = read(source, secret)
    found = []
    for files in (*[each.files for each in backup.taken], *[each.files for each in backup.histories]):
        for file in files:
            try:
                for _ in content(source, file, key, watcher):
                    pass
            except BackupError as problem:
                found.append(str(problem))
    for shard in range(shards_at(source, backup, None)) if scratch is not None and not found else ():
        with tempfile.TemporaryDirectory(prefix="fauna-restored-", dir=scratch) as directory:
            try:
                restore(
                    source,
                    Path(directory) / "node",
                    secret,
                    None,
                    watcher,
                    shard,
                    found.append if backup.histories else log.warning,
                )
            except BackupError as problem:
                found.append(str(problem))
    return found
