"""An agent's heartbeat: a lease that shows other nodes that the agent is alive."""

from __future__ import annotations

import contextlib
import logging
import threading
from typing import Final

from fauna.cluster.topology import node_holder, node_lease
from fauna.coordinator.protocol import Coordinator, Lease
from fauna.errors import FaunaError

log = logging.getLogger("fauna")
_ALIVE_S: Final = 4.0  # ZooKeeper adds up to 1.5 s, and a death must be known within `decide.CUT_OFF_S`


class Heartbeat:
    def __init__(self, coordinator: Coordinator, name: str, shard: int = 0) -> None:
        self._holder = node_holder(name, shard)
        self._coordinator = coordinator
        self._name = name
        self._lease: Lease | None = None
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._renew, name="node lease", daemon=True)

    def begin(self) -> None:
        self._thread.start()

    def end(self) -> None:
        self._ended.set()
        self._thread.join(_ALIVE_S)
        if self._lease is not None:
            with contextlib.suppress(FaunaError):  # the lease then expires by itself
                self._coordinator.release_lease(self._lease)

    def lives(self, name: str) -> bool:
        """Return whether the named agent is alive."""
        return self._coordinator.lease(node_lease(name)) is not None

    def _renew(self) -> None:
        while not self._ended.is_set():
            try:
                if self._lease is None or not self._coordinator.keep_alive(self._lease, _ALIVE_S):
                    self._lease = self._coordinator.acquire_lease(node_lease(self._name), self._holder, _ALIVE_S)
            except FaunaError as problem:
                log.warning("cannot reach the coordinator: %s", problem)
            self._ended.wait(_ALIVE_S / 4)
