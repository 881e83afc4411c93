"""Checks of `coordinator.db`: its tables and rows are unmodified."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

import apsw

from fauna.coordinator import local_rows
from fauna.errors import FaunaError
from fauna.shard.sqlite.connection import Configure
from fauna.upgrade.two_phase import read_commits
from fauna.verification import wal_check
from fauna.verification.files import log_of, open_to_read

_OBJECTS: Final = (
    "SELECT name, iif(type = 'table' AND tbl_name = name, sql, type || ' of ' || tbl_name || ': ' || sql) "
    "FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'"
)
_META: Final = "SELECT key, value FROM coordinator_meta"
# The exceptions that reading a tampered file can raise.
_DAMAGED: Final = (apsw.Error, FaunaError, ValueError, TypeError, KeyError)


class CoordinatorFile:
    """The coordinator's file of a data directory.  Each call reads what is committed when it is made."""

    def __init__(self, path: Path, configure: Configure, *, at_rest: bool) -> None:
        self._path = path
        self._configure = configure
        self._at_rest = at_rest

    def problems(self) -> list[str]:
        """Return the problems of the file itself, regardless of the shards."""
        if not self._path.exists():
            return []  # the file is created when slots are first moved
        found = wal_check.problems(log_of(self._path)) if self._at_rest else []
        try:
            with closing(self._open()) as connection:
                for what in _problems(connection):
                    found.append(what)
        except _DAMAGED as problem:
            found.append(f"the file cannot be read: {problem}")
        return found

    def redone(self) -> set[str]:
        """Return the transactions whose writes the upgrade will take from this file."""
        if not self._path.exists():
            return set()
        try:
            with closing(self._open()) as connection:
                return {gtrid for gtrid, writes in read_commits(connection).items() if writes}
        except _DAMAGED:
            return set()  # `problems` reports it

    def _open(self) -> apsw.Connection:
        return open_to_read(self._path, self._configure, at_rest=self._at_rest)


def _problems(connection: apsw.Connection) -> Iterator[str]:
    connection.execute("BEGIN")
    for (line,) in connection.execute("PRAGMA quick_check"):
        if line != "ok":
            yield f"the file's structure is damaged: {line}"
    meta = connection.execute(_META).fetchall()
    if meta == [("format", 1)]:
        yield "the file has format 1, whose rows cannot be verified: start the server once to upgrade it"
        return
    if meta != [("format", local_rows.FORMAT)]:
        yield f"the file's metadata is {meta!r}; expected only the format number {local_rows.FORMAT}"
    objects, tables = dict(connection.execute(_OBJECTS)), local_rows.tables(connection)
    for name in sorted(objects.keys() | tables.keys()):
        if objects.get(name) != tables.get(name):
            yield (f"the definition of table {name} has changed: expected {tables.get(name)!r}, found {objects.get(name)!r}")
    for table, what in local_rows.problems(connection):
        yield f"{table}: {what}"
