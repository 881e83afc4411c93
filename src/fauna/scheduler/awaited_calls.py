"""The session driver for asyncio tasks on a server's event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from fauna.errors import SqlError
from fauna.result import LocalInfile, Result
from fauna.scheduler.loop_driver import LoopDriver, Workers


class AwaitedCalls(LoopDriver):
    """A driver whose calls return futures. The next call may be made only when the previous future is done.

    end  closes the session in a worker thread; it is called once, when the session is no longer in use
    """

    def __init__(self, workers: Workers, interrupt: Callable[[], None], end: Callable[[], None]) -> None:
        super().__init__(workers)
        self._interrupt = interrupt
        self._end = end
        self._left = False
        self._coming: asyncio.Future[Any] = workers.loop.create_future()

    def result(self, execute: Callable[..., Result | LocalInfile]) -> asyncio.Future[Any]:
        """Return a future for the result of `execute(inline=…)`, which completes once the commit is durable."""
        return self._begun(self.run, execute, self._ran)

    def value(self, call: Callable[[], Any], *, quick: bool = False) -> asyncio.Future[Any]:
        """Return a future for a call other than a statement. A `quick` call need not run in a worker thread."""
        return self._begun(self.call if quick else self.work, call, self._done)

    def _begun(self, then: Callable[..., None], *args: Any) -> asyncio.Future[Any]:
        coming = self._coming = self.workers.loop.create_future()
        self.resume(then, *args)
        return coming

    def leave(self) -> None:
        """Interrupt any running call and end the session."""
        if self._left:
            return
        self._left = True
        self._coming.cancel()
        if self.working:
            self._interrupt()  # the session ends when the worker thread returns
        else:
            self.abandoned()

    def _ran(self, result: Result | LocalInfile) -> None:
        if isinstance(result, Result) and result.durable is not None:
            if not result.durable.done():
                self.wait_for(result.durable, self._ran, result)
                return
            result.durable.check()
        self._done(result)

    def _done(self, value: Any) -> None:
        if not self._coming.done():
            self._coming.set_result(value)

    def begin_wait(self) -> None:
        """Do nothing: the task that awaits the future is idle meanwhile."""

    def resume(self, then: Callable[..., None], *args: Any) -> None:
        if self._left:
            return
        try:
            then(*args)
        except Exception as problem:  # noqa: BLE001 (told to whoever awaits)
            if not self._coming.done():
                self._coming.set_exception(problem)

    def lost(self) -> bool:
        return self._left

    def abandoned(self) -> None:
        try:
            self.workers.submit(self._end)
        except SqlError:
            self._end()  # the worker threads are gone: the server is shutting down
