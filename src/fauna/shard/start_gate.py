"""The start gate, which briefly delays new transactions so that all open ones can end.

A shard's log can restart only when no snapshot reads it. Busy clients never leave such a gap, and withholding the write lock
does not create one: they keep their snapshots while they wait for it.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from fauna.ticket import OneShot


class StartGate:
    """The gate that all shards of an instance share, because a snapshot spans all of them.

    ticket     done when transactions may begin again; None while the gate is open
    snapshots  the open snapshots of transactions that passed the gate; others cannot be kept from overlapping
    """

    def __init__(self) -> None:
        self.ticket: OneShot | None = None
        self._lock = threading.RLock()  # reentrant: the garbage collector may end a transaction while it is held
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
        """Wait, while the gate is `closed`, until no snapshot is open or the timeout expires."""
        with self._lock:
            self._all_ended.wait_for(lambda: not self.snapshots, timeout_s)

    @contextmanager
    def closed(self) -> Iterator[None]:
        """Close the gate during the block, which must be short. Thread-safe."""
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
