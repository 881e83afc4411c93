"""Which versions of SQLite can hold a database."""

from __future__ import annotations

import logging
from functools import cache
from typing import Final

import apsw

from fauna.errors import StartError

ADVICE: Final = "pip install --upgrade 'apsw-sqlite3mc>=3.51.3'"
_STARTS_FROM: Final = (3, 50, 3)
"""apsw has a hook for each row that changes since then, from which blocks are made."""
_SOUND_FROM: Final = (3, 51, 3)
_SEALS_FROM: Final = (2, 6, 0)
"""Of SQLite3 Multiple Ciphers: temporary files are encrypted since then."""
ENCRYPTS: Final = "pip install --upgrade 'apsw-sqlite3mc>=3.54'"
_WITHDRAWN: Final = (3, 52, 0)


def unusable(version: str) -> str:
    """Why nothing can be opened with this version of SQLite; '' when it can."""
    if _parts(version) >= _STARTS_FROM:
        return ""
    return f"SQLite {version} is too old: 3.50.3 is the first that tells which rows change"


def unsound(version: str) -> str:
    """What may happen to data with a version that works; '' for a sound one."""
    if _parts(version) < _SOUND_FROM:
        return (
            f"SQLite {version} can, though rarely, damage a database when a commit meets two checkpoints of its log "
            "(https://sqlite.org/wal.html#walresetbug, mended in 3.51.3)"
        )
    return f"SQLite {version} was withdrawn by its makers" if _parts(version) == _WITHDRAWN else ""


def must_encrypt() -> None:
    """StartError with a version that would leave something of an encrypted database on disk as it is."""
    found = apsw.mc_version.split()[-1] if hasattr(apsw, "mc_version") else ""
    if not found or _parts(found) < _SEALS_FROM:
        raise StartError(f"encryption needs SQLite3 Multiple Ciphers 2.6, this is {found or 'SQLite without it'}", ENCRYPTS)


def _parts(version: str) -> tuple[int, ...]:
    return tuple(int(part) for part in version.split(".")[:3])


@cache  # told once in a process
def must_be_usable() -> None:
    """StartError with a version that cannot be used, a warning in the log with one that had better not be."""
    version = apsw.sqlite_lib_version()
    if problem := unusable(version):
        raise StartError(problem, ADVICE)
    if problem := unsound(version):
        logging.getLogger("fauna").warning("%s; %s", problem, ADVICE)
