"""SKIP LOCKED: the SQL functions that identify free rows. SQLite calls them once per statement and tests each row itself.

fauna_listed(table)   rowids, as JSON
fauna_free(table)     1: the listed rows are free; 0: all others are; NULL: none is
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

import apsw

RowsOf = Callable[[str], Collection[int] | None]
"""From a table to rowids. None stands for all of them."""


def _none(table: str) -> Collection[int]:
    return ()


class FreeRows:
    """The SKIP LOCKED state of one connection. All rows are free by default."""

    __slots__ = ("_are_free", "_rows_of")

    def __init__(self, connection: apsw.Connection) -> None:
        self._rows_of: RowsOf = _none
        self._are_free = False
        connection.create_scalar_function("fauna_listed", self._listed, 1)
        connection.create_scalar_function("fauna_free", self._free, 1)

    def all_but(self, locked: RowsOf) -> AbstractContextManager[None]:
        return self._meanwhile(locked, are_free=False)

    def only(self, taken: RowsOf) -> AbstractContextManager[None]:
        return self._meanwhile(taken, are_free=True)

    @contextmanager
    def _meanwhile(self, rows_of: RowsOf, *, are_free: bool) -> Iterator[None]:
        """Set the state temporarily. Calls nest, because a stored function may skip rows inside a query that does."""
        before = self._rows_of, self._are_free
        self._rows_of, self._are_free = rows_of, are_free
        try:
            yield
        finally:
            self._rows_of, self._are_free = before

    def _listed(self, *table: Any) -> str:
        return json.dumps(list(self._rows_of(table[0]) or ()))

    def _free(self, *table: Any) -> int | None:
        if not self._are_free:
            return None if self._rows_of(table[0]) is None else 0
        return 1 if self._rows_of(table[0]) else None
