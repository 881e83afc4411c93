"""Deadlock detection with a wait-for graph over all locks of an instance. A cycle is found as soon as it closes.

    T1 has a row of shard 0      T2 has a row of shard 1
    T1 wants T2's row: waits     T2 wants T1's: it waits for T1, which waits for T2: error 1213 for T2

A running transaction waits for one lock; one that commits on several shards may wait for all of their write locks. The
holders are read from the lock itself, so they are always current.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable
from typing import Protocol

Owner = Hashable


class Place(Protocol):
    """A place in a lock queue: a ticket."""

    def sacrifice(self) -> None:
        """Fail the wait with error 1213. Do nothing if the lock is already granted or the waiter must have it."""
        ...


class WaitGraph:
    """The wait-for graph. `mutex` guards it, and is also held for every change of a row lock's owners."""

    def __init__(self) -> None:
        self.mutex = threading.RLock()
        self._waits: dict[Owner, dict[Place | None, Callable[[], set[Owner]]]] = {}

    def wait(self, owner: Owner, holders: Callable[[], set[Owner]], place: Place | None = None) -> bool:
        """Record that `owner` waits at `place` for `holders()`. Return False, recording nothing, if that would be a deadlock."""
        with self.mutex:
            seen: set[Owner] = set()
            ahead = holders() - {owner}
            while ahead:
                other = ahead.pop()
                if other == owner:
                    return False
                if other in seen:
                    continue
                seen.add(other)
                for further in self._waits.get(other, {}).values():
                    ahead |= further()
            self._waits.setdefault(owner, {})[place] = holders
            return True

    def must_wait(self, owner: Owner, holders: Callable[[], set[Owner]], place: Place) -> None:
        """Record a wait that cannot be aborted. If it closes a cycle, a waiter for `owner` is the deadlock victim instead."""
        closing: list[Place] = []
        with self.mutex:
            self._waits.setdefault(owner, {})[place] = holders
            seen: set[Owner] = {owner}
            ahead = holders() - seen
            while ahead:
                other = ahead.pop()
                seen.add(other)
                for at, further in self._waits.get(other, {}).items():
                    found = further()
                    if at is not None and owner in found:
                        closing.append(at)
                    ahead |= found - seen
        for at in closing:
            at.sacrifice()

    def stop(self, owner: Owner, place: Place | None = None) -> None:
        """Record that `owner` no longer waits at `place`."""
        with self.mutex:
            places = self._waits.get(owner)
            if places is not None:
                places.pop(place, None)
                if not places:
                    del self._waits[owner]

    def places(self, owner: Owner) -> list[tuple[Place | None, set[Owner]]]:
        """Return each place where `owner` waits, with the current holders."""
        with self.mutex:
            return [(place, holders()) for place, holders in self._waits.get(owner, {}).items()]

    def waits(self, owner: Owner) -> bool:
        return owner in self._waits
