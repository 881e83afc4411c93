"""The durable record of a prepared transaction: one row in its shard's own file.

    fauna_prepared(gtrid, record)     record: `PreparedRecord` as JSON, with its hash

A very large transaction has its rows in further records, named #1:gtrid and so on, only one of which is in memory at a time.

The row is committed by a separate engine transaction and synced by group commit. The second phase applies the changes and
deletes the row in one engine transaction, so they are applied exactly once.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Final

from fauna.chain.digest import with_digest, without_digest

Key = tuple[Any, ...]
from fauna.sqltypes import Stored

TABLE: Final = "fauna_prepared"
CREATE: Final[str] = f"CREATE TABLE IF NOT EXISTS {TABLE} (gtrid TEXT PRIMARY KEY, record TEXT NOT NULL) STRICT, WITHOUT ROWID"
INSERT: Final = f"INSERT INTO {TABLE} VALUES (?1, ?2)"
DELETE: Final = f"DELETE FROM {TABLE} WHERE gtrid = ?1"
SELECT: Final = f"SELECT gtrid, record FROM {TABLE}"
WITHOUT_PARTS: Final = "gtrid NOT GLOB '#*'"
PART_ROWS: Final = 500

RowEffect = tuple[str, int, Sequence[Stored] | None]


@dataclass(frozen=True, slots=True)
class PreparedRecord:
    """The effects and locks of a prepared transaction.

    rows        the final state of each touched row: (table, rowid, non-generated columns or None if deleted)
    statements  replayed verbatim on tables without row locks, except counters, which are already committed
    changes     (table, operation, rowid, new rowid), for the shard's recent commits
    keys        the rows and unique key values that stay locked until the end
    keeps_lock  the keys do not cover its work, so others may not write until the end
    user, shards   the account and the participating shards, for its block
    parts       the number of further records that hold the rows instead of `rows`
    tables      tables that are locked entirely, and all of whose rows count as changed
    """

    rows: tuple[RowEffect, ...]
    statements: tuple[tuple[str, Sequence[Stored]], ...]
    changes: tuple[tuple[str, str, int, int], ...]
    keys: tuple[Key, ...]
    keeps_lock: bool
    user: str = ""
    shards: tuple[int, ...] = ()
    parts: int = 0
    tables: tuple[str, ...] = ()

    def dump(self) -> str:
        return with_digest(self.text())

    def text(self) -> str:
        """Return the record as JSON, without a hash."""
        return json.dumps(
            {
                "rows": [[table, rowid, None if values is None else _plain(values)] for table, rowid, values in self.rows],
                "statements": [[sql, _plain(params)] for sql, params in self.statements],
                "changes": self.changes,
                "keys": [_plain(key) for key in self.keys],
                "keeps_lock": self.keeps_lock,
                "user": self.user,
                "shards": self.shards,
                "parts": self.parts,
                "tables": self.tables,
            }
        )

    @staticmethod
    def load(text: str) -> PreparedRecord:
        """Parse a record with its hash. Raise ValueError if it is damaged."""
        return PreparedRecord.read(without_digest(text))

    @staticmethod
    def read(text: str) -> PreparedRecord:
        """Parse the output of `text`."""
        saved = json.loads(text)
        return PreparedRecord(
            tuple((table, rowid, None if values is None else stored(values)) for table, rowid, values in saved["rows"]),
            tuple((sql, stored(params)) for sql, params in saved["statements"]),
            tuple((table, op, old, new) for table, op, old, new in saved["changes"]),
            tuple(stored(key) for key in saved["keys"]),
            saved["keeps_lock"],
            saved["user"],
            tuple(saved["shards"]),
            saved.get("parts", 0),
            tuple(saved.get("tables", ())),
        )


def name_of_part(gtrid: str, part: int) -> str:
    return f"#{part}:{gtrid}"


def is_part(name: str) -> bool:
    return name.startswith("#")


def part_of(rows: Sequence[RowEffect]) -> PreparedRecord:
    """Return a continuation record with these rows."""
    return PreparedRecord(tuple(rows), (), (), (), keeps_lock=True)


def plain(value: Any) -> Any:
    """Convert a stored value to its JSON form."""
    return {"bytes": value.hex()} if isinstance(value, bytes) else value


def stored(values: Iterable[Any]) -> tuple[Any, ...]:
    """Convert values back from the form that `plain` returns."""
    return tuple([bytes.fromhex(value["bytes"]) if isinstance(value, dict) else value for value in values])


def _plain(values: Iterable[Any]) -> list[Any]:
    return [plain(value) for value in values]
