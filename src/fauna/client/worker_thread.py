"""The dedicated thread of an asynchronous connection, which keeps statements from blocking the event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from fauna.link.exceptions import InterfaceError


class WorkerThread:
    """A thread that runs calls one at a time, in order of submission.

    Connections cannot share a limited pool: every thread might wait for a lock whose owner is waiting for a thread.
    """

    def __init__(self) -> None:
        self._executor = ThreadPoolExecutor(1, "fauna-aio")
        self.interrupt: Callable[[], None] = lambda: None
        self.is_running = True
        self._is_stopping = False

    async def run[Returned, **Given](
        self, call: Callable[Given, Returned], /, *args: Given.args, **named: Given.kwargs
    ) -> Returned:
        """Run `call` and return its result. If the task is cancelled, `interrupt` the statement and wait for it to end."""
        self.refuse_if_ended()
        running = self._executor.submit(call, *args, **named)
        ended = asyncio.wrap_future(running)
        try:
            await asyncio.wait([ended])  # `shield` would log the error of an interrupted statement
        except asyncio.CancelledError:
            if not running.cancel():
                await self._stop(ended)
            raise
        return ended.result()

    def refuse_if_ended(self) -> None:
        """Raise InterfaceError after `end`."""
        if not self.is_running:
            raise InterfaceError(0, "the connection is closed, or was returned to its pool")

    async def finish[Returned, **Given](
        self, call: Callable[Given, Returned], /, *args: Given.args, **named: Given.kwargs
    ) -> Returned:
        """Run a clean-up to its end. A cancellation takes effect only afterwards."""
        ended = asyncio.wrap_future(self._executor.submit(call, *args, **named))
        if await _outlast_cancellation(ended):
            raise asyncio.CancelledError
        return ended.result()

    def begin(self, call: Callable[[], object]) -> None:
        """Submit a call without waiting for it."""
        self._executor.submit(call)

    async def _stop(self, ended: asyncio.Future[Any]) -> None:
        """Wait for the interrupt too, so that it cannot reach a later statement. If it fails, the statement ends by itself."""
        if self.is_running:
            self._is_stopping = True
            self.begin(lambda: setattr(self, "_is_stopping", False))  # runs once the cancelled call has ended
        await _outlast_cancellation(asyncio.get_running_loop().run_in_executor(None, self.interrupt))
        await _outlast_cancellation(ended)

    def until_cancelled[Returned](self, items: Iterable[Returned]) -> Iterator[Returned]:
        """Yield the items to a call that runs several statements; an interrupt between two of them would be lost."""
        for item in items:
            if self._is_stopping:
                raise InterruptedError("the task was cancelled")
            yield item

    def end(self) -> None:
        """Stop the thread once the submitted calls are done."""
        self.is_running = False
        self._executor.shutdown(wait=False)


async def _outlast_cancellation(future: asyncio.Future[Any]) -> bool:
    """Wait until the future is done, and return whether the task was cancelled meanwhile."""
    was_cancelled = False
    while not future.done():
        try:
            await asyncio.wait([future])
        except asyncio.CancelledError:
            was_cancelled = True
    if not future.cancelled():
        future.exception()  # retrieve it, because a cancelled caller does not
    return was_cancelled
