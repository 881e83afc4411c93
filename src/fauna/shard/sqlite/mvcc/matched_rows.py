"""Rows that a statement has met and not changed, which are nobody else's to change until its transaction ends.

The statement tells of them itself, by an SQL function of two arguments.
"""

from __future__ import annotations

from typing import Any, Final

_ROWS_MAX: Final = 10_000


class RowsMet:
    """answer   what the SQL function gives
    rows     (table, rowid) of each
    tables   those of which it has met so many that they are not told apart
    """

    __slots__ = ("answer", "rows", "tables")

    def __init__(self, answer: int) -> None:
        self.answer = answer
        self.rows: dict[tuple[str, int], None] = {}
        self.tables: set[str] = set()

    def add(self, *row: Any) -> int:
        """The SQL function: (table, rowid)."""
        table, rowid = row
        if len(self.rows) < _ROWS_MAX:
            self.rows[table, rowid] = None
        elif (table, rowid) not in self.rows:
            self.tables.add(table)
        return self.answer

    def __bool__(self) -> bool:
        return bool(self.rows)

    def clear(self) -> None:
        self.rows = {}
        self.tables = set()
