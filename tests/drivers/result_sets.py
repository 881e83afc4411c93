"""Reading every result set of a statement."""

from __future__ import annotations

from typing import Any


def results(cursor: Any, sql: str) -> list[tuple[tuple[Any, ...], ...]]:
    """The rows of every result set."""
    cursor.execute(sql)
    found = []
    while True:
        if cursor.description:
            found.append(cursor.fetchall())
        if not cursor.nextset():
            return found
