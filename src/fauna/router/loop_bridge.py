"""Calls from worker threads into the query node's event loop."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, Final, Generic, TypeVar

from fauna.errors import error
from fauna.sqltypes import MustMove

_LOOK_S: Final = 0.25
Given = TypeVar("Given")


class Call(Generic[Given]):
    """A coroutine that a worker thread waits for. A bare lock costs much less than a `concurrent.futures.Future`."""

    def __init__(self, loop: asyncio.AbstractEventLoop, work: Callable[[], Coroutine[Any, Any, Given]]) -> None:
        self._loop = loop
        self._work = work
        self._task: asyncio.Task[Given]
        self._running = threading.Lock()
        self._running.acquire()

    def begin(self) -> None:
        self._task = self._loop.create_task(self._run())
        self._task.add_done_callback(lambda _: self._running.release())

    async def _run(self) -> Given:
        return await self._work()

    def result(self, on_wait: Callable[[], None] | None) -> Given:
        while self._loop.is_running():
            if self._running.acquire(timeout=_LOOK_S):
                if self._task.cancelled():
                    break
                return self._task.result()
            if on_wait is not None:
                on_wait()
        raise error("SERVER_SHUTDOWN")


class LoopBridge:
    """The bridge to the event loop on which it is created."""

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()
        self._loop_thread = threading.get_ident()

    def wait_for(self, work: Callable[[], Coroutine[Any, Any, Given]], on_wait: Callable[[], None] | None = None) -> Given:
        """Run a coroutine on the event loop, and block until it ends. Raise MustMove on the loop itself.

        on_wait  is called in this thread a few times per second meanwhile"""
        return self.start(work).result(on_wait)

    def start(self, work: Callable[[], Coroutine[Any, Any, Given]]) -> Call[Given]:
        """Start a coroutine on the event loop. Raise MustMove on the loop itself."""
        if threading.get_ident() == self._loop_thread:
            raise MustMove
        call = Call(self.loop, work)
        self.soon(call.begin)
        return call

    def soon(self, call: Callable[[], object]) -> None:
        """Call a function on the event loop: at once if this is its thread, and never if it has stopped."""
        if threading.get_ident() != self._loop_thread:
            with suppress(RuntimeError):
                self.loop.call_soon_threadsafe(call)
        elif self.loop.is_running():
            call()
