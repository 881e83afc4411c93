"""A bounded pool of connections, for programs with several threads.

pool = database.pool(uri="mysql://shop:secret@node1:3306,node2:3306/shop", size=10)
with pool.connection() as db:
    db.query("SELECT 1")
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import TracebackType

from fauna.client.lease import Lease, PooledLink, take_idle
from fauna.link.exceptions import InterfaceError, OperationalError
from fauna.link.interface import Link


class Pool[Pooled]:
    """A thread-safe connection pool. Connections are opened on demand and reused."""

    def __init__(
        self, connect: Callable[[], PooledLink], lend: Callable[[Link], Pooled], size: int, wait_s: float,
        closed: Callable[[], None] | None = None,
    ) -> None:  # fmt: skip
        """Create the pool. `lend` makes what a caller gets, and `closed` is called when the pool is closed."""
        if size < 1:
            raise InterfaceError(0, f"size= must be at least 1, not {size}")
        self._connect = connect
        self._lend = lend
        self._wait_s = wait_s
        self._free: list[PooledLink] = []
        self._places = threading.BoundedSemaphore(size)
        self._closed = False
        self._when_closed = closed

    @contextmanager
    def connection(self) -> Iterator[Pooled]:
        """Check out a connection for the block; raise OperationalError if none becomes free in time.

        Afterwards its session is reset, which rolls back a transaction left open, and any use of it is an InterfaceError.
        """
        if self._closed:
            raise InterfaceError(0, "the pool is closed")
        if not self._places.acquire(timeout=self._wait_s):
            raise OperationalError(1040, f"timed out after {self._wait_s:g} s waiting for a free connection in the pool")
        try:
            pooled = take_idle(self._free) or self._connect()
            lease = Lease(pooled.link)
            try:
                yield self._lend(lease)
            finally:
                self._give_back(pooled, lease)
        finally:
            self._places.release()

    def _give_back(self, pooled: PooledLink, lease: Lease) -> None:
        pooled.take_back(lease)
        if pooled.link.open and not self._closed:
            self._free.append(pooled)
        else:
            pooled.link.close()

    def close(self) -> None:
        """Close the idle connections now, and the others when they are returned."""
        self._closed = True
        while self._free:
            self._free.pop().link.close()
        if self._when_closed is not None:
            self._when_closed()

    def __enter__(self) -> Pool[Pooled]:
        return self

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None) -> None:
        self.close()
