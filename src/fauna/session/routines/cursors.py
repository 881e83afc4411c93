"""Open cursors of stored routines."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from itertools import islice

from fauna.execute.row_buffer import RowBuffer
from fauna.result import Result
from fauna.sqltypes import ResultColumn, Row


def read_to_end(result: Result) -> Iterator[Row]:
    """Run a query to its end, and return its rows from a buffer that spills to disk."""
    with closing(result):
        return iter(RowBuffer(lambda count: list(islice(result.rows, count))))


class OpenCursor:
    """An open cursor.  All rows are read when it opens, so a later ROLLBACK or DROP TABLE does not affect them."""

    __slots__ = ("_rows", "columns")

    def __init__(self, result: Result) -> None:
        assert result.columns is not None
        self.columns: tuple[ResultColumn, ...] = result.columns
        self._rows = read_to_end(result)

    def next(self) -> Row | None:
        return next(self._rows, None)

    def close(self) -> None:
        self._rows = iter(())
