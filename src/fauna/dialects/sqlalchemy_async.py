"""Connections for `create_async_engine("faunadb:…")`. Statements run in a dedicated thread, so the event loop is not
blocked.

SQLAlchemy calls the same functions with and without an event loop; each of them may wait for an awaitable.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Any, Final

from sqlalchemy import util
from sqlalchemy.engine import AdaptedConnection

import fauna
from fauna.client.dbapi import Connection, Cursor
from fauna.client.queries import Query
from fauna.client.stream_cursor import StreamCursor
from fauna.client.worker_thread import WorkerThread

_await: Final[Callable[[Awaitable[Any]], Any]] = getattr(util, "await_", None) or util.await_only  # its name before 2.1


class AsyncCursor(Cursor):
    """A buffered cursor: only executing a statement waits, after which its rows are in memory."""

    def __init__(self, connection: Connection, worker: WorkerThread) -> None:
        super().__init__(connection)
        self._worker = worker

    def execute(self, operation: Query, parameters: Any = None) -> Cursor:
        return _waited(self._worker, super().execute, operation, parameters)

    def executemany(self, operation: Query, seq_of_parameters: Iterable[Any]) -> Cursor:
        return _waited(self._worker, super().executemany, operation, seq_of_parameters)

    def callproc(self, procname: str, parameters: Sequence[Any] = ()) -> Sequence[Any]:
        return _waited(self._worker, super().callproc, procname, parameters)

    async def _async_soft_close(self) -> None:
        """Do nothing. SQLAlchemy calls this once a result has been read in full, and nothing is pending then."""


class AsyncStreamCursor(StreamCursor):
    """A streaming cursor, which reads rows from the database as they are fetched."""

    def __init__(self, connection: Connection, worker: WorkerThread) -> None:
        super().__init__(connection)
        self._worker = worker

    def execute(self, operation: Query, parameters: Any = None) -> Cursor:
        return _waited(self._worker, super().execute, operation, parameters)

    def _read(self, count: int | None) -> list[tuple[Any, ...]]:
        return _waited(self._worker, super()._read, count)

    def close(self) -> None:
        _waited(self._worker, super().close)


class AsyncConnection(AdaptedConnection):
    """A PEP 249 connection with its own worker thread."""

    __slots__ = ("_worker",)

    _connection: Any

    def __init__(self, connection: Connection, worker: WorkerThread) -> None:
        self._connection = connection
        self._worker = worker
        worker.interrupt = connection.link.interrupt

    @property
    def autocommit(self) -> bool:
        return bool(self._connection.autocommit)

    @autocommit.setter
    def autocommit(self, on: bool) -> None:
        _waited(self._worker, setattr, self._connection, "autocommit", on)

    def cursor(self, kind: type[Cursor] | None = None) -> Cursor:
        return (AsyncCursor if kind is None else AsyncStreamCursor)(self._connection, self._worker)

    def commit(self) -> None:
        _waited(self._worker, self._connection.commit)

    def rollback(self) -> None:
        _waited(self._worker, self._connection.rollback)

    def ping(self) -> None:
        _waited(self._worker, self._connection.ping)

    def close(self) -> None:
        _waited(self._worker, self._connection.close)
        self._worker.end()

    def terminate(self) -> None:
        """Close without waiting, after the task was cancelled or the connection was lost."""
        self._worker.begin(self._connection.close)
        self._worker.end()


def _waited[Returned](worker: WorkerThread, call: Callable[..., Returned], *arguments: Any) -> Returned:
    returned: Returned = _await(worker.run(call, *arguments))
    return returned


class AsyncModule:
    """A proxy for the `fauna` module whose connections SQLAlchemy can await."""

    def __getattr__(self, name: str) -> Any:
        return getattr(fauna, name)

    def connect(self, **options: Any) -> AsyncConnection:
        worker = WorkerThread()
        try:
            return AsyncConnection(_await(worker.run(fauna.connect, **options)), worker)
        except BaseException:
            worker.end()
            raise
