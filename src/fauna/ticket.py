"""Implementations of `fauna.sqltypes.Ticket`, the one-time notification."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from typing import Any

from fauna.errors import FaunaError, error

_LOG = logging.getLogger(__name__)


class OneShot:
    """A ticket that is completed explicitly, with or without an error.

    It needs no lock: list.append and list.pop are atomic, so each callback is popped, and hence called, by exactly one
    thread.

    commit  on the ticket of a commit that has sealed a block, the transaction's name in `fauna.transactions`
    """

    __slots__ = ("_callbacks", "_done", "_error", "commit")

    def __init__(self) -> None:
        self.commit = ""
        self._done = False
        self._error: FaunaError | None = None
        self._callbacks: list[Callable[[], None]] = []

    def done(self) -> bool:
        return self._done

    def check(self) -> None:
        if self._error is not None:
            raise self._error

    def on_done(self, callback: Callable[[], None]) -> None:
        self._callbacks.append(callback)
        if self._done:
            self._call_back()

    def signal_natively(self, notifier: Any) -> bool:
        return False

    def sync_here(self) -> bool:
        return self.done()

    def wait(self, timeout_s: float | None = None) -> bool:
        if not self._done:
            happened = threading.Event()
            self.on_done(happened.set)
            if not happened.wait(timeout_s):
                return False
        self.check()
        return True

    def complete(self, error: FaunaError | None = None) -> None:
        """Mark the ticket as done and run its callbacks. Later calls do nothing."""
        if self._done:
            return
        self._error = error
        self._done = True
        self._call_back()

    def _call_back(self) -> None:
        callbacks = self._callbacks
        while callbacks:
            try:
                callback = callbacks.pop(0)
            except IndexError:
                return
            try:
                callback()
            except Exception:  # noqa: BLE001
                # The waiter is gone (a closed event loop, for example); the other callbacks must still run.
                _LOG.exception("a ticket's callback failed")


class SharedWork(OneShot):
    """A ticket for work that is done once for all waiters: by a blocking waiter, or by a thread for those with callbacks."""

    __slots__ = ("_do_all", "_wake")

    def __init__(self, do_all: Callable[[], None], wake: Callable[[], None]) -> None:
        """Create the ticket. `do_all` completes it before returning; `wake` makes another thread call `do_all`."""
        super().__init__()
        self._do_all = do_all
        self._wake = wake

    def wait(self, timeout_s: float | None = None) -> bool:
        if not self._done:
            self._do_all()
        return super().wait(timeout_s)

    def on_done(self, callback: Callable[[], None]) -> None:
        super().on_done(callback)
        if not self._done:
            self._wake()


class TimedWait(OneShot):
    """A statement's wait that KILL can interrupt.  Its owner ends it at `deadline_s`, on the clock's monotonic scale."""

    __slots__ = ("deadline_s",)

    def __init__(self, deadline_s: float) -> None:
        super().__init__()
        self.deadline_s = deadline_s

    @property
    def is_waiting(self) -> bool:
        return not self.done()

    def interrupt(self) -> None:
        self.complete(error("QUERY_INTERRUPTED"))


def done_ticket(after: object = None) -> OneShot:
    """Return a ticket that is already done. It takes the place of the ticket `after`, and names the same commit."""
    if not isinstance(after, OneShot) or not after.commit:
        return _DONE
    ticket = OneShot()
    ticket.commit = after.commit
    ticket.complete()
    return ticket


_DONE = OneShot()
_DONE.complete()
