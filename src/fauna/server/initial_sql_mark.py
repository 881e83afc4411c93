"""The mark of a cluster's initial SQL: a value in the coordinator, and a lease that lets one query node at a time use it."""

from __future__ import annotations

import logging
import threading
import time
from typing import Final

from fauna.coordinator.protocol import Coordinator, Lease
from fauna.errors import FaunaError, StartError

log = logging.getLogger("fauna")
NAME: Final = "initial-sql"
_PENDING: Final = b"pending"
_DONE: Final = b"done"
_LEASE_S: Final = 15.0
_LOOK_S: Final = 0.25


class ClusterMark:
    """An `initial_sql.Mark` for query nodes. Its calls block."""

    def __init__(self, coordinator: Coordinator, node: str) -> None:
        self._coordinator = coordinator
        self._node = node
        self._lease: Lease | None = None
        self._released = threading.Event()

    def set(self) -> None:
        """Set the mark, unless another node has been faster and has already cleared it."""
        self._coordinator.compare_and_set(NAME, None, _PENDING)

    def is_set(self) -> bool:
        """Return whether this node is to run the scripts. While another node runs them, wait for the outcome."""
        told = False
        while self._is_pending() and self._lease is None:
            self._lease = self._coordinator.acquire_lease(NAME, self._node, _LEASE_S)
            if self._lease is not None:
                threading.Thread(target=self._renew, args=(self._lease,), name="initial SQL lease", daemon=True).start()
                continue
            if not told:
                log.info("waiting for another query node, which is running the initial SQL")
            told = True
            time.sleep(_LOOK_S)
        return self._is_pending()

    def clear(self) -> None:
        if self._coordinator.compare_and_set(NAME, self._coordinator.read(NAME), _DONE) is None:
            raise StartError("another query node has run the initial SQL at the same time", "check the coordinator's health")

    def close(self) -> None:
        """Let the next query node proceed."""
        self._released.set()
        if self._lease is not None:
            self._coordinator.release_lease(self._lease)

    def _is_pending(self) -> bool:
        stored = self._coordinator.read(NAME)
        return stored is not None and stored.value == _PENDING

    def _renew(self, lease: Lease) -> None:
        while not self._released.wait(_LEASE_S / 5):
            try:
                self._coordinator.renew_lease(lease, _LEASE_S)
            except FaunaError as problem:
                log.warning("cannot renew the lease of the initial SQL: %s", problem)
