"""The sockets that an event loop has lent to threads in C: it learns by a bell when one is its own again."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from fauna import native
from fauna.result.offload import Offload


class Offloads:
    """Of one loop, and used in its thread alone.

    notifier  what threads ring; None: nothing can be lent"""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._open: dict[Offload, Callable[[], None]] = {}
        library = native.compiled()
        self.notifier: Any = library.Notifier() if library is not None else None
        if self.notifier is not None:
            loop.add_reader(self.notifier.fileno(), self._rung)

    def add(self, offload: Offload, is_over: Callable[[], None]) -> None:
        """is_over: called when it is, unless it is removed before."""
        self._open[offload] = is_over

    def remove(self, offload: Offload) -> None:
        del self._open[offload]

    def _rung(self) -> None:
        self.notifier.acknowledge()  # first: what ends from here on rings again
        for offload in [each for each in self._open if each.is_over()]:
            if offload in self._open:  # the command of one before it may have ended this connection
                self._open[offload]()

    def close(self) -> None:
        """All have been taken back."""
        if self.notifier is not None:
            self._loop.remove_reader(self.notifier.fileno())
            self.notifier = None
