"""The directory of anonymous temporary files, which hold what is too large for memory.

The system's temporary directory is often in memory itself, so an open data directory on a disk is used instead.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from fauna.operating_system import is_in_memory

_offered: Final[list[Path]] = []


def offer(directory: Path) -> None:
    """Let temporary files be created in a data directory, until it is withdrawn."""
    if not is_in_memory(directory):
        _offered.append(directory)


def withdraw(directory: Path) -> None:
    if directory in _offered:
        _offered.remove(directory)


def spill_directory() -> Path | None:
    """Return the latest data directory that is offered and still exists, or None for the system's temporary directory."""
    return next((each for each in _offered[::-1] if each.is_dir()), None)
