"""The write lock of one shard: first come, first served, with MySQL's lock wait timeout (error 1205).

A release hands the lock directly to the longest waiter, so there is no race for it. Waiters block no thread: they hold a
`LockTicket`, on which a thread can wait or an event loop can register a callback.

A holder that does not need the lock for a while, but wants to keep its uncommitted work, *offers* it. The next requester
calls the holder's `give_up` and gets the lock; if none comes, the holder takes it back at no cost. If the work is expensive
to replay, the offer has a *grace* period of some milliseconds, in which only the holder can take the lock.
"""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable
from enum import Enum
from typing import Final

from fauna.clock import Clock, SystemClock
from fauna.errors import FaunaError, error
from fauna.shard.deadlines import Deadlines
from fauna.shard.deadlocks import Owner, WaitGraph
from fauna.shard.lock_report import LockWait
from fauna.ticket import OneShot

COMMIT_WAIT_S: Final = 365.0 * 24 * 3600
"""The effectively unlimited time that a commit waits for the write lock. KILL ends the wait."""
_STATEMENT_S: Final = 0.25
_OWN_WORK_S: Final = 10.0


class _State(Enum):
    WAITING = 1
    GRANTED = 2
    GONE = 3  # timed out, or given up


class LockTicket(OneShot):
    """A place in the queue. It is done when the lock is granted (`check` passes) or the wait fails (`check` raises 1205)."""

    __slots__ = ("_must_have", "_queue", "_state", "deadline_s", "owner", "since_s")

    def __init__(self, queue: WriteQueue, owner: Owner, deadline_s: float, *, must_have: bool = False) -> None:
        super().__init__()
        self._must_have = must_have
        self.owner = owner
        self._queue = queue
        self._state = _State.WAITING
        self.since_s = time.monotonic()
        self.deadline_s = deadline_s

    @property
    def is_waiting(self) -> bool:
        return self._state is _State.WAITING

    def abandon(self) -> None:
        """Leave the queue, or release the lock if it was granted meanwhile. Used when a client disconnects."""
        self._queue.abandon(self)

    def interrupt(self) -> None:
        """Fail the wait with error 1317, for KILL QUERY. Do nothing once the lock is granted."""
        self._queue.interrupt(self)

    def sacrifice(self) -> None:
        """Fail the wait with error 1213 unless it is `must_have`, because a transaction that must finish waits for its owner."""
        if not self._must_have:
            self._queue._end(self, error("LOCK_DEADLOCK"))


class _Grace:
    """A grace period: until `deadline_s`, only `holder` can take back its offer."""

    __slots__ = ("deadline_s", "holder", "is_waiting")

    def __init__(self, holder: Owner, deadline_s: float) -> None:
        self.holder = holder
        self.deadline_s = deadline_s
        self.is_waiting = True


class WriteQueue:
    """A first-in-first-out mutex that any thread may acquire or release."""

    def __init__(self, clock: Clock | None = None, *, timer: bool = True, waits: WaitGraph | None = None) -> None:
        """Create the lock. `waits` is shared by all shards of an instance.

        With `timer` False, only `expire` checks timeouts: for tests with their own clock.
        """
        self._clock = clock or SystemClock()
        self._lock = threading.Lock()
        self._held = False
        self._holder: Owner = None  # set only if the holder is a transaction
        self._graph = waits or WaitGraph()
        self._offer: Callable[[], None] | None = None
        self._waiting: deque[LockTicket] = deque()
        self._deadlines: Deadlines[LockTicket] = Deadlines(self._refuse, self._clock, timer=timer)
        self._grace: _Grace | None = None
        self._graces: Deadlines[_Grace] = Deadlines(self._end_grace, self._clock, timer=timer)

    def try_acquire(self, owner: Owner = None) -> bool:
        """Take the lock if it is free or offered, without waiting. A free lock has no waiters."""
        lock = self._lock
        lock.acquire()
        try:
            return self._take(owner)
        finally:
            lock.release()

    def acquire_if_free(self) -> bool:
        """Take the lock only if it is neither held nor offered, without waiting."""
        if self._held:
            return False
        lock = self._lock
        lock.acquire()  # `with` is slower under mypyc
        free = not self._held
        if free:
            self._held = True
            self._holder = None
        lock.release()
        return free

    def enqueue(self, timeout_s: float, owner: Owner = None, *, must_have: bool = False) -> LockTicket:
        """Queue for the lock. With `must_have`, a deadlock fails the holder's wait instead of this one.

        The ticket may be done on return: granted, or refused because `timeout_s` is 0 or because of a deadlock (1213).
        """
        ticket = LockTicket(self, owner, self._clock.monotonic_s() + timeout_s, must_have=must_have)
        with self._lock:
            if self._take(owner):
                ticket._state = _State.GRANTED
            elif timeout_s <= 0:
                ticket._state = _State.GONE
            else:
                self._waiting.append(ticket)
        if ticket._state is _State.GRANTED:
            ticket.complete()
        elif ticket._state is _State.GONE:
            ticket.complete(error("LOCK_WAIT_TIMEOUT"))
        elif must_have and owner is not None:
            self._graph.must_wait(owner, self._holders, ticket)
            if not ticket.is_waiting:
                self._stop_waiting(ticket)
        elif owner is not None and not self._graph.wait(owner, self._holders, ticket):
            # This has no effect if the lock has just been granted; the granting thread then completes the ticket.
            self._end(ticket, error("LOCK_DEADLOCK"))
        else:
            if owner is not None and not ticket.is_waiting:
                self._stop_waiting(ticket)  # it was granted just now
            self._deadlines.add(ticket)
        return ticket

    def _holders(self) -> set[Owner]:
        holder = self._holder
        return set() if holder is None else {holder}

    def _give_place_up(self, ticket: LockTicket) -> None:
        granted: LockTicket | None = None
        with self._lock:
            if ticket._state is _State.GRANTED:
                granted = self._grant_next()
            ticket._state = _State.GONE
        if granted is not None:
            granted.complete()

    def offer(self, give_up: Callable[[], None]) -> None:
        """Offer the held lock: the next requester calls `give_up()` in its own thread and gets the lock.

        If there already is a waiter, that happens before this method returns.
        """
        with self._lock:
            assert self._held, "offered a write lock that nobody holds"
            if not any(ticket.is_waiting for ticket in self._waiting):
                self._offer = give_up
                return
        give_up()
        self.release()

    def offer_later(self, give_up: Callable[[], None], grace_s: float) -> None:
        """Offer the lock, but reserve it for `take_back` during `grace_s`. Others then wait for the timer, not for a
        transaction.
        """
        grace = _Grace(self._holder, self._clock.monotonic_s() + grace_s)
        with self._lock:
            assert self._held, "offered a write lock that nobody holds"
            self._offer, self._grace, self._holder = give_up, grace, None
        self._graces.add(grace)

    def _end_grace(self, grace: _Grace) -> None:
        with self._lock:
            if self._grace is not grace:
                return
            give_up = self._offer
            if give_up is None or not any(ticket.is_waiting for ticket in self._waiting):
                self._leave_grace(grace)
                return
            # The holder is not restored: waiters would appear to wait for it, which could cause a false deadlock.
            grace.is_waiting, self._grace, self._offer = False, None, None
            give_up()  # under the mutex, as in `_take`
            granted = self._grant_next()
        if granted is not None:
            granted.complete()

    def _leave_grace(self, grace: _Grace) -> None:
        grace.is_waiting = False
        self._grace, self._holder = None, grace.holder

    def take_back(self, give_up: Callable[[], None]) -> bool:
        """Withdraw the caller's offer. Return True if the lock is held again, or False if it was taken."""
        with self._lock:
            if self._offer != give_up:
                return False
            self._offer = None
            if self._grace is not None:
                self._leave_grace(self._grace)
            return True

    def while_offered[T](self, give_up: Callable[[], None], look: Callable[[], T]) -> T | None:
        """Return `look()`, during which the caller's offer cannot be taken, or None if it was already taken."""
        with self._lock:
            return look() if self._offer == give_up else None

    def release(self) -> None:
        """Hand the lock to the longest waiter, or free it."""
        assert self._held, "released a write lock that nobody holds"
        lock = self._lock
        lock.acquire()
        try:
            granted = self._grant_next()
        finally:
            lock.release()
        if granted is not None:
            granted.complete()

    def abandon(self, ticket: LockTicket) -> None:
        self._give_place_up(ticket)
        self._stop_waiting(ticket)
        ticket.complete(error("LOCK_WAIT_TIMEOUT"))

    def _stop_waiting(self, ticket: LockTicket) -> None:
        if ticket.owner is not None:
            self._graph.stop(ticket.owner, ticket)

    def interrupt(self, ticket: LockTicket) -> None:
        self._end(ticket, error("QUERY_INTERRUPTED"))

    def expire(self) -> float | None:
        """Refuse every expired waiter and return the next deadline."""
        self._graces.expire()
        return self._deadlines.expire()

    def _refuse(self, ticket: LockTicket) -> None:
        self._end(ticket, error("LOCK_WAIT_TIMEOUT"))

    def _end(self, ticket: LockTicket, reason: FaunaError) -> None:
        """Fail a wait, unless the lock has been granted."""
        with self._lock:
            if ticket._state is not _State.WAITING:
                return
            ticket._state = _State.GONE
        self._stop_waiting(ticket)
        ticket.complete(reason)

    def wait_of(self, owner: Owner) -> LockWait | None:
        """Return the owner's wait for this lock, if any."""
        for place, holders in self._graph.places(owner):
            if isinstance(place, LockTicket) and place._queue is self:
                return LockWait(None, False, place.since_s, frozenset(holders))
        return None

    @property
    def held(self) -> bool:
        return self._held

    @property
    def waiting(self) -> int:
        """Return the number of waiters, for SHOW ENGINE STATUS, metrics and tests."""
        with self._lock:
            return sum(1 for ticket in self._waiting if ticket._state is _State.WAITING)

    @property
    def moment_s(self) -> float:
        """Return how long the holder may need the lock for a statement or a log restart.

        A statement that does not wait for row locks still waits this long, because its rows may not be locked at all.
        """
        return _OWN_WORK_S if self._holder is None else _STATEMENT_S

    def close(self) -> None:
        self._deadlines.close()
        self._graces.close()

    def _take(self, owner: Owner) -> bool:
        """Try to take the lock, under the mutex, and return whether that succeeded.

        An offer's `give_up` runs under the mutex, so the previous holder never sees it half done.
        """
        if not self._held:
            self._held = True
            self._holder = owner
            return True
        if self._grace is not None:
            return False
        give_up, self._offer = self._offer, None
        if give_up is None:
            return False
        self._holder = owner
        give_up()
        return True

    def _grant_next(self) -> LockTicket | None:
        while self._waiting:
            ticket = self._waiting.popleft()
            if ticket._state is _State.WAITING:
                ticket._state = _State.GRANTED
                self._holder = ticket.owner
                self._stop_waiting(ticket)
                return ticket
        self._held = False
        self._holder = None
        return None
