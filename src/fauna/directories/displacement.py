"""Data directories that are deleted, moved or replaced while they are open. Their paths may then name another database."""

from __future__ import annotations

import errno
import os
from pathlib import Path
from typing import Final

from fauna.errors import SqlError, error


class Placed:
    """A file of a data directory that has just been opened."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._opened = os.stat(path)

    @property
    def is_displaced(self) -> bool:
        try:
            return not os.path.samestat(os.stat(self.path), self._opened)
        except FileNotFoundError, NotADirectoryError:
            return True
        except OSError:
            return False


OPEN: Final[set[Placed]] = set()
"""The lock files of the directories that this process has open."""


def must_be_in_place(file: Path | str) -> None:
    """Refuse to open a file through the path of an open directory that is no longer there."""
    directory = Path(file).parent
    found = [each.is_displaced for each in list(OPEN) if each.path.parent == directory]
    if found and all(found):
        raise displaced(directory)


def displaced(directory: Path) -> SqlError:
    problem = f"the data directory '{directory}' was deleted or moved while it was open; connect again"
    return error("ERROR_DURING_COMMIT", f"{errno.ENOENT}; {problem}")
