"""Syncs of the write-ahead log, as `fauna.native` has them in C.

Commits have numbers from 1 on.  Who names one has it in the log, with all before it: what is synced after that has them on disk.
"""

from __future__ import annotations

import errno
import threading
from collections.abc import Callable


class SyncsInPython:
    """synced   the latest commit that is on disk
    times    how often the log was synced
    problem  the system's number for why a sync has failed, or 0: nobody knows what is on disk after it, and nothing is synced
             any more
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
        """Whether a commit is on disk, or known not to be."""
        return self.synced >= number or self.problem != 0

    def wait(self, number: int, latest: int, timeout_s: float | None) -> bool:
        """Until a commit `is_over`.  Who waits syncs the log, with all that is in it up to the `latest` commit, when nobody is at
        it.  False: the time ran out."""
        self._named = max(self._named, latest)  # who is at it later has these on disk too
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
        """Have a bell rung when a commit `is_over`.  False: nobody rings it, because it is over, or without C."""
        return False

    def fail(self) -> None:
        """Nobody knows any more what is on disk."""
        self.problem = self.problem or errno.EIO

    def close(self) -> None:
        """Nothing is synced any more, and the descriptor can be closed."""
