"""The pool of read connections, and streamed results."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final

import apsw

from fauna.errors import FaunaError, error
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.shard import Params
from fauna.shard.sqlite.connection import NOWHERE, Handle
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.settings import EngineSettings
from fauna.sqltypes import MustMove, Row

_NO_ROWS: Final[list[Row]] = []
# An inline result is checked after this many rows. If the first and last are large, the rest is not fetched on the loop.
_FEW_ROWS: Final = 32
_LARGE_ROW_BYTES: Final = 8 * 1024
# Off the loop, the first rows of a batch tell how many make this size.
_SAMPLE_ROWS: Final = 2
_BATCH_BYTES: Final = 16 * 1024 * 1024


class StreamRows:
    """A result that is being read: the rows fetched already, then those of an open cursor.

    Errors may come in the middle.  `finish` is called once, when the connection is no longer needed.
    """

    __slots__ = ("_buffer", "_cursor", "_failed", "_finish")

    ready = False

    def __init__(self, first: list[Row], cursor: apsw.Cursor, finish: Callable[[StreamRows], None]) -> None:
        self._buffer: Iterator[Row] = iter(first)
        self._cursor: apsw.Cursor | None = cursor
        self._finish = finish
        self._failed: Exception | None = None

    def __iter__(self) -> Iterator[Row]:
        return self

    def __next__(self) -> Row:
        for row in self._buffer:
            return row
        batch = self._read_batch(256)
        if not batch:
            raise StopIteration
        self._buffer = iter(batch)
        return next(self._buffer)

    def fetch(self, rows_max: int) -> list[Row]:
        """Return the next rows. Large rows come in smaller batches; only an empty batch marks the end."""
        rows = list(islice(self._buffer, rows_max))
        if len(rows) < rows_max:
            rows += self._read_batch(rows_max - len(rows))
        return rows

    def _read_batch(self, rows_max: int) -> list[Row]:
        rows = self._read(min(rows_max, _SAMPLE_ROWS))
        if self._cursor is not None and rows_max > _SAMPLE_ROWS:
            rows += self._read(_more_rows(rows, rows_max))
        return rows

    def close(self) -> None:
        cursor, self._cursor = self._cursor, None
        self._buffer = iter(_NO_ROWS)
        if cursor is not None:
            cursor.close(True)
            self._finish(self)

    def __del__(self) -> None:
        """Return the connection if the result was never closed."""
        if self._cursor is not None:
            self.close()

    def detach(self, rows_max: int) -> None:
        """Free the connection by reading the remaining rows into memory. The result fails beyond `rows_max`."""
        if self._cursor is None:
            return
        rows = list(self._buffer)
        try:
            rows += self._read(rows_max)
            if self._cursor is not None:
                self._failed = error("OUT_OF_RESOURCES", f"cannot buffer an unread result of more than {rows_max} rows")
        except FaunaError as failed:
            self._failed = failed
        self.close()
        self._buffer = iter(rows)

    def read_ahead(self, rows_max: int) -> None:
        """Read up to `rows_max` more rows into memory, or fewer large ones, which frees the connection if they are the last."""
        rows = list(self._buffer)
        try:
            rows += self._read_batch(rows_max)
        except Exception as failed:  # noqa: BLE001 (raised again for the reader of the rows)
            self._failed = failed
        self._buffer = iter(rows)

    def _read(self, rows_max: int) -> list[Row]:
        cursor = self._cursor
        if cursor is None:
            if self._failed is not None:
                raise self._failed
            return []
        try:
            rows: list[Row] = list(islice(cursor, rows_max))
        except apsw.Error as raised:
            self.close()
            raise translate(raised) from None
        except BaseException:
            self.close()
            raise
        if len(rows) < rows_max:
            self._cursor = None
            cursor.close(True)
            self._finish(self)
        return rows


AnyRows = MemoryRows | StreamRows


def run_inline(handle: Handle, sql: str, params: Params, rows_max: int, in_c: bool = False) -> MemoryRows:
    """Return all rows of a short query, or raise MustMove. The caller has started the guard.

    in_c: no other statement runs on the connection, nor can the query start one."""
    try:
        if in_c and (found := handle.in_c.rows(sql, params)) is not None:
            return MemoryRows(found)
        cursor = handle.execute(sql, params)
        rows: list[Row] = list(islice(cursor, _FEW_ROWS))
        if len(rows) == _FEW_ROWS:
            if _size_of(rows[0]) + _size_of(rows[-1]) > 2 * _LARGE_ROW_BYTES:
                rows_max = 0
            else:
                rows += islice(cursor, rows_max + 1 - _FEW_ROWS)
    except apsw.Error as raised:
        if handle.guard.inline and isinstance(raised, apsw.TooBigError):
            raise MustMove from None
        if handle.declare_versions(raised):
            return run_inline(handle, sql, params, rows_max)
        raise translate(raised) from None
    if len(rows) > rows_max:
        handle.renew_cursor().close(True)
        raise MustMove
    return MemoryRows(rows)


def _size_of(row: Row) -> int:
    return sum(len(value) for value in row if isinstance(value, (str, bytes)))


def _more_rows(sample: list[Row], rows_max: int) -> int:
    """Return how many rows may follow the first ones of a batch."""
    return min(rows_max - len(sample), _BATCH_BYTES // (max(_size_of(sample[0]), _size_of(sample[-1])) + 1))


def run_streamed(handle: Handle, sql: str, params: Params, prefetch_rows: int, finish: Callable[[StreamRows], None]) -> AnyRows:
    """Run a query. A short result is returned in memory; `finish` is called only for a StreamRows."""
    try:
        cursor = handle.execute(sql, params)
        wanted = min(prefetch_rows + 1, _SAMPLE_ROWS)
        rows: list[Row] = list(islice(cursor, wanted))
        if len(rows) == wanted:
            wanted += _more_rows(rows, prefetch_rows + 1)
            rows += islice(cursor, wanted - len(rows))
    except apsw.Error as raised:
        if handle.declare_versions(raised):
            return run_streamed(handle, sql, params, prefetch_rows, finish)
        raise translate(raised) from None
    if len(rows) < wanted:
        return MemoryRows(rows)
    if handle.cursor is cursor:  # otherwise a stored function of the query has replaced it
        handle.renew_cursor()
    return StreamRows(rows, cursor, finish)


class ReaderPool:
    """A pool of read connections, opened on demand and reused last-in-first-out for their warm caches.

    The pool has no limit: each open snapshot needs a connection, and clients are limited elsewhere. Up to `kept_max`
    connections have a large cache and stay open; additional ones have a small cache.
    """

    def __init__(self, open_reader: Callable[[], Handle], settings: EngineSettings) -> None:
        self.ends_reading = False  # set by `ReadTransactions`: leave no transaction open
        self._open_reader = open_reader
        self._settings = settings
        self._kept_max = settings.readers_max
        self._idle: list[Handle] = []
        self._spare: set[Handle] = set()
        self._open = 0
        self._lock = threading.Lock()
        self._closed = False

    def take(self) -> Handle:
        """Return a connection without an open transaction."""
        handle = self.take_latest()
        handle.end_reading()
        if handle.connection.in_transaction:  # the previous statement's watch can interrupt the COMMIT of end_reading
            handle.guard.start(None, inline=False)
            handle.execute("ROLLBACK")
            handle.reads_at = NOWHERE
        return handle

    def take_latest(self) -> Handle:
        """Return a connection that may still have a reusable read transaction."""
        try:
            return self._idle.pop()
        except IndexError:
            pass
        with self._lock:
            if self._closed:
                raise error("UNKNOWN_ERROR", "the shard is closed")
            self._open += 1
            spare = self._open > self._kept_max
        try:
            handle = self._open_reader()
        except BaseException:
            with self._lock:
                self._open -= 1
            raise
        if spare:
            handle.set_cache(self._settings.spare_reader_cache_kib)
            self._spare.add(handle)
        return handle

    def give(self, handle: Handle) -> None:
        """Put a connection back. It must have no open statement, and no transaction except a reusable read transaction."""
        if self.ends_reading:
            handle.end_reading()
        if len(self._idle) < self._kept_max and not self._closed:
            if self._spare and self._open <= self._kept_max and handle in self._spare:
                self._spare.discard(handle)
                handle.set_cache(self._settings.reader_cache_kib)
            self._idle.append(handle)
            return
        self._spare.discard(handle)
        handle.close()
        with self._lock:
            self._open -= 1

    def end_reading(self) -> None:
        """End the reusable read transactions of the idle connections."""
        for _ in range(len(self._idle)):
            try:
                handle = self._idle.pop(0)
            except IndexError:
                return
            handle.end_reading()
            self._idle.append(handle)

    @property
    def open(self) -> int:
        return self._open

    def close(self) -> None:
        """Close the idle connections; the others are closed when they are returned."""
        self._closed = True
        while self._idle:
            self._idle.pop().close()
            with self._lock:
                self._open -= 1
