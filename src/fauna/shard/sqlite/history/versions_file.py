"""The row versions file beside a shard's file: its location and its base schema."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import Final

import apsw

from fauna.directories import remove_database
from fauna.directories.displacement import must_be_in_place
from fauna.operating_system import SQLITE_FULL_SYNC
from fauna.shard.full_disk import means_full
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite_files import connect, engine_transaction

_FORMAT: Final = 2
_CACHE_KIB: Final = 16 * 1024
_BUSY_TIMEOUT_MS: Final = 10_000
_INCONCLUSIVE_ERRORS: Final = (apsw.BusyError, apsw.LockedError, apsw.CantOpenError, apsw.NoMemError)
"""Errors that do not indicate a damaged file."""
CREATE: Final = (
    "CREATE TABLE IF NOT EXISTS fauna_layouts (name TEXT, columns INTEGER, names TEXT, row_start INTEGER, row_end INTEGER, "
    "PRIMARY KEY (name, row_start)) WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS fauna_schema (id INTEGER PRIMARY KEY, statement TEXT)",
    "CREATE TABLE IF NOT EXISTS fauna_indexed "
    "(id INTEGER PRIMARY KEY CHECK (id = 1), height INTEGER, hash BLOB, time_us INTEGER)",
    "CREATE TABLE IF NOT EXISTS fauna_subtrees (level INTEGER, place INTEGER, hash BLOB, "
    "PRIMARY KEY (level, place)) WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS fauna_lost (name TEXT PRIMARY KEY, until_us INTEGER) WITHOUT ROWID",
    "INSERT OR IGNORE INTO fauna_indexed VALUES (1, 0, x'', 0)",
)  # fmt: skip


def versions_file(shard_file: Path) -> Path:
    return shard_file.with_name(shard_file.stem + ".history.db")


def open_versions(path: Path, configure: Configure) -> apsw.Connection:
    """Open the file, creating it if it is missing, damaged or of another format."""
    try:
        if not path.exists() or not _can_be_used(path):
            _make(path)
        return _connect(path, configure)
    except apsw.Error as raised:
        raise translate(raised) from None


def _can_be_used(path: Path) -> bool:
    with closing(connect(path)) as connection:
        connection.config(apsw.SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1)
        connection.set_busy_timeout(_BUSY_TIMEOUT_MS)
        try:
            if connection.execute("PRAGMA user_version").get != _FORMAT:
                return False
            _create(connection)
            return True
        except apsw.Error as raised:
            if isinstance(raised, _INCONCLUSIVE_ERRORS) or means_full(raised):
                raise
            return False


def _make(path: Path) -> None:
    """Create the file under a temporary name and rename it when complete.

    Until the file is in WAL mode, a verification that reads it from another process would block writers.
    """
    new = path.with_name(f"{path.name}.new")
    must_be_in_place(path)
    remove_database(new)
    with closing(connect(new)) as connection:
        _create(connection)
        connection.execute(f"PRAGMA user_version = {_FORMAT}")
        connection.execute("PRAGMA journal_mode = WAL")  # last, so that no data is in a log with the temporary name
    remove_database(path)
    new.rename(path)


def _create(connection: apsw.Connection) -> None:
    with engine_transaction(connection):
        for statement in CREATE:
            connection.execute(statement)


def _connect(path: Path, configure: Configure) -> apsw.Connection:
    connection = connect(path)
    try:
        connection.set_busy_timeout(_BUSY_TIMEOUT_MS)
        configure(connection)
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute("PRAGMA synchronous = NORMAL")
        connection.execute(SQLITE_FULL_SYNC)
        connection.execute(f"PRAGMA cache_size = -{_CACHE_KIB}")
        return connection
    except BaseException:
        connection.close(True)
        raise
