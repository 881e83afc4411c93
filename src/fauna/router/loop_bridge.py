"""Calls from worker threads into the query node's event loop."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import wait
from contextlib import suppress
from typing import Any, Final, TypeVar

from fauna.errors import error
from fauna.sqltypes import MustMove

_LOOK_S: Final = 0.25
Given = TypeVar("Given")


class LoopBridge:
    """The bridge to the event loop on which it is created."""

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()
        self._loop_thread = threading.get_ident()

    def wait_for(self, work: Callable[[], Coroutine[Any, Any, Given]], on_wait: Callable[[], None] | None = None) -> Given:
        """Run a coroutine on the event loop, and block until it ends. Raise MustMove on the loop itself.

        on_wait  is called in this thread a few times per second meanwhile"""
        if threading.get_ident() == self._loop_thread:
            raise MustMove
        if self.loop.is_running():
            future = asyncio.run_coroutine_threadsafe(work(), self.loop)
            while not wait([future], _LOOK_S).done and self.loop.is_running():
                if on_wait is not None:
                    on_wait()
            if future.done() and not future.cancelled():
                return future.result()
        raise error("SERVER_SHUTDOWN")

    def soon(self, call: Callable[[], object]) -> None:
        """Call a function on the event loop: at once if this is its thread, and never if it has stopped."""
        if threading.get_ident() != self._loop_thread:
            with suppress(RuntimeError):
                self.loop.call_soon_threadsafe(call)
        elif self.loop.is_running():
            call()
