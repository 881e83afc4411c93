"""Registration of a query node and its address in the coordinator."""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import Callable
from typing import Final

from fauna.cluster.status import NEARLY_FULL
from fauna.cluster.topology import query_lease
from fauna.coordinator.protocol import Coordinator, Lease
from fauna.router.metadata.catalog_store import FORMAT

log = logging.getLogger("fauna")
LEASE_S: Final = 10.0
_RENEW_S: Final = 3.0


class Registration:
    """A query node's registration.  `address` is the host:port for clients, and `clients` returns their number and limit."""

    def __init__(self, coordinator: Coordinator, node: str, address: str, clients: Callable[[], tuple[int, int]]) -> None:
        self._coordinator = coordinator
        self._node = node
        self._address = address
        self._clients = clients
        self._published = b""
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
        is_held = self._lease is not None and coordinator.keep_alive(self._lease, LEASE_S)
        value = self._value()
        if not is_held or value != self._published:
            before = coordinator.read(name)
            if before is not None and before.value == value or coordinator.compare_and_set(name, before, value) is not None:
                self._published = value
        if not is_held:
            self._lease = coordinator.acquire_lease(name, self._node, LEASE_S)

    def _value(self) -> bytes:
        """Return the value to publish. It has the number of clients only near the limit, so that it rarely changes."""
        count, limit = self._clients()
        load = {"connections": count, "connections_max": limit} if count >= NEARLY_FULL * limit else {}
        return json.dumps({"address": self._address, "catalog": FORMAT, **load}).encode()

    def end(self) -> None:
        """Remove the registration.  This blocks."""
        if self._lease is not None:
            self._coordinator.release_lease(self._lease)
