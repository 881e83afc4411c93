"""The coordinator on ZooKeeper 3.6 or later.

    /NAME/values/…      values; a version is the node's, counted from 1
    /NAME/leases/…      see zookeeper_leases

Names are percent-encoded: a slash in one does not make a folder.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final
from urllib.parse import quote, unquote

from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError

from fauna.coordinator.access import FREE, Access
from fauna.coordinator.protocol import Coordinator, Lease, Versioned
from fauna.coordinator.zookeeper_leases import ZooKeeperLeases
from fauna.coordinator.zookeeper_session import ZooKeeperSession
from fauna.coordinator.zookeeper_watches import ZooKeeperWatches

# The timeout of the session for everything but leases. A silent server is abandoned after two thirds of it.
_SESSION_S: Final = 4.0


class ZooKeeperCoordinator(Coordinator):
    """A coordinator on ZooKeeper.

    A lease expires up to a third later than requested, never earlier. ZooKeeper's `maxSessionTimeout` must allow its
    duration.
    """

    def __init__(self, members: Sequence[tuple[str, int]], name: str, access: Access = FREE) -> None:
        """Connect for the cluster `name`; several clusters can share one ZooKeeper."""
        self._root = f"/{name}"
        self._session = ZooKeeperSession(members, _SESSION_S, access)
        self._leases = ZooKeeperLeases(self._session, lambda timeout_s: ZooKeeperSession(members, timeout_s, access))
        self._watches = ZooKeeperWatches(self._session, self._watched)

    def _path(self, folder: str, name: str) -> str:
        return f"{self._root}/{folder}/{quote(name, safe='').replace('.', '%2E')}"

    def _watched(self, name: str) -> tuple[str, ...]:
        return self._path("values", name), self._path("leases", name) + "/holder"

    # ── values ──

    def read(self, name: str) -> Versioned | None:
        path, client = self._path("values", name), self._session.client

        def latest() -> object:
            client.sync_async(path)  # the connected server may be behind
            return client.get_async(path)

        try:
            value, stat = self._session.ask(latest)
        except NoNodeError:
            return None
        return Versioned(value, stat.version + 1)

    def _compare_and_set(self, name: str, version: int, value: bytes) -> Versioned | None:
        path, client = self._path("values", name), self._session.client
        try:
            if version:
                stat = self._session.call_once(lambda: client.set_async(path, value, version - 1))
                return Versioned(value, stat.version + 1)
            self._session.call_once(lambda: client.create_async(path, value, makepath=True))
            return Versioned(value, 1)
        except BadVersionError, NodeExistsError, NoNodeError:
            return None

    def watch(self, name: str, changed: Callable[[], None]) -> Callable[[], None]:
        return self._watches.add(name, changed)

    # ── leases ──

    def _acquire_lease(self, name: str, holder: str, duration_s: float) -> Lease | None:
        return self._leases.acquire(self._path("leases", name), name, holder, duration_s)

    def _renew_lease(self, lease: Lease, duration_s: float) -> bool:
        return self._leases.renew(self._path("leases", lease.name), lease, duration_s)

    def _keep_alive(self, lease: Lease, duration_s: float) -> bool:
        return self._leases.keep_alive(self._path("leases", lease.name), lease, duration_s)

    def release_lease(self, lease: Lease) -> None:
        self._leases.release(lease)

    def lease(self, name: str) -> Lease | None:
        return self._leases.find(self._path("leases", name), name)

    def leases(self, prefix: str) -> tuple[Lease, ...]:
        names = sorted(name for name in self._children("leases") if name.startswith(prefix))
        found = [self.lease(name) for name in names]
        return tuple(lease for lease in found if lease is not None)

    def _children(self, folder: str) -> list[str]:
        path, client = f"{self._root}/{folder}", self._session.client

        def latest() -> object:
            client.sync_async(path)
            return client.get_children_async(path)

        try:
            return [unquote(name) for name in self._session.ask(latest)]
        except NoNodeError:
            return []

    def close(self) -> None:
        self._watches.close()
        self._leases.close()
        self._session.close()
