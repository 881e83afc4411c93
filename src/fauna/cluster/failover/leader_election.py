"""The lease of who may lead, and how long I may rely on it.

It counts from before the renewal that was answered was sent, on a clock that goes on while the machine sleeps.  While the
coordinator is away the other voters can confirm a primary: who has confirmed does not stand for the length of a lease.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from typing import Final

from fauna.cluster.topology import GROUP
from fauna.coordinator.protocol import Coordinator, Lease
from fauna.errors import FaunaError
from fauna.operating_system import boottime_s

log = logging.getLogger("fauna")
LEASE_S: Final = 5.0
# The door shuts so much before the lease can have run out: the server has half a second to stop writing, and clocks differ.
MARGIN_S: Final = 1.0
_RENEW_S: Final = 1.0


class LeaderLease:
    """extended   told until when I may lead, each time that it is later
    confirmed  asks all other voters, under an epoch; True when each of them has confirmed me
    ended      called once when I may not lead any more, from a thread of its own
    """

    def __init__(
        self,
        coordinator: Coordinator,
        me: str,
        extended: Callable[[float], None],
        confirmed: Callable[[int], bool],
        ended: Callable[[], None],
    ) -> None:
        self._coordinator = coordinator
        self._me = me
        self._extended = extended
        self._confirmed = confirmed
        self._ended = ended
        self._lease: Lease | None = None
        self._until_s = 0.0
        self._lock = threading.Lock()  # of the two above
        self._changed = threading.Condition(self._lock)
        self._closed = threading.Event()
        for work in (self._renewing, self._confirming, self._watching):
            threading.Thread(target=work, name=f"mandate {work.__name__}", daemon=True).start()

    @property
    def until_s(self) -> float:
        return self._until_s

    @property
    def epoch(self) -> int:
        """Of the lease that I can rely on; 0 for none."""
        lease = self._lease
        return lease.epoch if lease is not None and boottime_s() < self._until_s else 0

    def take(self) -> bool:
        sent_s = boottime_s()
        lease = self._coordinator.acquire_lease(GROUP, self._me, LEASE_S)
        if lease is None:
            return False
        with self._lock:
            self._lease = lease
            self._until_s = sent_s + LEASE_S - MARGIN_S
            self._changed.notify_all()
        return True

    def give_up(self) -> None:
        """Whoever relies on it has stopped."""
        with self._lock:
            lease, self._lease = self._lease, None
            self._until_s = 0.0
            self._changed.notify_all()
        if lease is not None:
            try:
                self._coordinator.release_lease(lease)
            except FaunaError as problem:
                log.warning("the lease runs out by itself: %s", problem)

    def close(self) -> None:
        self._closed.set()
        self.give_up()

    # ── threads ──

    def _renewing(self) -> None:
        while not self._closed.wait(_RENEW_S):
            lease, sent_s = self._lease, boottime_s()
            if lease is None:
                continue
            try:
                if self._coordinator.renew_lease(lease, LEASE_S):
                    self._extend(lease, sent_s)
                elif self.epoch:
                    self.take()  # it had run out while the coordinator was away, and others have confirmed me
            except FaunaError as problem:
                log.warning("the lease is not renewed: %s", problem)

    def _confirming(self) -> None:
        """Begins early enough for two attempts, and asks nobody while the coordinator answers."""
        while not self._closed.wait(_RENEW_S / 2):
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
                    self._changed.wait(_RENEW_S)
                    continue
                left_s = self._until_s - boottime_s()
                if left_s > 0:
                    self._changed.wait(left_s)
                    continue
                self._lease = None
            log.warning("nobody has confirmed in time that I lead: this server is shut")
            self._ended()
