"""`fauna` as a PEP 249 module: `fauna.connect`, cursors, type objects.

    connection = fauna.connect(path="./shop-data", database="shop")     # or uri=, host= … as database.connect
    with connection, connection.cursor() as cursor:
        cursor.execute("SELECT id, total FROM orders WHERE user_id = %s", (7,))
        for order_id, total in cursor: ...
    # leaving the block without an exception has committed

As PEP 249 has it, a connection begins with autocommit off (`autocommit=True` turns it on).  Threads may share the
module, not connections (threadsafety 1).  Statements go to the server when they are executed, one at a time.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import date, datetime, tzinfo
from datetime import time as time_of_day
from pathlib import Path
from types import TracebackType
from typing import Any, Final

from fauna.client.executemany import run_many
from fauna.client.procedures import call
from fauna.client.queries import Query, plain_query
from fauna.database import open_link
from fauna.errors import StartError
from fauna.link import exceptions
from fauna.link.exceptions import InterfaceError, OperationalError, ProgrammingError
from fauna.link.interface import Answer, Column, Link
from fauna.settings import Settings

apilevel: Final = "2.0"
threadsafety: Final = 1
paramstyle: Final = "pyformat"

_CANNOT_CONNECT: Final = 2002


# ── type objects and constructors ──────────────────────────────────────────────────────────────────────────────


class TypeObject(frozenset[int]):
    """PEP 249's type object: equal to each of its type codes."""

    def __eq__(self, other: object) -> bool:
        return other in self if isinstance(other, int) else frozenset.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = frozenset.__hash__

    @classmethod
    def of(cls, *others: frozenset[int]) -> TypeObject:
        """Return a type object that equals every type code of the given ones."""
        return cls(frozenset().union(*others))


STRING: Final = TypeObject((6, 15, 245, 247, 248, 253, 254))  # also all-NULL columns, and JSON where it has its own code
BINARY: Final = TypeObject((16, 242, 249, 250, 251, 252, 255))  # also BIT, whose values are bytes
NUMBER: Final = TypeObject((0, 1, 2, 3, 4, 5, 8, 9, 13, 246))
DATE: Final = TypeObject((10, 14))
TIME: Final = TypeObject((11, 19))
TIMESTAMP: Final = TypeObject((7, 12, 17, 18))
DATETIME: Final = TypeObject.of(DATE, TIME, TIMESTAMP)
ROWID: Final = TypeObject(())

Date = date
Time = time_of_day
Timestamp = datetime
Binary = bytes


def DateFromTicks(ticks: float) -> date:  # noqa: N802
    return date(*time.localtime(ticks)[:3])


def TimeFromTicks(ticks: float) -> time_of_day:  # noqa: N802
    return time_of_day(*time.localtime(ticks)[3:6])


def TimestampFromTicks(ticks: float) -> datetime:  # noqa: N802
    return datetime(*time.localtime(ticks)[:6])


# ── connections ────────────────────────────────────────────────────────────────────────────────────────────────


def connect(
    uri: str | None = None,
    *,
    path: str | Path | None = None,
    host: str | None = None,
    port: int | None = None,
    user: str | None = None,
    password: str | None = None,
    database: str | None = None,
    autocommit: bool = False,
    settings: Settings | None = None,
    **options: Any,
) -> Connection:
    """Open a PEP 249 connection. The arguments are those of `database.connect`, plus `autocommit`."""
    given = {"host": host, "port": port, "user": user, "password": password}
    try:
        link = open_link(uri, path, given, database, settings, options)
    except StartError as problem:
        raise OperationalError(_CANNOT_CONNECT, str(problem)) from None
    try:
        return Connection(link, autocommit=autocommit)
    except BaseException:
        link.close()
        raise


class Connection:
    """A PEP 249 connection, for one thread at a time."""

    # PEP 249's optional extension: the exceptions as attributes, for code that has only the connection.
    Warning = exceptions.Warning
    Error = exceptions.Error
    InterfaceError = exceptions.InterfaceError
    DatabaseError = exceptions.DatabaseError
    DataError = exceptions.DataError
    OperationalError = exceptions.OperationalError
    IntegrityError = exceptions.IntegrityError
    InternalError = exceptions.InternalError
    ProgrammingError = exceptions.ProgrammingError
    NotSupportedError = exceptions.NotSupportedError

    def __init__(self, link: Link, *, autocommit: bool = False) -> None:
        self._link: Link | None = link
        self.unread: Answer | None = None  # unread results of a statement, which may end in an error
        self.end_stream: Callable[[], None] | None = None  # closes the open streaming cursor
        self._autocommit = True
        if autocommit is not True:
            self.autocommit = bool(autocommit) if autocommit is None else autocommit

    @property
    def link(self) -> Link:
        """Return the open link; raise InterfaceError if the connection is closed."""
        if self._link is None:
            raise InterfaceError(0, "the connection is closed")
        return self._link

    @property
    def autocommit(self) -> bool:
        """Return whether each statement commits by itself."""
        return self._autocommit

    @autocommit.setter
    def autocommit(self, on: bool) -> None:
        if on not in (0, 1):
            raise InterfaceError(0, f"autocommit must be True or False, not {on!r}")
        self.link.run(f"SET autocommit = {int(on)}")
        self._autocommit = bool(on)

    @property
    def open(self) -> bool:
        return self._link is not None and self._link.open

    def character_set_name(self) -> str:
        """Return the connection's character set, as MySQL's drivers do (an extension)."""
        return "utf8mb4"

    def cursor(self, kind: type[Cursor] | None = None) -> Cursor:
        """Return a new cursor. Pass `fauna.StreamCursor` as `kind` for results too large to hold in memory."""
        return (kind or Cursor)(self)

    def begin(self) -> None:
        """Start a transaction (an extension: with autocommit off one starts by itself)."""
        self.settle()
        self.link.run("START TRANSACTION")

    def commit(self) -> None:
        self._end_stream()
        self.settle()
        self.link.run("COMMIT")

    def rollback(self) -> None:
        self._end_stream()
        self.unread = None
        self.link.run("ROLLBACK")

    def _end_stream(self) -> None:
        if self.end_stream is not None:
            self.end_stream()

    def settle(self) -> None:
        """Raise the error that ended the last statement (a CALL), if no cursor has read that far."""
        answer, self.unread = self.unread, None
        if answer is not None:
            answer.raise_pending_error()

    def connection_options(self) -> dict[str, Any]:
        """Return the arguments with which a MySQL driver reaches this database; see `Database.connection_options`."""
        return self.link.connection_options()

    def ping(self) -> None:
        """Raise an error if the server does not respond."""
        self.link.ping()

    def close(self) -> None:
        """Close the connection and roll back any open transaction. Every later call except `close` raises an error."""
        if self._link is not None:
            self._link.close()
            self._link = None

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None) -> None:
        """Commit, or roll back when the block raised; the connection is closed either way (as PyMySQL does)."""
        try:
            if self._link is not None and self._link.open:
                self.rollback() if kind else self.commit()
        finally:
            self.close()


def rounded_rows(answer: Answer) -> Iterable[tuple[Any, ...]]:
    """Return the rows of a result as a cursor gives them."""
    rounded = answer.shape and answer.shape.rounded
    return map(rounded, answer.rows) if rounded else answer.rows


class Cursor:
    """A buffered cursor. It reads all rows when the statement is executed, so cursors do not interfere with each other."""

    arraysize = 1
    _zone: tzinfo | None = None  # the zone to which datetimes are converted, if not the session's

    def __init__(self, connection: Connection) -> None:
        self.connection: Connection = connection
        self.description: tuple[Column, ...] | None = None
        self.rowcount = -1
        self.lastrowid: int | None = None
        self.rownumber = 0
        self.warning_count = 0
        self._first: Answer | None = None  # the first result of the last statement
        self._answer: Answer | None = None  # the result that is being fetched
        self._rows: list[tuple[Any, ...]] | None = None
        self._closed = False

    # ── running ────────────────────────────────────────────────────────────────────────────────────────────────

    def execute(self, operation: Query, parameters: Any = None) -> Cursor:
        """Run one statement; returns the cursor, so that `for row in cursor.execute(…)` reads well.

        A CALL is run to its end; `nextset` goes through its results, and raises the error it may have ended in.
        """
        link = self._free_link()
        self._begin(link.run(*plain_query(link, operation, parameters, self._zone)))
        return self

    def executemany(self, operation: Query, seq_of_parameters: Iterable[Any]) -> Cursor:
        """Run a statement for each row of parameters; INSERT … VALUES is sent as multi-row statements."""
        self._begin(run_many(self._free_link(), operation, seq_of_parameters, self._zone))
        return self

    def callproc(self, procname: str, parameters: Sequence[Any] = ()) -> Sequence[Any]:
        """Call a procedure; its results are fetched as those of `execute`.

        Returns a copy of `parameters`, with the new values of those that are OUT or INOUT.
        """
        called = call(self._free_link(), procname, parameters, self._zone)
        self._begin(called.answer)
        return called.parameters

    def nextset(self) -> bool | None:
        """Advance to the statement's next result; return None if there is none."""
        self._link()
        if self._answer is None:
            return None
        try:
            answer = self._answer.next()
        except exceptions.Error:
            self._answer = self.connection.unread = None
            raise
        if answer is None:
            return None
        self._take(answer)
        return True

    def _begin(self, answer: Answer) -> None:
        self._first = answer
        if answer.following is not None:
            self.connection.unread = answer
        self._take(answer)

    def _take(self, answer: Answer) -> None:
        self._answer = answer
        self.rownumber = 0
        self.warning_count = answer.warnings
        self.lastrowid = answer.insert_id or None
        if answer.shape is None:
            self.description, self._rows, self.rowcount = None, None, answer.affected_rows
        else:
            rows = rounded_rows(answer)
            self._rows = rows if isinstance(rows, list) else list(rows)
            self.description, self.rowcount = answer.shape.columns, len(self._rows)

    # ── fetching ───────────────────────────────────────────────────────────────────────────────────────────────

    def fetchone(self) -> tuple[Any, ...] | None:
        rows = self._fetchable()
        if self.rownumber >= len(rows):
            return None
        self.rownumber += 1
        return rows[self.rownumber - 1]

    def fetchmany(self, size: int | None = None) -> list[tuple[Any, ...]]:
        rows = self._fetchable()[self.rownumber : self.rownumber + (self.arraysize if size is None else size)]
        self.rownumber += len(rows)
        return rows

    def fetchall(self) -> list[tuple[Any, ...]]:
        rows = self._fetchable()[self.rownumber :]
        self.rownumber += len(rows)
        return rows

    def scroll(self, value: int, mode: str = "relative") -> None:
        if mode not in ("relative", "absolute"):
            raise ProgrammingError(0, f"unknown scroll mode {mode!r}")
        position = value + (self.rownumber if mode == "relative" else 0)
        if not 0 <= position < len(self._fetchable()):
            raise IndexError("scroll position out of range")
        self.rownumber = position

    def __iter__(self) -> Iterator[tuple[Any, ...]]:
        return self

    def __next__(self) -> tuple[Any, ...]:
        row = self.fetchone()
        if row is None:
            raise StopIteration
        return row

    def _fetchable(self) -> list[tuple[Any, ...]]:
        self._link()
        if self._rows is None:
            raise ProgrammingError(0, "no rows to fetch: the last statement returned no result set, or none was executed")
        return self._rows

    # ── the rest ───────────────────────────────────────────────────────────────────────────────────────────────

    def setinputsizes(self, sizes: Sequence[Any]) -> None:
        """Do nothing, as PEP 249 allows."""

    def setoutputsize(self, size: int, column: int | None = None) -> None:
        """Do nothing, as PEP 249 allows."""

    def close(self) -> None:
        """Close the cursor, raising any error of the last statement that `nextset` has not reached."""
        unread = self._first is not None and self._first is self.connection.unread
        self._forget()
        if unread:
            self.connection.settle()

    def _forget(self) -> None:
        self._closed = True
        self._rows = self._first = self._answer = None

    def _free_link(self) -> Link:
        link = self._link()
        if self.connection.unread is not None:
            self.connection.settle()
        return link

    def _link(self) -> Link:
        if self._closed:
            raise ProgrammingError(0, "the cursor is closed")
        return self.connection.link

    def __enter__(self) -> Cursor:
        return self

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None) -> None:
        self._forget() if kind else self.close()
