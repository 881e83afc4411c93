"""ADD COLUMN without a scan.

SQLite checks every row of a STRICT table after it has added a column. A plain column has the same valid value in all rows.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import apsw

from fauna import deferred

_ADDS: Final = deferred.pattern(r"ALTER TABLE t\d+ ADD COLUMN ")


@contextmanager
def without_needless_scan(connection: apsw.Connection, sql: str) -> Iterator[None]:
    """Skip SQLite's check while the block runs `sql`, if that adds a column with no expression."""
    if _ADDS.match(sql) is None or " CHECK (" in sql or " GENERATED " in sql:
        yield
        return
    before, connection.authorizer = connection.authorizer, _skip_check
    try:
        yield
    finally:
        connection.authorizer = before


def _skip_check(action: int, name: str | None, *details: str | None) -> int:
    return apsw.SQLITE_IGNORE if action == apsw.SQLITE_PRAGMA and name == "quick_check" else apsw.SQLITE_OK
