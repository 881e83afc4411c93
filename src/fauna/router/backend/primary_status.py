"""The primary's counters for SHOW STATUS on a query node: pages, rows, locks, scans and sorts."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from fauna.errors import FaunaError
from fauna.router.backend.connection import BackendClosed
from fauna.router.metadata.connection import ControlConnection
from fauna.session.status.global_counters import OF_ENGINE, Counters

_WAIT_S: Final = 2.0


class PrimaryStatus:
    """The primary's counters, shared by all clients of a query node and used on its event loop."""

    def __init__(self, control: ControlConnection, counters: Counters) -> None:
        self._control = control
        self._counters = counters
        self._asking: asyncio.Task[None] | None = None
        counters.of_primary = {}

    async def refresh(self) -> None:
        """Refresh the counters.  Without a primary, monitoring clients get the last reported values."""
        if self._asking is None or self._asking.done():
            self._asking = asyncio.create_task(self._ask())
        await asyncio.wait([self._asking], timeout=_WAIT_S)

    async def _ask(self) -> None:
        with suppress(FaunaError, BackendClosed):
            rows = await self._control.ask("SHOW GLOBAL STATUS")
            self._counters.of_primary = {name: value or "" for name, value in rows if name and name.startswith(OF_ENGINE)}
