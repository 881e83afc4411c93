"""Lock waits: their order, their timeouts (error 1205) and deadlocks (error 1213).

    A has row 1, and B has row 2
    A wants row 2: it waits for B      B wants row 1: that closes a cycle, and the one that has done less is rolled back

A waiter blocks no thread. It has a ticket, and its statement runs again when that is done. The waiters for a row get it in turn.
A statement may thus have a row while it waits for one that InnoDB would have locked first. In a cycle it gives that row back.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any, Protocol

from fauna.clock import SystemClock
from fauna.errors import error
from fauna.shard.deadlines import Deadlines
from fauna.shard.interrupt import Watch
from fauna.shard.sqlite.transactions.locks import Blocked
from fauna.ticket import OneShot

if TYPE_CHECKING:
    import threading

    from fauna.shard.lock_report import LockWait


class Waiter(Protocol):
    """A transaction of either kind. `waiters` are the waits that look at it again when it releases something."""

    wait: Wait | None
    waiters: list[Wait]

    @property
    def weight(self) -> int:
        """Return how much would be lost by rolling it back."""
        ...


class Wait(OneShot):
    """A wait for a lock. One that `is_courtesy` lets another transaction go first, and ends without an error at its deadline.

    One that `gives_way` is part of no deadlock: it is a courtesy, or its owner gives up all locks."""

    __slots__ = ("_waits", "blocked", "deadline_s", "gives_way", "is_courtesy", "is_waiting", "owner", "since_s")

    def __init__(self, waits: Waits, owner: Any, blocked: Blocked, timeout_s: float, *, is_courtesy: bool) -> None:
        super().__init__()
        self._waits = waits
        self.owner = owner
        self.blocked = blocked
        self.is_courtesy = self.gives_way = is_courtesy
        self.is_waiting = True
        self.since_s = time.monotonic()
        self.deadline_s = self.since_s + timeout_s

    def interrupt(self) -> None:
        self._waits.end(self, "QUERY_INTERRUPTED")

    def report(self) -> LockWait:
        from fauna.shard.lock_report import LockWait

        table, holders, key, shared, _ = self.blocked
        key = None if table is None else (table.name,) if key is None else (table.name, key)
        return LockWait(key, shared, self.since_s, frozenset(holders), 0 if table is None else table.shard.number)


class Waits:
    """The lock waits of an instance. `begin`, `cycle` and `serve` require the mutex."""

    def __init__(self, mutex: threading.RLock, *, timer: bool) -> None:
        self._mutex = mutex
        self._deadlines: Deadlines[Wait] = Deadlines(self._expire, SystemClock(), timer=timer)

    def begin(
        self, owner: Waiter, blocked: Blocked, timeout_s: float, watch: Watch | None, *, is_courtesy: bool = False
    ) -> Wait:  # fmt: skip
        """Make `owner` wait."""
        wait = owner.wait = Wait(self, owner, blocked, timeout_s, is_courtesy=is_courtesy)
        blocked.holders[0].waiters.append(wait)
        if blocked.key is not None and not blocked.shared:
            wait.owner.footprint(blocked.table).wanted = blocked.key
        self._deadlines.add(wait)
        if watch is not None:
            watch.stop_waiting = wait.interrupt
            if watch.interrupted:  # just before `stop_waiting` was set
                wait.interrupt()
        return wait

    def cycle(self, owner: Waiter, blocked: Blocked) -> tuple[Any, ...]:
        """Return the transactions that wait for each other if `owner` waits for this, or none."""
        seen: set[Waiter] = set()
        paths: list[tuple[Any, ...]] = [(owner, holder) for holder in blocked.holders]
        while paths:
            path = paths.pop()
            last = path[-1]
            if last is owner:
                return path[:-1]
            if last not in seen and last.wait is not None and last.wait.is_waiting and not last.wait.gives_way:
                seen.add(last)
                paths += [(*path, holder) for holder in last.wait.blocked.holders]
        return ()

    def serve(self, holder: Waiter, *, has_ended: bool = False) -> None:
        """Look at the waiters of a transaction that has released something, and wake those that may go on."""
        waiters, holder.waiters = holder.waiters, []
        for wait in waiters:
            if not wait.is_waiting:
                continue
            table, _, key, shared, lasts = wait.blocked
            if not has_ended and lasts():
                holder.waiters.append(wait)
                continue
            if key is not None:
                owner = wait.owner
                holders = [
                    each.owner for each in table.users.values() if each.owner is not owner and each.holds(key, shared=shared)
                ]
                if holders and not self.cycle(owner, blocked := Blocked(table, holders, key, shared)):
                    wait.blocked = blocked
                    holders[0].waiters.append(wait)
                    continue
                mine = owner.footprint(table)
                mine.wanted = None
                if not holders and key not in (mine.shares if shared else mine.rows):
                    owner.granted += ((mine, [key], shared),)
                    mine.shares.add(key) if shared else mine.rows.setdefault(key)
            wait.is_waiting = False
            wait.complete()

    def end(self, wait: Wait, condition: str = "") -> None:
        """End a wait without its lock, and fail it with that error."""
        with self._mutex:
            if not wait.is_waiting:
                return
            wait.is_waiting = False
            if wait.blocked.key is not None and (mine := wait.blocked.table.users.get(wait.owner)) is not None:
                mine.wanted = None
            wait.complete(error(condition) if condition else None)
            if wait.blocked.key is not None:
                self.serve(wait.owner)  # some may have queued behind it

    def _expire(self, wait: Wait) -> None:
        self.end(wait, "" if wait.is_courtesy else "LOCK_WAIT_TIMEOUT")

    def close(self) -> None:
        self._deadlines.close()
