"""Checks that a directory is safe to create a database in."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from fauna import deferred
from fauna.directories.roles import must_not_be_data_node
from fauna.directories.staging import must_not_be_restoring
from fauna.errors import StartError

OURS: Final = "shard-0.db"
_OTHERS: Final = {
    "ibdata1": "MariaDB or MySQL", "aria_log_control": "MariaDB", "mysql.ibd": "MySQL", "PG_VERSION": "PostgreSQL",
    "WiredTiger": "MongoDB",
}  # fmt: skip
# Files that may be present before the database exists: certificates, settings, file system entries and leftovers of a first
# start.
_HARMLESS: Final = deferred.pattern(
    r"\..*|lost\+found|faunadb\.toml|.*\.(?:pem|crt|key)|LOCK|known-passwords|encryption\.json|follower\.db.*|shard-\d+\.db.*|"
    r"rekeying|rekeyed|(?:owner|mysql)\.sock|PLAIN|.*\.new"
)


def holds_database(path: Path) -> bool:
    """Return whether the directory holds a FaunaDB database; raise StartError if this user cannot enter it."""
    try:
        return (path / OURS).exists()
    except PermissionError as problem:
        hint = f"give user {os.geteuid()} a writable directory or volume with --data"
        raise StartError(f"cannot open the data directory '{path}': {problem.strerror}", hint) from None


def must_hold_no_other_database(path: Path) -> None:
    """Raise StartError for the directory of a data node or of another database system, or a copy of one."""
    if holds_database(path):
        return
    must_not_be_data_node(path)
    system = next((system for name, system in _OTHERS.items() if (path / name).exists()), None)
    if system is not None:
        bring = (
            "to import its data, start its server and run faunadb import mysql://… with another data directory"
            if "My" in system
            else ""
        )
        raise StartError(f"'{path}' is a data directory of {system}, which FaunaDB cannot read",
                         bring or "give another directory")  # fmt: skip


def must_be_writable(path: Path) -> None:
    """Create the directory if it is missing; raise StartError if this user cannot write to it."""
    hint = f"give user {os.geteuid()} a writable directory or volume with --data"
    try:
        path.mkdir(0o700, parents=True, exist_ok=True)
    except OSError as problem:
        raise StartError(f"cannot create the data directory '{path}': {problem.strerror}", hint) from None
    if not os.access(path, os.R_OK | os.W_OK | os.X_OK):
        raise StartError(f"cannot write to the data directory '{path}'", hint)
    must_not_be_restoring(path)


def must_be_free(path: Path) -> None:
    """Raise StartError for a directory that holds other files but no FaunaDB database."""
    if not path.is_dir() or holds_database(path):
        return
    must_hold_no_other_database(path)
    found = sorted(each.name for each in path.iterdir() if not _HARMLESS.fullmatch(each.name))
    if found:
        more = f" and {len(found) - 1} more" if len(found) > 1 else ""
        raise StartError(f"'{path}' holds no database, but is not empty: it contains {found[0]!r}{more}",
                         "give an empty directory, or one that does not exist yet")  # fmt: skip
