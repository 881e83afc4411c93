"""Where transactions that are about to begin wait for a moment, so that those which are open can all end.

A shard's log can be started over only when no snapshot reads it.  Busy clients never leave such a moment by themselves, and to
keep the write lock from them does not make one: they keep their snapshots while they wait for it.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from fauna.ticket import OneShot


class StartGate:
    """One for all shards of a node, for a snapshot is of all of them.

    ticket  done when transactions may begin again; None: they may"""

    def __init__(self) -> None:
        self.ticket: OneShot | None = None
        self._lock = threading.Lock()
        self._closers = 0

    @contextmanager
    def closed(self) -> Iterator[None]:
        """From any thread, for a bounded time."""
        with self._lock:
            self._closers += 1
            if self.ticket is None:
                self.ticket = OneShot()
        try:
            yield
        finally:
            self._open()

    def _open(self) -> None:
        with self._lock:
            self._closers -= 1
            ticket = None if self._closers else self.ticket
            if ticket is not None:
                self.ticket = None
        if ticket is not None:
            ticket.complete()
