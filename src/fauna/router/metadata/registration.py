"""Registration of a query node and its address in the coordinator."""

from __future__ import annotations

import asyncio
import json
import logging
from typing import Final

from fauna.cluster.topology import query_lease
from fauna.coordinator.protocol import Coordinator, Lease

log = logging.getLogger("fauna")
LEASE_S: Final = 10.0
_RENEW_S: Final = 3.0


class Registration:
    """A query node's registration.  `address` is the host:port for clients."""

    def __init__(self, coordinator: Coordinator, node: str, address: str) -> None:
        self._coordinator = coordinator
        self._node = node
        self._address = address
        self._lease: Lease | None = None

    async def run(self) -> None:
        """Renew the registration until cancelled.  Clients are served even if that fails."""
        while True:
            try:
                await asyncio.to_thread(self._renew)
            except Exception as problem:  # noqa: BLE001 (the renewals must go on)
                log.warning("could not renew this node's registration with the coordinator: %s", problem)
            await asyncio.sleep(_RENEW_S)

    def _renew(self) -> None:
        coordinator, name = self._coordinator, query_lease(self._node)
        if self._lease is not None and coordinator.renew_lease(self._lease, LEASE_S):
            return
        value = json.dumps({"address": self._address}).encode()
        before = coordinator.read(name)
        if before is None or before.value != value:
            coordinator.compare_and_set(name, before, value)
        self._lease = coordinator.acquire_lease(name, self._node, LEASE_S)

    def end(self) -> None:
        """Remove the registration.  This blocks."""
        if self._lease is not None:
            self._coordinator.release_lease(self._lease)
