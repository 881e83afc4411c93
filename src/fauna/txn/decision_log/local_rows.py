"""The rows of the local coordinator's file. No block seals them, so each has a checksum of its table name and values.

The checksum detects corruption and naive edits. An edit that recomputes it is detected only where the row contradicts the
shards; see verification.
"""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import sha256
from typing import Any, Final

import apsw

from fauna.chain.encoding import encode_row
from fauna.coordinator.protocol import Decision, Verdict
from fauna.sqltypes import Stored

ENTRIES: Final = "entries"
LEASES: Final = "leases"
DECISIONS: Final = "decisions"
META: Final = "coordinator_meta"
FORMAT: Final = 2
"""The file format. Format 2 added the row checksums."""
FORGET: Final = "DELETE FROM decisions WHERE gtrid = ?"
_DECIDE: Final = "INSERT OR IGNORE INTO decisions VALUES (?, ?, ?, ?)"
TABLES: Final = {
    META: "CREATE TABLE coordinator_meta (key TEXT PRIMARY KEY, value ANY) STRICT, WITHOUT ROWID",
    ENTRIES: "CREATE TABLE entries (name TEXT PRIMARY KEY, version INTEGER NOT NULL, value BLOB NOT NULL, digest TEXT NOT NULL) "
    "STRICT, WITHOUT ROWID",
    LEASES: "CREATE TABLE leases (name TEXT PRIMARY KEY, epoch INTEGER NOT NULL, digest TEXT NOT NULL) STRICT, WITHOUT ROWID",
    DECISIONS: "CREATE TABLE decisions (gtrid TEXT PRIMARY KEY, verdict TEXT NOT NULL, participants TEXT NOT NULL, "
    "digest TEXT NOT NULL) STRICT, WITHOUT ROWID",
}


def put(connection: apsw.Connection, table: str, *values: Stored) -> None:
    """Write a row, whose first value is its key."""
    marks = ", ".join("?" * (len(values) + 1))
    connection.execute(f"REPLACE INTO {table} VALUES ({marks})", (*values, _digest(table, values)))


def decided(gtrid: str, decision: Decision) -> tuple[str, tuple[Stored, ...]]:
    """Return the statement that records the decision unless the transaction already has one."""
    row = gtrid, decision.verdict.value, participants_text(decision)
    return _DECIDE, (*row, _digest(DECISIONS, row))


def problems(connection: apsw.Connection) -> Iterator[tuple[str, str]]:
    """Yield the table name and a description for each invalid row."""
    for table in (ENTRIES, LEASES, DECISIONS):
        for row in _rows(connection, table):
            *values, digest = row
            if digest != _digest(table, tuple(values)):
                yield table, f"checksum mismatch in row {values[0]!r}"
            elif table == DECISIONS and decision(*values[1:]) is None:
                yield table, f"cannot read the commit decision for transaction {values[0]!r}"


def decisions(connection: apsw.Connection) -> dict[str, Decision]:
    """Return the readable decisions by gtrid."""
    found = {row[0]: decision(*row[1:3]) for row in _rows(connection, DECISIONS)}
    return {str(gtrid): each for gtrid, each in found.items() if each is not None}


def participants_text(decided: Decision) -> str:
    """Encode the participants as `0 2`, with the decision's writes, if any, on a second line."""
    shards = " ".join(map(str, decided.participants))
    return f"{shards}\n{decided.writes}" if decided.writes else shards


def decision(verdict: str, participants: str) -> Decision | None:
    """Decode a stored decision; return None if it is invalid."""
    try:
        shards, _, writes = participants.partition("\n")
        return Decision(Verdict(verdict), tuple(map(int, shards.split())), writes)
    except ValueError, TypeError, AttributeError:
        return None


def _rows(connection: apsw.Connection, table: str) -> list[tuple[Any, ...]]:
    return connection.execute(f"SELECT * FROM {table}").fetchall()


def _digest(table: str, values: tuple[Stored, ...]) -> str:
    return sha256(encode_row((table, *values))).hexdigest()
