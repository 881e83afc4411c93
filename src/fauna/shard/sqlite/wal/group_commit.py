"""Group commit: one fdatasync of the write-ahead log covers every commit that waits for it.

A commit is in the log (not yet on disk) and visible when its ticket is made.  A thread that waits for a ticket does the sync
itself, for everybody, if nobody is at it.  For an event loop a thread in C does, and rings the loop's bell; where there is no C,
and for whoever else is called back, the committer thread.
Log order is commit order, so whatever a commit was built on is on disk before it is.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import Any, Protocol

from fauna import native
from fauna.errors import FaunaError, error
from fauna.operating_system import FDATASYNC, sync_data
from fauna.shard.sqlite.wal.syncs_in_python import SyncsInPython
from fauna.ticket import OneShot


class Foundation(Protocol):
    """What commits rest on, in a file of its own: it has to be on disk before they are."""

    def is_synced(self) -> bool: ...
    def sync(self) -> None:
        """Put it there; OSError."""
        ...


class CommitTicket(OneShot):
    """Done when the commit is on disk."""

    __slots__ = ("_group", "_number")

    def __init__(self, group: GroupCommit, number: int) -> None:
        super().__init__()
        self._group = group
        self._number = number

    def done(self) -> bool:
        return self._group.is_over(self._number)

    def check(self) -> None:
        self._group.check_commit(self._number)

    def wait(self, timeout_s: float | None = None) -> bool:
        if not self._group.wait(self._number, timeout_s):
            return False
        self._group.check_commit(self._number)
        return True

    def on_done(self, callback: Callable[[], None]) -> None:
        self._callbacks.append(callback)
        self._group.call_back(self)

    def rings(self, notifier: Any) -> bool:
        return self._group.ask(self._number, notifier)

    def complete(self, error: FaunaError | None = None) -> None:
        """Call everybody back, now that it is done."""
        self._call_back()


class GroupCommit:
    """After a failed sync nobody knows what is on disk: the shard must refuse writes until it is opened again.

    syncs   what puts the log on disk
    """

    def __init__(
        self, wal: Path, sync: Callable[[int], None] = sync_data, foundation: Foundation | None = None, *, threads: bool = True
    ) -> None:
        """threads: False: nobody syncs but who waits or calls `sync`."""
        # Held open for good. SQLite keeps the same file until the last connection closes.
        self._descriptor = os.open(wal, os.O_RDWR | os.O_CLOEXEC)
        self._foundation = foundation
        library = native.compiled() if sync is FDATASYNC else None
        self.syncs: Any = library.Syncs(self._descriptor) if library is not None else SyncsInPython(self._descriptor, sync)
        self._numbers = count(1)
        self._latest = 0  # commit; `must_sync` takes numbers too
        self._called_back: list[CommitTicket] = []  # those that have callbacks
        self._calling = threading.Lock()
        self._wanted = threading.Event()
        self._stopping = False
        self._reason = ""  # of what failed elsewhere
        self._runner: threading.Thread | None = None
        self._has_threads = threads
        if threads:
            self._runner = threading.Thread(target=self._run, name="fauna-committer", daemon=True)
            self._runner.start()

    def ticket(self) -> CommitTicket:
        """For a commit that has just been made, by the holder of the write lock."""
        self._latest = number = next(self._numbers)
        return CommitTicket(self, number)

    # -- one commit

    def is_over(self, number: int) -> bool:
        """Whether it is on disk, or known not to be."""
        over: bool = self.syncs.is_over(number)
        return over

    def check_commit(self, number: int) -> None:
        """Raise when it is known not to be on disk."""
        if self.syncs.problem and self.syncs.synced < number:
            self.check()

    def wait(self, number: int, timeout_s: float | None = None) -> bool:
        """Until it `is_over`.  False: the time ran out."""
        if not self.syncs.is_over(number):
            latest = self._latest  # before what it rests on is synced
            if self._foundation is not None:
                self._sync_foundation(self._foundation)
            if not self.syncs.wait(number, max(number, latest), timeout_s):
                return False
        if self._called_back:
            self._call_back()
        return True

    def ask(self, number: int, notifier: Any) -> bool:
        """Have an event loop's bell rung when it `is_over`, without Python.  False: that cannot be."""
        latest = self._latest  # before what it rests on is looked at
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

    # -- all of them

    @property
    def is_behind(self) -> bool:
        """Whether something is committed that has yet to be synced."""
        return not self.is_over(self._latest)

    def sync(self) -> None:
        """Everything committed before this call is on disk, or known not to be."""
        self.wait(self._latest)

    def must_sync(self) -> None:
        """Put the log as it is on disk; for those that rest on it without a commit of their own (prepare)."""
        self.wait(next(self._numbers))
        self.check()

    def check(self) -> None:
        """Raise when a sync has failed."""
        problem: int = self.syncs.problem
        if problem:
            reason = self._reason or f'{problem} "{os.strerror(problem)}"'
            raise error(
                "ERROR_DURING_COMMIT",
                f"{reason}; the write-ahead log could not be synced, the last changes may be "
                "lost. Writes are refused until the server is started again",
            )

    @property
    def failed(self) -> bool:
        return bool(self.syncs.problem)

    def fail(self, reason: str) -> None:
        """A sync failed in a checkpoint: what the system had not written yet may be lost for good."""
        self._reason = reason
        self.syncs.fail()

    def _sync_foundation(self, foundation: Foundation) -> None:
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
        os.close(self._descriptor)

    def _run(self) -> None:
        while not self._stopping:
            self._wanted.wait()
            self._wanted.clear()
            self.sync()
