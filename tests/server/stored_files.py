"""Checks and changes of a stopped server's files."""

from __future__ import annotations

import random
from pathlib import Path

import apsw

from fauna.execute.engine import configure
from fauna.verification.files import register
from fauna.verification.findings import Report


def integrity(directory: Path) -> None:
    """SQLite's own check of every file, by a connection that changes nothing and knows our collations and functions."""
    import apsw

    from fauna.execute.engine import configure

    files = [p for p in directory.rglob("*") if p.is_file() and p.read_bytes()[:15] == b"SQLite format 3"]
    assert files
    for file in files:
        connection = apsw.Connection(str(file), flags=apsw.SQLITE_OPEN_READWRITE)
        try:
            configure(connection)
            connection.execute("PRAGMA wal_autocheckpoint = 0")
            answer = connection.execute("PRAGMA integrity_check").fetchall()
            assert answer == [("ok",)], (file, answer)
        finally:
            connection.close()


def assert_clean(report: Report) -> None:
    assert [str(finding) for finding in report.findings] == []


def opened(path: Path) -> apsw.Connection:
    connection = apsw.Connection(str(path))
    register(connection, configure)
    return connection


def flip(path: Path, place: int, dice: random.Random) -> None:
    with path.open("r+b") as file:
        file.seek(place)
        byte = file.read(1)[0]
        file.seek(place)
        file.write(bytes([byte ^ 1 << dice.randrange(8)]))
