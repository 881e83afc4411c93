"""The Python fallback for the WAL syncs of `fauna.native`.

Commits are numbered from 1. A caller passes a number only when that commit and all earlier ones are in the log, so any later
sync makes them durable.
"""

from __future__ import annotations

import errno
import threading
from collections.abc import Callable


class SyncsInPython:
    """The sync state of one log.

    synced   the latest durable commit
    times    the number of syncs
    problem  the errno of a failed sync, or 0. After a failure the state on disk is unknown, and no more syncs are made
    """

    def __init__(self, descriptor: int, sync: Callable[[int], None]) -> None:
        self._descriptor = descriptor
        self._sync = sync
        self._syncing = threading.Lock()
        self._named = 0
        self.synced = 0
        self.times = 0
        self.problem = 0

    def is_over(self, number: int) -> bool:
        """Return whether a commit is durable or its sync has failed."""
        return self.synced >= number or self.problem != 0

    def wait(self, number: int, latest: int, timeout_s: float | None) -> bool:
        """Wait until a commit `is_over`, syncing the log up to `latest` unless a sync is running. Return False on timeout."""
        self._named = max(self._named, latest)  # a later sync covers these commits too
        if not self._syncing.acquire(timeout=-1 if timeout_s is None else max(timeout_s, 0)):
            return self.is_over(number)
        try:
            if not self.is_over(number):
                latest = max(self._named, latest)
                self.times += 1
                try:
                    self._sync(self._descriptor)
                except OSError as failed:
                    self.problem = self.problem or failed.errno or errno.EIO
                if not self.problem:
                    self.synced = latest
        finally:
            self._syncing.release()
        return True

    def ask(self, number: int, latest: int, notifier: object) -> bool:
        """Return False: only the C implementation can signal a notifier when a commit `is_over`."""
        return False

    def fail(self) -> None:
        """Record that the state on disk is unknown."""
        self.problem = self.problem or errno.EIO

    def close(self) -> None:
        """Stop syncing, so that the descriptor can be closed."""
