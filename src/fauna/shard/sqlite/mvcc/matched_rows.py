"""Rows that a statement matched without changing them, which stay locked until its transaction ends.

The statement reports them itself, through an SQL function of two arguments.
"""

from __future__ import annotations

from typing import Any, Final

_ROWS_MAX: Final = 10_000


class MatchedRows:
    """A collector of matched rows.

    answer   the return value of the SQL function
    rows     (table, rowid) of each row
    tables   tables with too many matched rows to track individually
    """

    __slots__ = ("answer", "rows", "tables")

    def __init__(self, answer: int) -> None:
        self.answer = answer
        self.rows: dict[tuple[str, int], None] = {}
        self.tables: set[str] = set()

    def add(self, *row: Any) -> int:
        """Record (table, rowid). This is the SQL function."""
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
