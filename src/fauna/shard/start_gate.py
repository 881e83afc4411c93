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

    ticket     done when transactions may begin again; None: they may
    snapshots  that are open, of transactions that have come through here: others could not be kept from following each other
    """

    def __init__(self) -> None:
        self.ticket: OneShot | None = None
        self._lock = threading.RLock()  # the collector may end a forgotten transaction in a thread that has it
        self.snapshots = 0
        self._closers = 0
        self._all_ended = threading.Condition(self._lock)

    def snapshot_opened(self) -> None:
        with self._lock:
            self.snapshots += 1

    def snapshot_closed(self) -> None:
        with self._lock:
            self.snapshots -= 1
            if self._closers and not self.snapshots:
                self._all_ended.notify_all()

    def wait_for_snapshots(self, timeout_s: float) -> None:
        """While it is `closed`: until none is open, or the time is up."""
        with self._lock:
            self._all_ended.wait_for(lambda: not self.snapshots, timeout_s)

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
