"""What the page caches of a shard's connections have counted, for SHOW STATUS.  Nothing is done until somebody asks."""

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
    """Of one connection.  kib: what it may hold"""

    def __init__(self, connection: apsw.Connection, kib: int) -> None:
        self._connection = connection
        self.kib = kib
        self.is_closed = False
        self._bytes_used = 0
        self._counted = [0] * len(_COUNTED)

    def counts(self) -> CacheCounts:
        """From any thread.  Nobody waits for a statement that runs: what that reads is told the next time."""
        with suppress(apsw.ThreadingViolationError, apsw.ConnectionClosedError):
            for place, counter in enumerate(_COUNTED):
                more = self._connection.status(counter, True)[0]
                self._counted[place] += more
            self._bytes_used = self._connection.status(apsw.SQLITE_DBSTATUS_CACHE_USED)[0]
        if self.is_closed:
            return CacheCounts(0, 0, *self._counted)
        return CacheCounts(max(self.kib * 1024, self._bytes_used), self._bytes_used, *self._counted)

    def close(self) -> None:
        """Before its connection is."""
        self.counts()
        self.is_closed = True


class PageCaches:
    """Safe to use from any thread."""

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
