"""Connections for reading the past, the changes that they read, and the pace of long work."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import apsw

from fauna import native
from fauna.chain.encoding import Header, Malformed
from fauna.errors import FaunaError, error
from fauna.shard.interrupt import Watch
from fauna.shard.sqlite.chain.blocks import BlockReader, rest_after
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite_files import connect, spill_to_files

Pace = Callable[[float], None]
"""A callback between the steps of long work. It gets the fraction that is done, and raises to stop the work."""
DecodedChange = tuple[int, str, int, Any, Any]
"""Kind, table, key, row before and row after: see `native.changes_in`."""

INDEXING: Final = "Indexing row versions"
UNDOING: Final = "Undoing later changes"
BUSY_TIMEOUT_MS: Final = 10_000
_POLL_INTERVAL_S: Final = 0.1
_IDLE_MAX: Final = 4
_IDLE_S: Final = 60.0


class Stopped(FaunaError):
    """The end of work whose `stop` callback has returned true."""


def unpaced(done: float) -> None:
    """Let the work run to its end."""


def until(stop: Callable[[], bool]) -> Pace:
    def pace(done: float) -> None:
        if stop():
            raise Stopped("the work on the row versions was stopped")

    return pace


@contextmanager
def watched(watch: Watch | None, state: str) -> Iterator[Pace]:
    """Provide a pace that shows the work in the process list, and stops it when its statement must."""
    if watch is None:
        yield unpaced
        return

    def pace(done: float) -> None:
        watch.progress = state, round(100 * done, 3)
        if (reason := watch.stop_reason()) is not None:
            raise reason

    try:
        yield pace
    finally:
        watch.progress = None


@contextmanager
def holding(lock: threading.Lock, pace: Pace) -> Iterator[None]:
    while not lock.acquire(timeout=_POLL_INTERVAL_S):
        pace(0.0)
    try:
        yield
    finally:
        lock.release()


@contextmanager
def translated() -> Iterator[None]:
    try:
        yield
    except apsw.Error as raised:
        raise translate(raised) from None


def malformed(header: Header) -> Malformed:
    return Malformed(f"the changes of block {header.height} cannot be read; run faunadb verify")


def changes_of(
    blocks: BlockReader, tables: tuple[str, ...], first: int, last: int, *, with_before: bool
) -> Iterator[tuple[Header, list[DecodedChange], int]]:
    """Yield these tables' changes in each part of the blocks `first` to `last`, which may be none, and the part's size."""
    decode = native.compiled().changes_in
    for header, payload in blocks.payloads_of(tables, first, last):
        rest_after(payload)
        try:
            changes, size = decode(payload, tables, with_before), len(payload)
        except ValueError:
            raise malformed(header) from None
        del payload  # it may be large
        yield header, changes, size


class Reader:
    """A connection that one thread uses at a time.

    kept  what its temporary tables hold, for the code that has filled them
    """

    __slots__ = ("blocks", "connection", "idle_from_s", "kept")

    def __init__(self, connection: apsw.Connection) -> None:
        self.connection = connection
        self.blocks = BlockReader(connection)
        self.kept: Any = None
        self.idle_from_s = 0.0

    def rows(self, sql: str, *params: Any) -> list[tuple[Any, ...]]:
        return self.connection.execute(sql, params).fetchall()

    def height(self) -> int:
        head = self.blocks.head()
        return head.height if head is not None else 0

    def pruned(self, name: str) -> tuple[int, int]:
        """Return the height and the time of the last block in which a table's changes are pruned, or zeros."""
        if not self.connection.table_exists("main", "fauna_pruned"):
            return 0, 0
        return (self.rows("SELECT height, until_us FROM fauna_pruned WHERE name = ?", name) or [(0, 0)])[0]


class Readers:
    """A pool of connections to one file. Unlike those of sessions, they see only commits and may have temporary tables."""

    def __init__(self, path: Path, configure: Configure) -> None:
        self._path, self._configure = path, configure
        self._lock = threading.Lock()
        self._idle: list[Reader] = []
        self._is_closed = False

    def take(self, suits: Callable[[Any], bool] = lambda kept: kept is None) -> Reader:
        """Return a reader, preferably one whose `kept` suits."""
        with self._lock:
            if self._is_closed:
                raise error("UNKNOWN_ERROR", "the shard is closed")
            if self._idle:
                reader = max(self._idle, key=lambda each: (suits(each.kept), each.kept is None))
                self._idle.remove(reader)
                return reader
        connection = connect(self._path, flags=apsw.SQLITE_OPEN_READWRITE)
        try:
            connection.set_busy_timeout(BUSY_TIMEOUT_MS)
            connection.wal_autocheckpoint(0)
            self._configure(connection)
            spill_to_files(connection)
        except BaseException:
            connection.close(True)
            raise
        return Reader(connection)

    def give(self, reader: Reader, *, is_reusable: bool = True) -> None:
        """Take a reader back and end its transaction. Closing it frees its temporary tables."""
        connection, surplus = reader.connection, [reader]
        connection.set_progress_handler(None)
        try:
            if is_reusable and connection.in_transaction:
                connection.execute("COMMIT")
        except apsw.Error:  # its temporary tables cannot be written
            is_reusable = False
        with self._lock:
            if self._is_closed:  # it may be the last connection, which would otherwise take the log away
                connection.config(apsw.SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1)
            elif is_reusable:
                reader.idle_from_s = time.monotonic()
                self._idle.append(reader)
                surplus, self._idle = self._idle[:-_IDLE_MAX], self._idle[-_IDLE_MAX:]
        for each in surplus:
            each.connection.close(True)

    @contextmanager
    def reading(self, suits: Callable[[Any], bool] = lambda kept: kept is None) -> Iterator[Reader]:
        with translated():
            reader = self.take(suits)
            try:
                yield reader
            except BaseException:
                self.give(reader, is_reusable=False)
                raise
            self.give(reader)

    def trim(self, idle_s: float = _IDLE_S) -> None:
        """Close the connections that have been idle for so long."""
        limit_s = time.monotonic() - idle_s
        with self._lock:
            old = [each for each in self._idle if each.idle_from_s <= limit_s]
            self._idle = self._idle[len(old) :]
        for each in old:
            each.connection.close(True)

    def close(self) -> None:
        self._is_closed = True
        self.trim(0.0)
