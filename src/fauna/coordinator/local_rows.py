"""The rows of the local coordinator's file. No block seals them, so each has a checksum of its table name and values.

The checksum detects corruption and naive edits.
"""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import sha256
from typing import Any, Final

import apsw

from fauna.chain.encoding import encode_row
from fauna.sqltypes import Stored

ENTRIES: Final = "entries"
LEASES: Final = "leases"
DECISIONS: Final = "decisions"
META: Final = "coordinator_meta"
FORMAT: Final = 2
"""The file format. Format 2 added the row checksums."""
TABLES: Final = {
    META: "CREATE TABLE coordinator_meta (key TEXT PRIMARY KEY, value ANY) STRICT, WITHOUT ROWID",
    ENTRIES: "CREATE TABLE entries (name TEXT PRIMARY KEY, version INTEGER NOT NULL, value BLOB NOT NULL, digest TEXT NOT NULL) "
    "STRICT, WITHOUT ROWID",
    LEASES: "CREATE TABLE leases (name TEXT PRIMARY KEY, epoch INTEGER NOT NULL, digest TEXT NOT NULL) STRICT, WITHOUT ROWID",
}
CREATE_DECISIONS: Final = (
    "CREATE TABLE decisions (gtrid TEXT PRIMARY KEY, verdict TEXT NOT NULL, participants TEXT NOT NULL, digest TEXT NOT NULL) "
    "STRICT, WITHOUT ROWID"
)
"""The table that the file also has beside shard files of format 2; see `upgrade.two_phase`."""


def tables(connection: apsw.Connection) -> dict[str, str]:
    """Return the definitions that the file must have, by table."""
    return TABLES | ({DECISIONS: CREATE_DECISIONS} if connection.table_exists("main", DECISIONS) else {})


def put(connection: apsw.Connection, table: str, *values: Stored) -> None:
    """Write a row, whose first value is its key."""
    marks = ", ".join("?" * (len(values) + 1))
    connection.execute(f"REPLACE INTO {table} VALUES ({marks})", (*values, _digest(table, values)))


def problems(connection: apsw.Connection) -> Iterator[tuple[str, str]]:
    """Yield the table name and a description for each invalid row."""
    for table in sorted(tables(connection).keys() - {META}):
        for row in _rows(connection, table):
            *values, digest = row
            if digest != _digest(table, tuple(values)):
                yield table, f"checksum mismatch in row {values[0]!r}"


def _rows(connection: apsw.Connection, table: str) -> list[tuple[Any, ...]]:
    return connection.execute(f"SELECT * FROM {table}").fetchall()


def _digest(table: str, values: tuple[Stored, ...]) -> str:
    return sha256(encode_row((table, *values))).hexdigest()
