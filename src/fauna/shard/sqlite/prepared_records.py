"""The table that holds the records of prepared XA transactions; see `transactions/prepared.py`."""

from __future__ import annotations

from typing import Final

TABLE: Final = "fauna_prepared"
CREATE: Final[str] = f"CREATE TABLE IF NOT EXISTS {TABLE} (gtrid TEXT PRIMARY KEY, record TEXT NOT NULL) STRICT, WITHOUT ROWID"
INSERT: Final = f"REPLACE INTO {TABLE} VALUES (?1, ?2)"
DELETE: Final = f"DELETE FROM {TABLE} WHERE gtrid = ?1"
SELECT: Final = f"SELECT gtrid, record FROM {TABLE}"
WITHOUT_PARTS: Final = "gtrid NOT GLOB '#*'"


def name_of_part(gtrid: str, part: int) -> str:
    return f"#{part}:{gtrid}"


def is_part(name: str) -> bool:
    return name.startswith("#")
