"""The mark of a cluster's initial SQL: a value in the coordinator, and a lease that lets one query node at a time use it.

Each holder of the lease rewrites the value, so its version tells a node whose lease has expired whether another has taken over.
"""

from __future__ import annotations

import logging
import threading
import time
from typing import Final

from fauna.cluster.topology import query_lease
from fauna.coordinator.protocol import Coordinator, CoordinatorUnreachable, Lease, OutcomeUnknown, Versioned
from fauna.errors import FaunaError, StartError

log = logging.getLogger("fauna")
NAME: Final = "initial-sql"
_SERVED: Final = "initial-sql-served"  # the first node that served clients while the scripts were pending
_PENDING: Final = b"pending"
_DONE: Final = b"done"
_LEASE_S: Final = 15.0
_POLL_INTERVAL_S: Final = 0.25
_OUTAGE_S_MAX: Final = 60.0


def is_pending(coordinator: Coordinator) -> bool:
    """Tell whether the cluster's initial SQL has yet to complete."""
    stored = coordinator.read(NAME)
    return stored is not None and stored.value == _PENDING


class ClusterMark:
    """An `initial_sql.Mark` for query nodes. Its calls block."""

    def __init__(self, coordinator: Coordinator, node: str) -> None:
        self._coordinator = coordinator
        self._node = node
        self._lease: Lease | None = None
        self._claim: Versioned | None = None
        self._released = threading.Event()

    def set(self) -> None:
        """Set the mark, unless another node has been faster and has already cleared it."""
        self._coordinator.compare_and_set(NAME, None, _PENDING)

    def is_set(self) -> bool:
        """Return whether this node is to run the scripts. While another node runs them, wait for the outcome."""
        has_logged = False
        while is_pending(self._coordinator) and self._lease is None:
            self._lease = self._coordinator.acquire_lease(NAME, self._node, _LEASE_S)
            if self._lease is not None:
                threading.Thread(target=self._renew, name="initial SQL lease", daemon=True).start()
                continue
            if not has_logged:
                log.info("waiting for another query node, which is running the initial SQL")
            has_logged = True
            time.sleep(_POLL_INTERVAL_S)
        stored = self._coordinator.read(NAME)
        if stored is None or stored.value != _PENDING:
            return False
        self._claim = self._coordinator.compare_and_set(NAME, stored, _PENDING)
        self.confirm()
        return True

    def confirm(self) -> None:
        """Renew the lease, waiting for the coordinator if necessary. Raise StartError if another node has taken over."""
        deadline_s = time.monotonic() + _OUTAGE_S_MAX
        while True:
            try:
                if not self._holds_claim():
                    raise _taken_over()
                return
            except CoordinatorUnreachable, OutcomeUnknown:
                if time.monotonic() > deadline_s:
                    raise
                time.sleep(_POLL_INTERVAL_S)

    def serving_nodes(self) -> list[str]:
        if (served := self._coordinator.read(_SERVED)) is not None:
            return [served.value.decode()]
        return [lease.holder for lease in self._coordinator.leases(query_lease("")) if lease.holder != self._node]

    def record_serving(self) -> None:
        if is_pending(self._coordinator):
            self._coordinator.compare_and_set(_SERVED, None, self._node.encode())

    def clear(self) -> None:
        self.confirm()
        if self._coordinator.compare_and_set(NAME, self._claim, _DONE) is None:
            raise _taken_over()

    def close(self) -> None:
        """Let the next query node proceed."""
        self._released.set()
        if self._lease is not None:
            self._coordinator.release_lease(self._lease)

    def _holds_claim(self) -> bool:
        if self._lease is not None and not self._coordinator.renew_lease(self._lease, _LEASE_S):
            self._lease = self._coordinator.acquire_lease(NAME, self._node, _LEASE_S)
        return self._lease is not None and self._claim is not None and self._coordinator.read(NAME) == self._claim

    def _renew(self) -> None:
        while not self._released.wait(_LEASE_S / 5) and (lease := self._lease) is not None:
            try:
                self._coordinator.renew_lease(lease, _LEASE_S)
            except FaunaError as problem:
                log.warning("cannot renew the lease of the initial SQL: %s", problem)


def _taken_over() -> StartError:
    return StartError("another query node has taken over the initial SQL", "start this node again")
