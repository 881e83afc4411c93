"""A cursor that is open: the rows of its query, which are fetched one by one."""

from __future__ import annotations

from fauna.answer import ResultColumn, Row
from fauna.answer.result import Result


class OpenCursor:
    __slots__ = ("_result", "columns")

    def __init__(self, result: Result) -> None:
        assert result.columns is not None
        self._result = result
        self.columns: tuple[ResultColumn, ...] = result.columns

    def next(self) -> Row | None:
        return next(self._result.rows, None)

    def close(self) -> None:
        self._result.close()
