"""A link: one connection, to a server or to a session in this process, as the SDK and the DB-API module see it."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import field
from types import TracebackType
from typing import Any, NamedTuple, Protocol

from fauna.link.exceptions import Error, ProgrammingError
from fauna.link.row import Row, Rows, row_maker
from fauna.link.value_types import ValueType, float_rounding
from fauna.nodes import immutable


class Column(NamedTuple):
    """PEP 249's description of a column; type_code is MySQL's (see dbapi.STRING, NUMBER …)."""

    name: str
    type_code: int
    display_size: int | None
    internal_size: int | None
    precision: int | None
    scale: int | None
    null_ok: bool


@immutable
class Shape:
    """The description of a result's rows: columns, their names and types, and the maker of the SDK's rows.

    rounded      rounds the FLOATs of a row, if there are any
    definitions  the driver's column definitions, for a text result from a server
    """

    columns: tuple[Column, ...]
    names: tuple[str, ...]
    types: tuple[ValueType, ...]
    row: Callable[[Iterable[Any]], Row] = field(compare=False)
    rounded: Callable[[Sequence[Any]], tuple[Any, ...]] | None = field(compare=False)
    definitions: tuple[Any, ...] = field(default=(), compare=False)

    @classmethod
    def of(cls, columns: Iterable[Column], types: Iterable[ValueType], definitions: Iterable[Any] = ()) -> Shape:
        columns, types = tuple(columns), tuple(types)
        names = tuple(column.name for column in columns)
        return cls(columns, names, types, row_maker(names, types), float_rounding(types), tuple(definitions))


def _nothing() -> None: ...


class Answer:
    """The result of one statement, with Python values. It is not a dataclass, for speed: one is created for every statement.

    shape   None if the statement returns no result set
    rows    a list of tuples, or for a streamed result an iterator that reads from the server. A FLOAT has all the
            digits that were sent; see `Shape.rounded`
    affected_rows  for a buffered result set, the number of rows
    close   ends a streamed result early; the link is busy until then
    out     the row holds a procedure's OUT and INOUT parameters, by name
    following  the statement's next result, or the error that ended the statement; for a streamed result it is known only
               after the last row
    """

    __slots__ = ("affected_rows", "close", "following", "info", "insert_id", "out", "rows", "shape", "warnings")

    def __init__(
        self,
        shape: Shape | None,
        rows: list[tuple[Any, ...]] | Iterator[tuple[Any, ...]],
        affected_rows: int,
        insert_id: int,
        warnings: int,
        info: str = "",
        close: Callable[[], None] = _nothing,
        out: bool = False,
    ) -> None:
        self.shape = shape
        self.rows = rows
        self.affected_rows = affected_rows
        self.insert_id = insert_id
        self.warnings = warnings
        self.info = info
        self.close = close
        self.out = out
        self.following: Answer | Error | None = None

    def next(self) -> Answer | None:
        """Return the statement's next result, or None after the last; raise the error that took its place, if any."""
        if isinstance(self.following, Error):
            raise self.following
        return self.following

    def raise_pending_error(self) -> Answer:
        """Return the last result; raise the error that ended a later part of the statement, if any."""
        last = self
        while (answer := last.next()) is not None:
            last = answer
        return last

    def followed_by(self, results: Iterator[Answer]) -> Answer:
        """Append the remaining `results` to this result, and return self."""
        last = self
        try:
            for answer in results:
                last.following = answer
                last = answer
        except Error as problem:
            last.following = problem
        return self


class Runner(Protocol):
    """The part of a link that runs statements."""

    def run(self, sql: str, params: Any = None, *, stream: bool = False) -> Answer: ...


class Link(Protocol):
    """The interface of a connection. `run` raises only the exceptions of `fauna.link.exceptions`."""

    def run(self, sql: str, params: Any = None, *, stream: bool = False, as_text: bool = False) -> Answer:
        """Run one statement, binding its placeholders to `params` unless that is None.

        A statement with several results (CALL, multi-statements) runs to its end, however much is read; the results are
        chained to the first through `following`. With `stream`, the later ones run once the first result's rows are exhausted
        or closed. With `as_text` (and no params), values are str or bytes as the server prints them, for the shell.
        """
        ...

    def run_bytes(self, sql: bytes, *, stream: bool = False, as_text: bool = False) -> Answer:
        """Run one statement given as raw bytes in character_set_client."""
        ...

    def text_rules(self) -> tuple[str, bool]:
        """Return character_set_client, and whether a backslash in a string is an escape."""
        ...

    @property
    def in_transaction(self) -> bool: ...
    @property
    def open(self) -> bool: ...
    def interrupt(self) -> None:
        """Stop the running statement; safe from another thread (KILL QUERY)."""
        ...

    def reset(self) -> None:
        """Give the session the state of a new one, except that a server may keep its database and role."""
        ...

    def connection_options(self) -> dict[str, Any]:
        """Return PyMySQL's arguments for a connection to the same database."""
        ...

    def ping(self) -> None: ...
    def close(self) -> None: ...


class Guard:
    """A guard that refuses a second thread, or a statement while a stream is open.

    A connection is for one thread at a time. Breaking that rule would mix up results, so the second caller gets an error at
    once.
    """

    __slots__ = ("_lock", "streaming")

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self.streaming = False

    def __enter__(self) -> None:
        self.enter()

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None) -> None:
        self.leave()

    def enter(self) -> None:
        if not self._lock.acquire(False):
            raise ProgrammingError(2014, "this connection is in use by another thread; open one connection per thread")
        if self.streaming:
            self._lock.release()
            raise ProgrammingError(2014, "a streamed result is open on this connection; read it to its end or close it first")

    def leave(self) -> None:
        self._lock.release()


def rows_of(answer: Answer) -> Rows:
    """Convert a result to the `Rows` that `db.query` returns."""
    if answer.following is not None:
        answer.raise_pending_error()
    shape = answer.shape
    if shape is None:
        rows = Rows()
        rows.columns = rows._types = ()
        rows.rowcount = answer.affected_rows
    else:
        rows = Rows(map(shape.row, answer.rows))
        rows.columns = shape.names
        rows._types = shape.types
        rows.rowcount = len(rows)
    rows.lastrowid = answer.insert_id
    rows.warnings = answer.warnings
    return rows
