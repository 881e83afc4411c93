"""Leader election: the primary's lease, and the time until which it can be relied on.

The lease counts from just before the last successful renewal was sent, on a clock that keeps running while the machine
sleeps. While the coordinator is unreachable, the other voters can confirm the primary. A voter that has done so does not
request the lease for the length of one lease.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from typing import Final

from fauna.cluster.topology import group_key
from fauna.coordinator.protocol import Coordinator, Lease
from fauna.errors import FaunaError
from fauna.operating_system import boottime_s

log = logging.getLogger("fauna")
LEASE_S: Final = 5.0
# The proxy closes this long before the lease can expire: the server needs half a second to stop writing, and clocks differ.
MARGIN_S: Final = 1.0
_RENEW_S: Final = 1.0


class LeaderLease:
    """The leader lease of this node, with the threads that renew and watch it.

    extended   called with the new deadline each time the lease is extended
    confirmed  asks all other voters to confirm this node in an epoch; returns True if all do
    ended      called once, from a separate thread, when the lease expires
    """

    def __init__(
        self,
        coordinator: Coordinator,
        me: str,
        extended: Callable[[float], None],
        confirmed: Callable[[int], bool],
        ended: Callable[[], None],
        shard: int = 0,
    ) -> None:
        self._key = group_key(shard)
        self._coordinator = coordinator
        self._me = me
        self._extended = extended
        self._confirmed = confirmed
        self._ended = ended
        self._lease: Lease | None = None
        self._until_s = 0.0
        self._lock = threading.Lock()  # guards the two fields above
        self._changed = threading.Condition(self._lock)
        self._closed = threading.Event()
        for work in (self._renewing, self._confirming, self._watching):
            threading.Thread(target=work, name=f"leader lease {work.__name__}", daemon=True).start()

    @property
    def until_s(self) -> float:
        return self._until_s

    @property
    def epoch(self) -> int:
        """Return the epoch of the valid lease, or 0 if there is none."""
        lease = self._lease
        return lease.epoch if lease is not None and boottime_s() < self._until_s else 0

    def take(self) -> bool:
        sent_s = boottime_s()
        lease = self._coordinator.acquire_lease(self._key, self._me, LEASE_S)
        if lease is None:
            return False
        with self._lock:
            self._lease = lease
            self._until_s = sent_s + LEASE_S - MARGIN_S
            self._changed.notify_all()
        return True

    def give_up(self) -> None:
        """Release the lease. Everything that relies on it must have stopped."""
        with self._lock:
            lease, self._lease = self._lease, None
            self._until_s = 0.0
            self._changed.notify_all()
        if lease is not None:
            try:
                self._coordinator.release_lease(lease)
            except FaunaError as problem:
                log.warning("cannot release the leader lease; it will expire: %s", problem)

    def close(self) -> None:
        self._closed.set()
        self.give_up()

    # ── threads ──

    def _is_held_or_closed(self) -> bool:
        return self._lease is not None or self._closed.is_set()

    def _wait_as_holder(self, wait_s: float) -> bool:
        """Wait until this node has the lease, and then for `wait_s`. Return False after `close`."""
        with self._lock:
            self._changed.wait_for(self._is_held_or_closed)
        return not self._closed.wait(wait_s)

    def _renewing(self) -> None:
        while self._wait_as_holder(_RENEW_S):
            lease, sent_s = self._lease, boottime_s()
            if lease is None:
                continue
            try:
                if self._coordinator.renew_lease(lease, LEASE_S):
                    self._extend(lease, sent_s)
                elif self.epoch:
                    self.take()  # it expired while the coordinator was unreachable, and the voters confirmed this node
            except FaunaError as problem:
                log.warning("cannot renew the leader lease: %s", problem)

    def _confirming(self) -> None:
        """Ask the voters for confirmation when renewals fail, early enough for two attempts."""
        while self._wait_as_holder(_RENEW_S / 2):
            lease, sent_s = self._lease, boottime_s()
            if lease is None or self._until_s - sent_s > LEASE_S - MARGIN_S - 1.5 * _RENEW_S or sent_s >= self._until_s:
                continue
            if self._confirmed(lease.epoch):
                self._extend(lease, sent_s)

    def _extend(self, lease: Lease, sent_s: float) -> None:
        with self._lock:
            if self._lease is lease and boottime_s() < self._until_s:
                self._until_s = max(self._until_s, sent_s + LEASE_S - MARGIN_S)
                self._extended(self._until_s)

    def _watching(self) -> None:
        while not self._closed.is_set():
            with self._lock:
                if self._lease is None:
                    self._changed.wait_for(self._is_held_or_closed)
                    continue
                left_s = self._until_s - boottime_s()
                if left_s > 0:
                    self._changed.wait(left_s)
                    continue
                self._lease = None
            self._ended()
