"""The format of a shard's file: the engine's own tables and the format version check."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import apsw

from fauna.errors import StartError
from fauna.shard.sqlite import prepared_records
from fauna.shard.sqlite.chain import tables

FORMAT_VERSION: Final = 4
"""The current format. Since format 2 commits are sealed; a file of format 1 has rows that are in no block. Since format 3 the
latest commits may be only in the commit log. Since format 4 old blocks are packed. A file of format 2 or 3 needs no
conversion; opening gives it the new tables and the new number."""
READABLE_VERSIONS: Final = (2, 3, FORMAT_VERSION)
CREATE_META: Final = "CREATE TABLE IF NOT EXISTS fauna_meta (key TEXT PRIMARY KEY, value ANY) STRICT, WITHOUT ROWID"


def engine_tables(version: object = FORMAT_VERSION) -> tuple[str, ...]:
    """Return the statements that create the engine's own tables of a format."""
    return CREATE_META, prepared_records.CREATE, *tables.CREATE_SINCE_2, *(() if version in (2, 3) else tables.CREATE_SINCE_4)


def check_format(connection: apsw.Connection, path: Path) -> None:
    """Create the engine's own tables in a new file; refuse one of another format, and leave it as it is."""
    connection.execute("BEGIN IMMEDIATE")
    try:
        _check_version(connection, path)
        for statement in engine_tables():
            connection.execute(statement)
        connection.execute(
            "INSERT INTO fauna_meta VALUES ('format', ?1) ON CONFLICT DO UPDATE SET value = ?1 WHERE value < ?1",
            (FORMAT_VERSION,),
        )
        connection.execute("COMMIT")
    except BaseException:
        if connection.in_transaction:
            connection.execute("ROLLBACK")
        raise


def _check_version(connection: apsw.Connection, path: Path) -> None:
    if not connection.table_exists("main", "fauna_meta"):
        return  # it is new
    version = connection.execute("SELECT value FROM fauna_meta WHERE key = 'format'").get
    if version in READABLE_VERSIONS or version is None:
        return
    written = f"'{path}' was written by {{}} version of FaunaDB (format {version}; this version supports format {FORMAT_VERSION})"
    if isinstance(version, int) and version < FORMAT_VERSION:
        raise StartError(written.format("an older"), "start that version, dump with mariadb-dump, and load the dump here")
    raise StartError(written.format("a newer"), "install that version, or give another data directory")
