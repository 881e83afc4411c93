"""Discovery of the group's primary through the coordinator."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from typing import Final

from fauna import background
from fauna.cluster.topology import Group, group_key
from fauna.coordinator.protocol import Coordinator

log = logging.getLogger("fauna")
POLL_INTERVAL_S: Final = 3.0  # poll even without a notification: a watch may lag


class Primary:
    """The watcher of the current primary.  It runs on an event loop and queries the coordinator in threads, so no statement
    waits.

    group  the group as last read; None before the first read
    """

    def __init__(self, coordinator: Coordinator, shard: int = 0) -> None:
        self.shard = shard
        self.group: Group | None = None
        self._coordinator = coordinator
        self._loop = asyncio.get_running_loop()
        self._read_s = time.monotonic()
        self._changed = asyncio.Event()
        self._notified = asyncio.Event()
        self._watching: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Start watching, and return after the first read, even if there is no group yet."""
        self._end_watch = await asyncio.to_thread(self._coordinator.watch, group_key(self.shard), self._notify)
        await self._read()
        self._watching = background.start_task(self._watch(), "topology watcher")

    async def close(self) -> None:
        if self._watching is not None:
            self._watching.cancel()
            await asyncio.to_thread(self._end_watch)

    @property
    def address(self) -> str | None:
        """Return the host:port of the current primary, or None."""
        leader = self.group.leader if self.group is not None else None
        return leader.address if leader is not None else None

    @property
    def reaches_coordinator(self) -> bool:
        return time.monotonic() - self._read_s < 5 * POLL_INTERVAL_S

    async def changed(self, timeout_s: float) -> None:
        """Wait until the group changes or the timeout expires."""
        changed = self._changed
        try:
            async with asyncio.timeout(timeout_s):
                await changed.wait()
        except TimeoutError:
            pass

    def refresh(self) -> None:
        """Read the group again now, after a backend connection has failed."""
        self._notified.set()

    def _notify(self) -> None:
        with contextlib.suppress(RuntimeError):  # the coordinator's watch outlives the event loop of a node that failed to start
            self._loop.call_soon_threadsafe(self._notified.set)

    async def _watch(self) -> None:
        while True:
            try:
                async with asyncio.timeout(POLL_INTERVAL_S):
                    await self._notified.wait()
            except TimeoutError:
                pass
            self._notified.clear()
            await self._read()

    async def _read(self) -> None:
        try:
            found = await asyncio.to_thread(self._coordinator.read, group_key(self.shard))
            group = Group.stored_in(found)
        except Exception as problem:  # noqa: BLE001 (the watch must go on; the proxy refuses an outdated epoch meanwhile)
            log.warning("could not read the group from the coordinator: %s", problem)
            return
        self._read_s = time.monotonic()
        if group != self.group:
            self.group = group
            changed, self._changed = self._changed, asyncio.Event()
            changed.set()
