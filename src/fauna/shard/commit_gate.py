"""The commit gate: a lock that orders snapshots and the commits of exclusive transactions.

DDL, or a follower's batch, becomes visible in one file after another. It holds the gate meanwhile, and a snapshot is opened
under the gate, so a snapshot has all of it or none.
"""

from __future__ import annotations

import threading
from contextlib import AbstractContextManager

from fauna.sqltypes import MustMove


class CommitGate:
    def __init__(self) -> None:
        self.lock = threading.RLock()

    def commit(self) -> AbstractContextManager[object]:
        """Return a context in which commits become visible atomically."""
        return self.lock

    @property
    def is_taken(self) -> bool:
        return self.lock.locked()

    def pass_through(self, *, inline: bool) -> None:
        """Wait until no commit is half visible, so that a single-shard statement sees whatever others have seen."""
        if self.lock.locked():
            self.take(inline)
            self.lock.release()

    def take(self, inline: bool) -> None:
        """Acquire `lock`. Raise MustMove in place of an `inline` wait."""
        if not self.lock.acquire(not inline):
            raise MustMove
