"""The commit gate: a lock that orders cross-shard commits and snapshots.

A commit becomes visible shard by shard, and a snapshot is taken shard by shard. Both hold the gate meanwhile, so a snapshot
has all of a commit or none of it, and has every commit earlier than one that it has. The gate is held only briefly: locks are
taken and rows written beforehand.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

from fauna.sqltypes import MustMove


class CommitGate:
    def __init__(self) -> None:
        self._lock = threading.Lock()

    def commit(self) -> AbstractContextManager[object]:
        """Return a context in which commits become visible atomically."""
        return self._lock

    @contextmanager
    def snapshot(self, *, inline: bool) -> Iterator[None]:
        """Hold the gate so that snapshots taken inside are of one moment. Raise MustMove if `inline` and the gate is taken."""
        self._take(inline)
        try:
            yield
        finally:
            self._lock.release()

    @property
    def is_taken(self) -> bool:
        """Return whether the gate is held, as it is while a commit becomes visible."""
        return self._lock.locked()

    def pass_through(self, *, inline: bool) -> None:
        """Wait until no commit is half visible, so that a single-shard statement sees whatever others have seen."""
        if self._lock.locked():
            self._take(inline)
            self._lock.release()

    def _take(self, inline: bool) -> None:
        if not self._lock.acquire(blocking=not inline):
            raise MustMove
