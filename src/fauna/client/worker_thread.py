"""The dedicated thread of an asynchronous connection, which keeps statements from blocking the event loop."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, ParamSpec, TypeVar

from fauna.link.exceptions import Error

Given = ParamSpec("Given")
Returned = TypeVar("Returned")


class WorkerThread:
    """A thread that runs calls one at a time, in order of submission.

    Connections cannot share a limited pool: every thread might wait for a lock whose owner is waiting for a thread.
    """

    def __init__(self) -> None:
        self._executor = ThreadPoolExecutor(1, "fauna-aio")
        self.interrupt: Callable[[], None] = lambda: None

    async def run(self, call: Callable[Given, Returned], /, *args: Given.args, **named: Given.kwargs) -> Returned:
        """Run `call` and return its result. If the task is cancelled, `interrupt` the statement and wait for it to end."""
        running = self._executor.submit(call, *args, **named)
        ended = asyncio.wrap_future(running)
        try:
            return await asyncio.shield(ended)
        except asyncio.CancelledError:
            if not running.cancel():
                await self._stop(ended)
            raise

    def begin(self, call: Callable[[], object]) -> None:
        """Submit a call without waiting for it."""
        self._executor.submit(call)

    async def _stop(self, ended: asyncio.Future[Any]) -> None:
        with contextlib.suppress(Error):  # if the server is unreachable, the statement ends by itself
            await asyncio.to_thread(self.interrupt)
        await asyncio.wait([ended])
        if not ended.cancelled():
            ended.exception()  # retrieve it: no caller is left to receive it

    def end(self) -> None:
        """Stop the thread once the submitted calls are done."""
        self._executor.shutdown(wait=False)
