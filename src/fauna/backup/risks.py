"""Warnings for a backup that succeeds but may not be what its taker expects."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from fauna.operating_system import is_in_memory
from fauna.stores.store import Store

INITIAL_SQL_MARK: Final = "INITIAL-SQL"
"""The file that a data directory has until its initial SQL has completed."""
INITIAL_SQL_INCOMPLETE: Final = (
    "the initial SQL has not completed, so the backup may hold only a part of it; a restored database will not run it again"
)


def backup_warnings(target: Store, data: Path | None) -> list[str]:
    """Return the warnings for a backup of a data directory, which is None for a remote cluster."""
    found = []
    if target.directory is not None and is_in_memory(target.directory) and not (data is not None and is_in_memory(data)):
        found.append(f"'{target}' is in memory (tmpfs), so the backup is lost when the machine or container stops")
    if data is not None and (data / INITIAL_SQL_MARK).exists():
        found.append(INITIAL_SQL_INCOMPLETE)
    return found
