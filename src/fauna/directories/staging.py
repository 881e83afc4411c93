"""The directory in which a restore works, and its move to the target.

It lies beside the target and is renamed.  A mount point cannot be replaced, so there it lies inside and its entries are moved up.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from fauna.directories import sync_directory
from fauna.errors import StartError

PARTIAL: Final = ".partial"


def staging_directory(target: Path) -> Path:
    return target / PARTIAL if os.path.ismount(target) else target.with_name(target.name + PARTIAL)


def is_occupied(target: Path) -> bool:
    """Return whether the target has entries other than those of a new file system and of an earlier attempt."""
    if not (target.exists() or target.is_symlink()):
        return False
    harmless = (PARTIAL, "lost+found") if os.path.ismount(target) else ()
    return any(each.name not in harmless for each in target.iterdir())


def publish(staged: Path, target: Path) -> None:
    """Durably give the target the staged content."""
    if staged.parent != target:
        os.rename(staged, target)
        sync_directory(target.absolute().parent)
        return
    for each in list(staged.iterdir()):
        os.rename(each, target / each.name)
    sync_directory(target)
    staged.rmdir()
    sync_directory(target)


def must_not_be_restoring(path: Path) -> None:
    """Raise StartError for a mount point whose restore is running or was interrupted."""
    if os.path.exists(path / PARTIAL):
        raise StartError(f"a restore into '{path}' has not finished", "wait for it, or empty the directory and restore again")
