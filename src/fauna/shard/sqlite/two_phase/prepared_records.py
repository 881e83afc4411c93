"""Two-phase commit's first phase on disk: what a prepared transaction will do, as one row of its shard's own file.

    fauna_prepared(gtrid, record)     record: `PreparedRecord` as JSON, with its digest

One that has changed very many rows has them in further records, named #1:gtrid and so on, of which no more than one is in memory.

The row is committed by a transaction of its own, with the group commit's sync; committing the prepared transaction does the
changes and removes the row in one transaction, so that they are done exactly once.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Final

from fauna.chain.digest import with_digest, without_digest
from fauna.shard.row_locks import Key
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
    """rows     what each row that was touched is in the end: (table, rowid, its columns but the computed ones, or None: gone)
    statements  on tables whose rows nobody locks: run as they are (not on counters, which count already)
    changes     (table, operation, rowid, new rowid): what the shard's recent commits will tell of this one
    keys        the rows and unique keys that nobody else may have until the end
    keeps_lock  keys are not all that it relies on: nobody else may write until the end
    user, shards   what its block will say of it: who commits, and on which shards
    parts    how many further records have the rows, which are then not in `rows`
    tables   all rows of these are to be kept from everybody else, and are taken to have changed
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
        """JSON, without a digest."""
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
        """ValueError when it is damaged."""
        return PreparedRecord.read(without_digest(text))

    @staticmethod
    def read(text: str) -> PreparedRecord:
        """From what `text` gave."""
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
    """What a further record has."""
    return PreparedRecord(tuple(rows), (), (), (), keeps_lock=True)


def plain(value: Any) -> Any:
    """As JSON has it."""
    return {"bytes": value.hex()} if isinstance(value, bytes) else value


def stored(values: Iterable[Any]) -> tuple[Any, ...]:
    """What was `plain`."""
    return tuple([bytes.fromhex(value["bytes"]) if isinstance(value, dict) else value for value in values])


def _plain(values: Iterable[Any]) -> list[Any]:
    return [plain(value) for value in values]
