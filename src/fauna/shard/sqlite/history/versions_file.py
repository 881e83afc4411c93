"""The row versions file beside a shard's file. Its content is derived from the chain.

    fauna_indexed(height, hash, time_us)                  the block up to which the definitions are known
    fauna_schema(name, height, time_us, statement)        the DDL statements up to there, by table
    fauna_built(name, height, done)                       each table's index of versions covers the blocks up to `height`,
                                                          and `done` changes of the next
    h<id>_<k>                                             the versions of t<id> while it had k stored columns: those columns,
                                                          row_start and row_end
    h_<name>                                              the same for one of the engine's own tables
    fauna_lost(name, until_us)                            dropped tables whose history expired or cannot be rebuilt
    fauna_subtrees(level, place, hash)                    cached subtrees of the Merkle tree over the blocks

A version is valid from row_start, the time of the commit that made it, until just before row_end, which is `CURRENT` if it
has not ended. The file shrinks when rows are deleted, and is made again if it is lost or belongs to another chain.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any, Final

import apsw

from fauna.directories import remove_database
from fauna.directories.displacement import must_be_in_place
from fauna.operating_system import SQLITE_FULL_SYNC
from fauna.shard.full_disk import means_full
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.history.reading import BUSY_TIMEOUT_MS, Readers, translated
from fauna.shard.sqlite_files import connect, engine_transaction, spill_to_files
from fauna.upgrade.row_versions import covers_all_tables

_FORMAT: Final = 3
_CACHE_KIB: Final = 16 * 1024
_LOG_BYTES: Final = 8 << 20
_INCONCLUSIVE_ERRORS: Final = (apsw.BusyError, apsw.LockedError, apsw.CantOpenError, apsw.NoMemError)
"""Errors that do not indicate a damaged file."""
_CREATE: Final = (
    "CREATE TABLE IF NOT EXISTS fauna_schema "
    "(id INTEGER PRIMARY KEY, name TEXT, height INTEGER, time_us INTEGER, statement TEXT)",
    "CREATE INDEX IF NOT EXISTS fauna_schema_name ON fauna_schema (name)",
    "CREATE TABLE IF NOT EXISTS fauna_built (name TEXT PRIMARY KEY, height INTEGER, done INTEGER) WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS fauna_indexed "
    "(id INTEGER PRIMARY KEY CHECK (id = 1), height INTEGER, hash BLOB, time_us INTEGER)",
    "CREATE TABLE IF NOT EXISTS fauna_subtrees (level INTEGER, place INTEGER, hash BLOB, "
    "PRIMARY KEY (level, place)) WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS fauna_lost (name TEXT PRIMARY KEY, until_us INTEGER) WITHOUT ROWID",
    "INSERT OR IGNORE INTO fauna_indexed VALUES (1, 0, x'', 0)",
)  # fmt: skip


def versions_file(shard_file: Path) -> Path:
    return shard_file.with_name(shard_file.stem + ".history.db")


class VersionsFile:
    """The open file. Thread-safe: one thread writes at a time, and readers wait for nobody."""

    def __init__(self, path: Path, configure: Configure) -> None:
        self.path = path
        self._connection = open_versions(path, configure)
        self._lock = threading.Lock()
        self.readers = Readers(path, configure)

    def rows(self, sql: str, *params: Any) -> list[tuple[Any, ...]]:
        with self.readers.reading() as reader:
            return reader.rows(sql, *params)

    @contextmanager
    def writing(self) -> Iterator[apsw.Connection]:
        """Provide a transaction."""
        with self._lock, translated(), engine_transaction(self._connection):
            yield self._connection

    def used_bytes(self) -> int:
        [(pages,)], [(free,)], [(size,)] = [self.rows(f"PRAGMA {each}") for each in ("page_count", "freelist_count", "page_size")]
        return int((pages - free) * size)

    def clear(self) -> None:
        with self.writing() as connection:
            for (name,) in connection.execute("SELECT name FROM sqlite_schema WHERE type = 'table'").fetchall():
                connection.execute(f'DROP TABLE "{name}"')
            create_tables(connection)

    def shrink(self) -> None:
        """Return the space of deleted rows to the file system, as far as open queries allow."""
        with self._lock, translated(), suppress(apsw.BusyError):
            self._connection.set_busy_timeout(0)
            try:
                if not self._connection.execute("PRAGMA auto_vacuum").get:
                    self._connection.execute("PRAGMA auto_vacuum = FULL; VACUUM")
                self._connection.wal_checkpoint(mode=apsw.SQLITE_CHECKPOINT_TRUNCATE)
            finally:
                self._connection.set_busy_timeout(BUSY_TIMEOUT_MS)

    def close(self) -> None:
        self.readers.close()
        with self._lock:
            self._connection.close(True)


def create_tables(connection: apsw.Connection) -> None:
    for statement in (*_CREATE, f"PRAGMA user_version = {_FORMAT}"):
        connection.execute(statement)


def open_versions(path: Path, configure: Configure) -> apsw.Connection:
    """Open the file, creating it if it is missing, damaged or of an unknown format."""
    with translated():
        if not path.exists() or not _can_be_used(path):
            _make(path)
        return _connect(path, configure)


def _can_be_used(path: Path) -> bool:
    with closing(connect(path)) as connection:
        connection.config(apsw.SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1)
        connection.set_busy_timeout(BUSY_TIMEOUT_MS)
        try:
            if connection.execute("PRAGMA user_version").get != _FORMAT:
                return covers_all_tables(connection)
            with engine_transaction(connection):
                for statement in _CREATE:
                    connection.execute(statement)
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
        connection.execute("PRAGMA auto_vacuum = FULL")
        with engine_transaction(connection):
            create_tables(connection)
        connection.execute("PRAGMA journal_mode = WAL")  # last, so that no data is in a log with the temporary name
    remove_database(path)
    new.rename(path)


def _connect(path: Path, configure: Configure) -> apsw.Connection:
    connection = connect(path)
    try:
        connection.set_busy_timeout(BUSY_TIMEOUT_MS)
        configure(connection)
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute("PRAGMA synchronous = NORMAL")
        connection.execute(SQLITE_FULL_SYNC)
        connection.execute(f"PRAGMA journal_size_limit = {_LOG_BYTES}")
        spill_to_files(connection)
        connection.execute(f"PRAGMA cache_size = -{_CACHE_KIB}")
        return connection
    except BaseException:
        connection.close(True)
        raise
