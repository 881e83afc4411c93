"""Page cache counters of a shard's connections, for SHOW STATUS. They are collected on demand."""

from __future__ import annotations

import threading
from contextlib import suppress
from typing import Final, NamedTuple

import apsw

_COUNTED: Final = (apsw.SQLITE_DBSTATUS_CACHE_HIT, apsw.SQLITE_DBSTATUS_CACHE_MISS, apsw.SQLITE_DBSTATUS_CACHE_WRITE)


class CacheCounts(NamedTuple):
    bytes_max: int = 0
    bytes_used: int = 0
    hits: int = 0
    misses: int = 0
    writes: int = 0


class PageCache:
    """The page cache of one connection. `kib` is its capacity."""

    def __init__(self, connection: apsw.Connection, kib: int) -> None:
        self._connection = connection
        self.kib = kib
        self.is_closed = False
        self._bytes_used = 0
        self._counted = [0] * len(_COUNTED)

    def counts(self) -> CacheCounts:
        """Return the counters, from any thread and without waiting. A running statement's reads are included next time."""
        with suppress(apsw.ThreadingViolationError, apsw.ConnectionClosedError):
            for place, counter in enumerate(_COUNTED):
                more = self._connection.status(counter, True)[0]
                self._counted[place] += more
            self._bytes_used = self._connection.status(apsw.SQLITE_DBSTATUS_CACHE_USED)[0]
        if self.is_closed:
            return CacheCounts(0, 0, *self._counted)
        return CacheCounts(max(self.kib * 1024, self._bytes_used), self._bytes_used, *self._counted)

    def close(self) -> None:
        """Collect the final counters, before the connection is closed."""
        self.counts()
        self.is_closed = True


class PageCaches:
    """The page caches of one shard. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._open: list[PageCache] = []
        self._closed = CacheCounts()

    def add(self, cache: PageCache) -> None:
        with self._lock:
            closed = {each for each in self._open if each.is_closed}
            self._closed = _total([self._closed, *[each.counts() for each in closed]])
            self._open = [each for each in self._open if each not in closed] + [cache]

    def counts(self) -> CacheCounts:
        with self._lock:
            return _total([self._closed, *[each.counts() for each in self._open]])


def _total(counts: list[CacheCounts]) -> CacheCounts:
    return CacheCounts(*map(sum, zip(*counts, strict=True)))
