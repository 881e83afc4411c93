"""A single-call change of one row by its rowid, within a transaction."""

from __future__ import annotations

from typing import Final

LEFT: Final = 0
"""Outcome: nothing was done, though the row may be locked. The general path must handle an obstacle or a warning."""
MISSED: Final = 1
"""Outcome: there is no such row."""
MATCHED: Final = 2
"""Outcome: the row already has the new values."""
CHANGED: Final = 3


class KeyedChange:
    """An INSERT, UPDATE or DELETE of one row by its rowid.

    op        the operation
    table     the physical table name
    select    finds the row; for UPDATE it returns whether the row changes, then the new values
    write     makes the change, given the new values and then (except for INSERT) the rowid
    required  the positions of the values that must not be NULL
    """

    __slots__ = ("op", "required", "select", "table", "write")

    def __init__(self, op: str, table: str, select: str, write: str, required: tuple[int, ...]) -> None:
        self.op = op
        self.table = table
        self.select = select
        self.write = write
        self.required = required
