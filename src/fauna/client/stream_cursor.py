"""A PEP 249 cursor for large results: rows are read from the database as they are fetched."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Any

from fauna.client.dbapi import Connection, Cursor, rounded_rows
from fauna.client.queries import Query, plain_query
from fauna.link.exceptions import NotSupportedError, ProgrammingError
from fauna.link.interface import Answer


class StreamCursor(Cursor):
    """A streaming cursor: `connection.cursor(StreamCursor)`.

    The connection runs no other statement until all rows are fetched or the cursor is closed; COMMIT and ROLLBACK also close
    it. The row count is known only at the end.
    """

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self._reading: Iterator[tuple[Any, ...]] | None = None

    def execute(self, operation: Query, parameters: Any = None) -> Cursor:
        self.end()
        link = self._free_link()
        answer = link.run(*plain_query(link, operation, parameters, self._zone), stream=True)
        self.connection.end_stream = self.end
        self._begin(answer)
        return self

    def _take(self, answer: Answer) -> None:
        if answer.shape is None or isinstance(answer.rows, list):
            super()._take(answer)
            self._reading = None if self._rows is None else iter(self._rows)
            return
        rows, answer.rows = rounded_rows(answer), []
        super()._take(answer)
        self._reading, self.rowcount = iter(rows), -1

    def end(self) -> None:
        """Stop reading and close the stream."""
        self._reading = None
        if self._answer is not None:
            self._answer.close()
        if self.connection.end_stream == self.end:
            self.connection.end_stream = None

    def nextset(self) -> bool | None:
        if self._answer is not None:
            self._answer.close()
        return super().nextset()

    def fetchone(self) -> tuple[Any, ...] | None:
        return next(iter(self.fetchmany(1)), None)

    def fetchmany(self, size: int | None = None) -> list[tuple[Any, ...]]:
        return self._read(self.arraysize if size is None else size)

    def fetchall(self) -> list[tuple[Any, ...]]:
        return self._read(None)

    def _read(self, count: int | None) -> list[tuple[Any, ...]]:
        self._link()
        if self._reading is None:
            raise ProgrammingError(0, "no rows to fetch: the last statement returned no result set, or its result was closed")
        rows = list(islice(self._reading, count))
        self.rownumber += len(rows)
        if (count is None or len(rows) < count) and self._answer is not None and self._answer.following is not None:
            self.connection.unread = self._answer
        return rows

    def scroll(self, value: int, mode: str = "relative") -> None:
        raise NotSupportedError(0, "cannot scroll in a streamed result: it can be read only once, in order")

    def _forget(self) -> None:
        self.end()
        super()._forget()
