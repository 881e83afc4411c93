"""SKIP LOCKED: the SQL functions that identify free rows. SQLite calls them once per statement and tests each row itself.

fauna_listed(table)   rowids, as JSON
fauna_free(table)     1: the listed rows are free; 0: all others are; NULL: none is

They answer for the thread that runs the statement, on any connection. All rows are free by default.
"""

from __future__ import annotations

import json
import threading
from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any, Final

import apsw

RowsOf = Callable[[str], Collection[int] | None]
"""From a table to rowids. None stands for all of them."""


class _Listed(threading.local):
    def __init__(self) -> None:
        self.rows_of: RowsOf = lambda table: ()
        self.are_free = False


_LISTED: Final = _Listed()


def register_free_rows(connection: apsw.Connection) -> None:
    connection.create_scalar_function("fauna_listed", _listed, 1)
    connection.create_scalar_function("fauna_free", _free, 1)


def all_but(locked: RowsOf) -> AbstractContextManager[None]:
    return _meanwhile(locked, are_free=False)


def only(taken: RowsOf) -> AbstractContextManager[None]:
    return _meanwhile(taken, are_free=True)


@contextmanager
def _meanwhile(rows_of: RowsOf, *, are_free: bool) -> Iterator[None]:
    """Set the state temporarily. Calls nest, because a stored function may skip rows inside a query that does."""
    before = _LISTED.rows_of, _LISTED.are_free
    _LISTED.rows_of, _LISTED.are_free = rows_of, are_free
    try:
        yield
    finally:
        _LISTED.rows_of, _LISTED.are_free = before


def _listed(*table: Any) -> str:
    return json.dumps(list(_LISTED.rows_of(table[0]) or ()))


def _free(*table: Any) -> int | None:
    if not _LISTED.are_free:
        return None if _LISTED.rows_of(table[0]) is None else 0
    return 1 if _LISTED.rows_of(table[0]) else None
