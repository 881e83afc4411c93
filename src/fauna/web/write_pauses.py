"""The periods in which a query node could not write, which the console lists beside the role changes."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from typing import Final, NamedTuple

from fauna.metrics.endpoints import Health, Monitor

POLL_INTERVAL_S: Final = 0.1
KEPT_MAX: Final = 100


class Pause(NamedTuple):
    ended_s: float
    duration_ms: int
    reason: str


class WritePauses:
    """An observer of a monitor's health. The time before it is first healthy is not a pause."""

    def __init__(self, monitor: Monitor) -> None:
        self.monitor = monitor
        self.pauses: deque[Pause] = deque(maxlen=KEPT_MAX)

    async def follow(self) -> None:
        """Watch until the task is cancelled."""
        await self._until(healthy=True)
        while True:
            reason, began_s = (await self._until(healthy=False)).reason, time.monotonic()
            await self._until(healthy=True)
            self.pauses.append(Pause(time.time(), round((time.monotonic() - began_s) * 1000), reason))

    async def _until(self, *, healthy: bool) -> Health:
        while ((health := self.monitor.health()).status == Health().status) != healthy:
            await (asyncio.sleep(POLL_INTERVAL_S) if healthy else self.monitor.trouble())
        return health
