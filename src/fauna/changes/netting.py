"""Netting: combining a transaction's removal and insertion of the same primary key into one change.

A row that moves to another shard, a REPLACE, or a primary key that passes to another row appears in blocks as removals and
insertions, in an order that a consumer could not apply. They are combined by primary key in a temporary file.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

from fauna.shard.sqlite_files import connect_to_scratch

_CACHE_KIB: Final = 2048
_CREATE: Final = (
    "CREATE TEMP TABLE net (id INTEGER PRIMARY KEY, name TEXT NOT NULL, key BLOB NOT NULL, part INTEGER NOT NULL, "
    "before BLOB, after BLOB, UNIQUE (name, key, part))"
)
_FIND: Final = "SELECT id, before, after FROM net WHERE name = ?1 AND key = ?2 AND part = ?3"
_ADD: Final = "INSERT INTO net (name, key, part, before, after) VALUES (?1, ?2, ?3, ?4, ?5)"
_PUT: Final = "UPDATE net SET before = ?2, after = ?3 WHERE id = ?1"
# Changes are ordered only within a part, so each part is netted separately.  A key is on at most one shard before the
# transaction and on at most one after it, so max() picks the only value that is not NULL.
# Removals come before insertions, so that a consumer with other rules of key equality never sees a duplicate key.
_ALL: Final = (
    "SELECT name, max(part), max(before) AS first, max(after) AS last FROM net GROUP BY name, key "
    "HAVING first IS NOT NULL OR last IS NOT NULL ORDER BY last IS NOT NULL, first IS NULL, min(id)"
)


@dataclass(frozen=True, slots=True)
class Net:
    """The net change of one row: its encoded values before and after, and the `part` of the transaction that it came from."""

    table: str
    part: int
    before: bytes | None
    after: bytes | None


class Netting:
    """The net changes of one transaction."""

    def __init__(self) -> None:
        self._connection = connect_to_scratch()
        self._run = self._connection.execute
        self._run(f"PRAGMA temp.cache_size = -{_CACHE_KIB}")
        self._run("PRAGMA temp.journal_mode = OFF")
        self._run(_CREATE)
        self._run("BEGIN")

    def add(self, table: str, key: bytes, part: int, before: bytes | None, after: bytes | None) -> None:
        """Record one change of the row with this primary key."""
        found: list[Any] = self._run(_FIND, (table, key, part)).fetchall()
        if not found:
            self._run(_ADD, (table, key, part, before, after))
            return
        number, first, last = found[0]
        if last == before:  # consecutive changes of one row
            self._run(_PUT, (number, first, after))
        elif after is not None:
            self._run(_PUT, (number, first if first is not None else before, after))
        else:  # two rows had this key, and the removal of the old one comes last
            self._run(_PUT, (number, first if first is not None else before, last))

    def rows(self) -> Iterator[Net]:
        """Yield the net changes: deletions first, then updates, then insertions."""
        found: Any
        for found in self._run(_ALL):
            yield Net(*found)

    def close(self) -> None:
        self._connection.close(True)
