"""Streaming of a long result, which C encodes as packets while the client reads them."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna.errors import FaunaError, error
from fauna.result.packets import PacketForm
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.errors import translate

if TYPE_CHECKING:
    from fauna.native.library import Query

_DETACHED_BYTES: Final = 1 << 20
_WIDE_CACHE_KIB: Final = 32 * 1024
_WIDE_CACHE: Final = threading.Lock()  # one stream of the process has it at a time
_SCATTERED_ROWS_MIN: Final = 256


class PacketStream:
    """A streamed result. Errors may occur midway. `finish` is called once, when the connection is no longer needed.

    sequence  the id of the next packet
    count     the number of rows so far
    done      there are no more rows
    """

    __slots__ = (
        "_ahead",
        "_failed",
        "_finish",
        "_format",
        "_handle",
        "_misses",
        "_own_kib",
        "_query",
        "count",
        "done",
        "sequence",
    )

    def __init__(self, handle: Handle, query: Query, form: PacketForm, finish: Callable[[PacketStream], None]) -> None:
        """Wrap a query that has been started."""
        self._handle: Handle | None = handle
        self._query = query
        self._format: Any = form.format
        self._finish = finish
        self._ahead: list[tuple[bytes, int, int]] = []  # read ahead: packets, sequence, count
        self._failed: FaunaError | None = None
        self._misses: int | None = None  # of the page cache, after the last read
        self._own_kib = 0  # the connection's cache size, while it has the wide one
        self.sequence = form.sequence
        self.count = 0
        self.done = False

    def take(self, bytes_max: int) -> bytes:
        """Return the next packets, about `bytes_max` bytes of them."""
        if self._ahead:
            packets, self.sequence, self.count = self._ahead.pop(0)
        elif self._handle is not None:
            packets = self._read(bytes_max)
            self.sequence, self.count = self._query.sequence, self._query.count
        elif self._failed is not None:
            raise self._failed
        else:
            packets = b""
        self.done = not self._ahead and self._handle is None and self._failed is None
        return packets

    @property
    def is_computed(self) -> bool:
        return self._handle is None

    def read_ahead(self, bytes_max: int) -> int:
        """Compute the next packets now, for a later `take`, and return their size."""
        packets = self._read(bytes_max)
        self._ahead.append((packets, self._query.sequence, self._query.count))
        return len(packets)

    def _read(self, bytes_max: int) -> bytes:
        query, count = self._query, self._query.count
        try:
            packets = query.fetch(self._format, self._ahead[-1][1] if self._ahead else self.sequence, bytes_max)
            if packets is not None and query.started and not self._own_kib:
                self._widen_if_scattered(query.count - count)
        except BaseException:
            self.close()
            raise
        if packets is None:
            raised = apsw.exception_for(query.problem)
            with suppress(UnicodeDecodeError):  # the text may be cut inside a character
                raised.args = (query.message,)
            self.close()
            raise translate(raised) if isinstance(raised, apsw.Error) else raised
        if not query.started:
            self._release_resources()
        return packets

    def _widen_if_scattered(self, rows: int) -> None:
        """Borrow a large page cache if the last rows needed about a page each, as when an index leads all over its table."""
        handle, before = self._handle, self._misses
        assert handle is not None
        self._misses = handle.cache.counts().misses
        is_scattered = before is not None and rows >= _SCATTERED_ROWS_MIN and self._misses - before > rows // 2
        if is_scattered and handle.cache.kib < _WIDE_CACHE_KIB and _WIDE_CACHE.acquire(False):
            self._own_kib = handle.cache.kib
            with handle.guard.suspended():
                handle.set_cache(_WIDE_CACHE_KIB)

    def detach(self, rows_max: int) -> None:
        """Free the connection by reading the remaining rows into memory. The result fails beyond `rows_max`."""
        try:
            while self._handle is not None and self._query.count - self.count < rows_max:
                self.read_ahead(_DETACHED_BYTES)
            if self._handle is not None:
                self._failed = error("OUT_OF_RESOURCES", f"cannot buffer an unread result of more than {rows_max} rows")
        except FaunaError as failed:
            self._failed = failed
        self._release_resources()

    def close(self) -> None:
        """Discard the remaining rows."""
        self._ahead = []
        self._release_resources()

    def _release_resources(self) -> None:
        handle, self._handle = self._handle, None
        if handle is not None:
            self._query.close()
            if self._own_kib:
                _WIDE_CACHE.release()
                with suppress(apsw.ConnectionClosedError):
                    handle.set_cache(self._own_kib)
            self._finish(self)

    def __del__(self) -> None:
        """Return the connection if the result was never closed."""
        self._release_resources()


def packet_stream(
    handle: Handle, sql: str, params: Sequence[Any], form: PacketForm, finish: Callable[[PacketStream], None]
) -> PacketStream | None:
    """Start a streamed query. Return None, having done nothing, if this fast path does not apply."""
    query = handle.in_c.once(sql) if handle.in_c is not None else None
    if query is None or not query.start(params):
        return None
    return PacketStream(handle, query, form, finish)
