"""Wake-ups of an event loop from other threads."""

from __future__ import annotations

import asyncio
import logging
import threading
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Final

from fauna.native.library import Notifier
from fauna.sqltypes import Ticket

log = logging.getLogger("fauna")
_COMMITS_COUNTED: Final = 32


class Wakeups:
    """A queue of callbacks for the loop, posted from any thread. Those posted together cost one wake-up (group commit).

    Create it in the loop's thread. The C code that syncs commits signals a notifier that the loop watches, so that no other
    thread has to take the GIL from the loop.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._loop_thread = threading.get_ident()
        self._posted: deque[Callable[[], None]] = deque()
        self._scheduled = False
        self._syncing: list[tuple[Ticket, Callable[[], None]]] = []
        self._committers: set[int] = set()
        self._commits = 0
        self._notifier = Notifier()
        loop.add_reader(self._notifier.fileno(), self._on_signal)

    def post(self, callback: Callable[[], None]) -> None:
        self._posted.append(callback)
        if not self._scheduled:
            self._scheduled = True
            if threading.get_ident() == self._loop_thread:
                # A lock handed on within the loop: no system call is needed to wake it.
                self._loop.call_soon(self._run)
                return
            try:
                self._loop.call_soon_threadsafe(self._run)
            except RuntimeError:  # the loop is closed: the server has shut down
                self._posted.clear()

    def note_commit(self, client: int) -> None:
        """Count the clients that commit. While there are many, a sync may wait briefly for half of them."""
        self._committers.add(client)
        self._commits += 1
        if self._commits == _COMMITS_COUNTED:
            self._notifier.group_by(len(self._committers) // 2)
            self._committers, self._commits = set(), 0

    def when_done(self, ticket: Ticket, callback: Callable[[], None]) -> None:
        """Schedule `callback` for when the ticket is done. Call this from the loop."""
        if ticket.signal_natively(self._notifier):
            self._syncing.append((ticket, callback))
        else:
            ticket.on_done(partial(self.post, callback))

    def _on_signal(self) -> None:
        self._notifier.acknowledge()  # first, so that a sync after this signals again
        tickets, self._syncing = self._syncing, []
        for ticket, callback in tickets:
            if ticket.done():
                _call(callback)
            else:
                self._syncing.append((ticket, callback))

    def _run(self) -> None:
        # Cleared first: a post that still sees it set has already appended, and is taken below.
        self._scheduled = False
        posted = self._posted
        for _ in range(len(posted)):
            _call(posted.popleft())
        if posted and not self._scheduled:
            self._scheduled = True
            self._loop.call_soon(self._run)


def _call(callback: Callable[[], None]) -> None:
    try:
        callback()
    except Exception:  # noqa: BLE001 (logged or handed on)
        log.exception("a callback failed")
