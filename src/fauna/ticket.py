"""Something that happens later, once (the protocol is `fauna.sqltypes.Ticket`)."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from typing import Any

from fauna.errors import FaunaError, error

_LOG = logging.getLogger(__name__)


class OneShot:
    """A ticket that somebody completes, with or without an error.

    It has no lock of its own: list.append and list.pop are atomic, so each callback is popped, and hence
    called, by exactly one thread.
    """

    __slots__ = ("_callbacks", "_done", "_error")

    def __init__(self) -> None:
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

    def rings(self, notifier: Any) -> bool:
        return False

    def wait(self, timeout_s: float | None = None) -> bool:
        if not self._done:
            happened = threading.Event()
            self.on_done(happened.set)
            if not happened.wait(timeout_s):
                return False
        self.check()
        return True

    def complete(self, error: FaunaError | None = None) -> None:
        """Mark as happened and call everybody back.  The second and later calls do nothing."""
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
                # Whoever waited has gone (a closed event loop, say); the others still want to know.
                _LOG.exception("a ticket's callback failed")


class SharedWork(OneShot):
    """A ticket for work that is done for all who wait together: by one of them, or by a thread for those that are called back."""

    __slots__ = ("_do_all", "_wake")

    def __init__(self, do_all: Callable[[], None], wake: Callable[[], None]) -> None:
        """do_all: it is done on return; wake: has another thread call that."""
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


def done_ticket() -> OneShot:
    """A ticket for what has already happened."""
    return _DONE


_DONE = OneShot()
_DONE.complete()
