"""Commit notification: tickets that complete at the next commit or at their deadline."""

from __future__ import annotations

import threading
from typing import Final

from fauna.clock import Clock, SystemClock
from fauna.shard.deadlines import Deadlines
from fauna.ticket import TimedWait

_SWEEP_FROM: Final = 1024


class CommitNotifier:
    """A thread-safe notifier of commits."""

    def __init__(self, clock: Clock | None = None) -> None:
        self._clock: Final = clock if clock is not None else SystemClock()
        self._lock = threading.Lock()
        self._waiting: list[TimedWait] = []
        self._sweep_at = _SWEEP_FROM
        self._closed = False
        self._deadlines: Deadlines[TimedWait] = Deadlines(TimedWait.complete, self._clock)

    def now_s(self) -> float:
        return self._clock.monotonic_s()

    def next_commit(self, deadline_s: float) -> TimedWait:
        """Return a ticket for the next commit. To miss none, get the ticket first, then check for data, then wait."""
        ticket = TimedWait(deadline_s)
        with self._lock:
            if self._closed:
                ticket.complete()
                return ticket
            if len(self._waiting) >= self._sweep_at:
                self._waiting = [each for each in self._waiting if each.is_waiting]
                self._sweep_at = max(_SWEEP_FROM, 2 * len(self._waiting))
            self._waiting.append(ticket)
        self._deadlines.add(ticket)
        return ticket

    def happened(self) -> None:
        """Wake all waiters after a commit."""
        if not self._waiting:
            return  # a later waiter checks for data itself and sees this commit
        with self._lock:
            waiting, self._waiting = self._waiting, []
        for ticket in waiting:
            ticket.complete()

    @property
    def is_awaited(self) -> bool:
        with self._lock:
            return any(each.is_waiting for each in self._waiting)

    @property
    def is_over(self) -> bool:
        return self._closed

    def close(self) -> None:
        """Release all current and future waiters. Idempotent."""
        with self._lock:
            self._closed = True
        self.happened()
        self._deadlines.close()
