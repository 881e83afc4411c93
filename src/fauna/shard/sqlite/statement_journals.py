"""Writes that may run long, rewritten so that SQLite keeps a statement journal and can undo them alone.

SQLite keeps one for a statement that may write several rows and may fail, which any call of a function may.  It assumes several
rows for every statement with RETURNING.  An UPDATE needs nothing: it calls `um()`, and its subqueries are read beforehand.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final, NamedTuple

_DELETE: Final = re.compile(r"DELETE FROM t\d+ AS \w+ WHERE ")
_UPSERT: Final = re.compile(r"INSERT INTO t\d+ .* ON CONFLICT", re.DOTALL)


class Journaled(NamedTuple):
    """A rewritten statement. `is_padded` means that it returns extra rows, which the caller discards."""

    sql: str
    is_padded: bool = False


@lru_cache(maxsize=256)
def journaled(sql: str) -> Journaled:
    """Return a statement with the same effect."""
    delete = _DELETE.match(sql)
    if delete:
        sql = f"{delete[0]}abs(1) AND {sql[delete.end() :]}"
    if "SELECT " in sql and " RETURNING " not in sql and (delete or _UPSERT.match(sql)):  # a subquery makes even one row long
        return Journaled(f"{sql} RETURNING abs(1)", True)
    return Journaled(sql)
