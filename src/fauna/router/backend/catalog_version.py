"""The catalog version check at a query node, by which a statement sees every DDL and GRANT acknowledged before it began.

A node that has stored a new catalog raises the version at the primary's proxy before it answers its client. Each client's
command carries the version that its node had loaded when the command arrived, and the proxy refuses an older one. The node then
reloads the catalog and routes the statement again, so the check costs no round trip while the catalog stays the same.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from time import monotonic
from typing import Final

from fauna.cluster.proxy.protocol import UNCHECKED
from fauna.errors import SqlError, error
from fauna.router.backend.connection import BackendClosed, BackendConnection, BackendRefused

CHECKED_ATTEMPTS: Final = 3
"""The number of attempts at a statement that are checked. Each reload covers all changes from before the statement began, so the
next attempt is correct without a check, and continuous DDL cannot starve the statement."""
EVICTED: Final = -1
"""The version in the StaleCatalog of a command that another session has interrupted; see `metadata.waiting_statements`."""
_EVICTION_S_MAX: Final = 10.0  # an interruption that comes later after a catalog change is an administrator's
_AGAIN_S: Final = 0.1


class StaleCatalog(SqlError):
    """The failure of a command that was routed with an outdated catalog. It has had no effect.

    version  the proxy's catalog version
    """

    def __init__(self, version: int) -> None:
        refusal = error("TABLE_DEF_CHANGED")
        super().__init__(refusal.errno, refusal.sqlstate, refusal.message)
        self.version = version


class CatalogVersion:
    """The catalog version of a query node. Only the event loop uses it.

    loaded  the version whose catalog and accounts are installed; None: commands are not checked
    reload  reads the stored catalog, installs it, and then calls `set_loaded`
    """

    def __init__(self, connect: Callable[[], Awaitable[BackendConnection]], wait_s: float) -> None:
        self.loaded: int | None = None
        self._loaded_at_s = float("-inf")
        self.reload: Callable[[], Awaitable[None]] = _nothing
        self._connect = connect
        self._wait_s = wait_s
        self._backend: BackendConnection | None = None
        self._reloading = asyncio.Lock()
        self._asking = asyncio.Lock()
        self._begun = 0  # the number of requests to the proxy
        self._answer: tuple[int, int] = 0, 0  # the last answered request, and the proxy's version

    def set_loaded(self, version: int) -> None:
        if version != self.loaded:
            self.loaded, self._loaded_at_s = version, monotonic()

    def for_attempt(self, attempt: int) -> int:
        """Return the version to which a statement is tied. Call this before routing it; attempts count from 0."""
        return UNCHECKED if self.loaded is None or attempt >= CHECKED_ATTEMPTS else self.loaded

    async def catch_up(self, version: int) -> None:
        """Reload unless this version or a later one is loaded. Raise SqlError if it cannot be loaded."""
        if version == EVICTED:
            await self.confirm()
            if monotonic() > self._loaded_at_s + _EVICTION_S_MAX:
                raise error("QUERY_INTERRUPTED")
            return
        async with self._reloading:
            if self._is_behind(version):
                try:
                    await self.reload()
                except BackendClosed:  # a second reload waits for the new primary
                    await self.reload()
        if self._is_behind(version):
            raise error("TABLE_DEF_CHANGED")

    def _is_behind(self, version: int) -> bool:
        return self.loaded is not None and self.loaded < version

    async def confirm(self) -> None:
        """Ask the primary's proxy for its version and catch up, for a statement that sends the primary no checked command."""
        if self.loaded is not None:
            await self.catch_up(await self.at_proxy())

    async def at_proxy(self) -> int:
        """Return the proxy's version as of a time after this call. Concurrent callers share a request."""
        begun = self._begun
        async with self._asking:
            if self._answer[0] <= begun:
                await self._ask(0)
            return self._answer[1]

    async def raise_to(self, version: int) -> None:
        """Raise the proxy's version to one that is stored."""
        async with self._asking:
            await self._ask(version)

    async def _ask(self, version: int) -> None:
        """Exchange versions with the proxy, waiting for a primary; raise error NO_PRIMARY if there is none in time."""
        self._begun += 1
        loop = asyncio.get_running_loop()
        deadline = loop.time() + self._wait_s
        while True:
            try:
                if self._backend is None or not self._backend.open:
                    self._backend = await self._connect()
                self._answer = self._begun, await self._backend.raise_catalog_version(version)
                return
            except (BackendClosed, BackendRefused) as problem:
                if loop.time() > deadline:
                    raise error("NO_PRIMARY", problem) from None
            await asyncio.sleep(_AGAIN_S)

    def close(self) -> None:
        if self._backend is not None:
            self._backend.close()


async def _nothing() -> None:
    pass
