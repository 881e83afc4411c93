"""The registry of sockets that an event loop has offloaded to C worker threads."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from fauna import native
from fauna.result.offload import Offload


class Offloads:
    """The offloads of one event loop. Only that loop's thread may use it.

    notifier  signalled by a worker thread when an offload ends; None if offloading is unavailable
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._open: dict[Offload, Callable[[], None]] = {}
        self.notifier: Any = native.compiled().Notifier() if native.HAS_SOCKET_THREADS else None
        if self.notifier is not None:
            loop.add_reader(self.notifier.fileno(), self._on_signal)

    def add(self, offload: Offload, is_over: Callable[[], None]) -> None:
        """Register an offload. `is_over` is called when it ends, unless it is removed first."""
        self._open[offload] = is_over

    def remove(self, offload: Offload) -> None:
        del self._open[offload]

    def _on_signal(self) -> None:
        self.notifier.acknowledge()  # first, so that an offload ending after this signals again
        for offload in [each for each in self._open if each.is_over()]:
            if offload in self._open:  # an earlier callback may have closed this connection
                self._open[offload]()

    def close(self) -> None:
        """Stop watching the notifier. All offloads must have been taken back."""
        if self.notifier is not None:
            self._loop.remove_reader(self.notifier.fileno())
            self.notifier = None
