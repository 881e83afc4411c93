"""Open cursors of stored routines."""

from __future__ import annotations

from contextlib import closing
from itertools import islice

from fauna.execute.row_buffer import RowBuffer
from fauna.result import Result
from fauna.sqltypes import ResultColumn, Row


class OpenCursor:
    """An open cursor.  All rows are read when it opens, so a later ROLLBACK or DROP TABLE does not affect them."""

    __slots__ = ("_rows", "columns")

    def __init__(self, result: Result) -> None:
        assert result.columns is not None
        self.columns: tuple[ResultColumn, ...] = result.columns
        with closing(result):
            self._rows = iter(RowBuffer(lambda count: list(islice(result.rows, count))))

    def next(self) -> Row | None:
        return next(self._rows, None)

    def close(self) -> None:
        self._rows = iter(())
