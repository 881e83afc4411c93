"""Group commit: one sync of the commit log covers every commit that waits for it.

A thread that waits for a ticket syncs for all waiters, unless a sync is already running. For a busy event loop, a thread in C
syncs and signals the loop's notifier; for other callbacks, the committer thread syncs.

Log order is commit order, so a commit is never durable before those that it depends on.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from itertools import count
from typing import Any, Protocol

from fauna.errors import FaunaError, error
from fauna.native.library import Syncs
from fauna.ticket import OneShot


class CommitDependency(Protocol):
    """A separate file that commits depend on, which must be synced before they are."""

    def is_synced(self) -> bool: ...
    def sync(self) -> None:
        """Sync the file. May raise OSError."""
        ...


class CommitTicket(OneShot):
    """A ticket that is done when its commit is durable."""

    __slots__ = ("_group", "number")

    def __init__(self, group: GroupCommit, number: int) -> None:
        super().__init__()
        self._group = group
        self.number = number

    def done(self) -> bool:
        return self._group.is_over(self.number)

    def check(self) -> None:
        if self._group.syncs.problem:
            self._group.check_commit(self.number)

    def wait(self, timeout_s: float | None = None) -> bool:
        if not self._group.wait(self.number, timeout_s):
            return False
        self.check()
        return True

    def on_done(self, callback: Callable[[], None]) -> None:
        self._callbacks.append(callback)
        self._group.call_back(self)

    def signal_natively(self, notifier: Any) -> bool:
        return self._group.ask(self.number, notifier)

    def sync_here(self) -> bool:
        return self._group.wait(self.number, 0)

    def complete(self, error: FaunaError | None = None) -> None:
        """Run the callbacks of the finished ticket."""
        self._call_back()


class GroupCommit:
    """The group commit of an instance. After a failed sync the state on disk is unknown, so writes are refused until
    reopening.

    syncs   the object that syncs the log
    """

    def __init__(
        self, descriptor: int, synced: Callable[[], None], foundation: CommitDependency | None = None, *, threads: bool = True
    ) -> None:
        """Sync this file. `synced` is called before a ticket is reported as done. Without `threads`, only waiters sync."""
        self._synced = synced
        self._foundation = foundation
        self.syncs = Syncs(descriptor)
        self._numbers = count(1)
        self._latest = 0  # the latest commit's number; `must_sync` takes numbers too
        self._called_back: list[CommitTicket] = []  # those that have callbacks
        self._calling = threading.Lock()
        self._wanted = threading.Event()
        self._stopping = False
        self._reason = ""  # the reason given to `fail`
        self._runner: threading.Thread | None = None
        self._has_threads = threads
        if threads:
            self._runner = threading.Thread(target=self._run, name="fauna-committer", daemon=True)
            self._runner.start()

    def ticket(self, *, is_new: bool) -> CommitTicket:
        """Return the ticket of the commit just appended, or else of the latest one. One thread calls this at a time."""
        if is_new:
            self._latest = next(self._numbers)
        return CommitTicket(self, self._latest)

    # -- one commit

    def is_over(self, number: int) -> bool:
        """Return whether the commit is durable or its sync has failed."""
        if not self.syncs.is_over(number):
            return False
        self._synced()
        return True

    def check_commit(self, number: int) -> None:
        """Raise if the commit's sync has failed."""
        if self.syncs.problem and self.syncs.synced < number:
            self.check()

    def wait(self, number: int, timeout_s: float | None = None) -> bool:
        """Wait until the commit `is_over`. Return False on timeout."""
        if not self.syncs.is_over(number):
            latest = self._latest  # read before the foundation is synced
            if self._foundation is not None:
                self._sync_foundation(self._foundation)
            if not self.syncs.wait(number, max(number, latest), timeout_s):
                return False
        self._synced()
        if self._called_back:
            self._call_back()
        return True

    def ask(self, number: int, notifier: Any) -> bool:
        """Have C signal an event loop's notifier when the commit `is_over`. Return False if that is impossible."""
        latest = self._latest  # read before the foundation is checked
        if not self._has_threads or (self._foundation is not None and not self._foundation.is_synced()):
            return False
        asked: bool = self.syncs.ask(number, latest, notifier)
        return asked

    def call_back(self, ticket: CommitTicket) -> None:
        """Complete the ticket when it is done."""
        with self._calling:
            self._called_back.append(ticket)
        if ticket.done():
            self._call_back()
        else:
            self._wanted.set()

    def _call_back(self) -> None:
        with self._calling:
            done: list[CommitTicket] = []
            left: list[CommitTicket] = []
            for ticket in self._called_back:
                (done if ticket.done() else left).append(ticket)
            self._called_back = left
        for ticket in done:
            ticket.complete()

    # -- all commits

    def sync(self) -> None:
        """Wait until all earlier commits are durable or their sync has failed."""
        self.wait(self._latest)

    def must_sync(self) -> None:
        """Sync the log as it is now, for callers that depend on it without a commit of their own."""
        self.wait(next(self._numbers))
        self.check()

    def check(self) -> None:
        """Raise when a sync has failed."""
        problem: int = self.syncs.problem
        if problem:
            reason = self._reason or f'{problem} "{os.strerror(problem)}"'
            raise error(
                "ERROR_DURING_COMMIT",
                f"{reason}; a log could not be synced, the last changes may be "
                "lost. Writes are refused until the server is started again",
            )

    @property
    def failed(self) -> bool:
        return bool(self.syncs.problem)

    def fail(self, reason: str) -> None:
        """Record a failed sync in a checkpoint, after which unwritten data may be permanently lost."""
        self._reason = reason
        self.syncs.fail()

    def _sync_foundation(self, foundation: CommitDependency) -> None:
        try:
            foundation.sync()
        except OSError as failed:
            self.fail(f'{failed.errno} "{failed.strerror}"')

    def close(self) -> None:
        self._stopping = True
        self._wanted.set()
        if self._runner is not None:
            self._runner.join()
        self.sync()
        self.syncs.close()

    def _run(self) -> None:
        while not self._stopping:
            self._wanted.wait()
            self._wanted.clear()
            self.sync()
