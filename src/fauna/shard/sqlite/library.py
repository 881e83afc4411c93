"""The supported versions of SQLite."""

from __future__ import annotations

import logging
from functools import cache
from typing import Final

import apsw

from fauna.errors import StartError

ADVICE: Final = "pip install --upgrade 'apsw-sqlite3mc>=3.51.3'"
_STARTS_FROM: Final = (3, 50, 3)
"""The first version in which apsw has the pre-update hook, from which blocks are made."""
_SOUND_FROM: Final = (3, 51, 3)
_SEALS_FROM: Final = (2, 6, 0)
"""The first version of SQLite3 Multiple Ciphers that encrypts temporary files."""
ENCRYPTS: Final = "pip install --upgrade 'apsw-sqlite3mc>=3.54'"
_WITHDRAWN: Final = (3, 52, 0)


def unusable(version: str) -> str:
    """Return why this version of SQLite cannot be used, or '' if it can."""
    if _parts(version) >= _STARTS_FROM:
        return ""
    return f"SQLite {version} is too old: 3.50.3 or later is required to capture row changes"


def unsound(version: str) -> str:
    """Return the risk to data with a usable version, or '' if there is none."""
    if _parts(version) < _SOUND_FROM:
        return (
            f"SQLite {version} can, in rare cases, corrupt a database when a commit coincides with two WAL "
            "checkpoints (https://sqlite.org/wal.html#walresetbug, fixed in 3.51.3)"
        )
    return f"SQLite {version} was withdrawn by its developers" if _parts(version) == _WITHDRAWN else ""


def must_encrypt() -> None:
    """Raise StartError if this version would leave part of an encrypted database unencrypted on disk."""
    found = apsw.mc_version.split()[-1] if hasattr(apsw, "mc_version") else ""
    if not found or _parts(found) < _SEALS_FROM:
        raise StartError(f"encryption needs SQLite3 Multiple Ciphers 2.6, but found {found or 'plain SQLite'}", ENCRYPTS)


def _parts(version: str) -> tuple[int, ...]:
    return tuple(int(part) for part in version.split(".")[:3])


@cache  # warn once per process
def must_be_usable() -> None:
    """Raise StartError for an unusable version, and log a warning for a risky one."""
    version = apsw.sqlite_lib_version()
    if problem := unusable(version):
        raise StartError(problem, ADVICE)
    if problem := unsound(version):
        logging.getLogger("fauna").warning("%s; %s", problem, ADVICE)
