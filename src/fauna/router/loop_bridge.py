"""Calls from worker threads into the query node's event loop, and the execution of `rowstore.steps` on that loop."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, Final, NoReturn

from fauna.errors import error
from fauna.rowstore.steps import Request, Steps, finish, raise_
from fauna.sqltypes import MustMove

_POLL_INTERVAL_S: Final = 0.25
_UNWATCHED_S: Final = 0.05  # the time for which a request with `on_wait` is awaited without a thread


class Call[Given]:
    """Work on the event loop, as a `rowstore.steps.Request`. A bare lock costs much less than a `concurrent.futures.Future`."""

    def __init__(self, loop: asyncio.AbstractEventLoop, on_wait: Callable[[], None] | None = None) -> None:
        self.on_done: Callable[[], None] | None = None
        self.on_wait = on_wait
        self.is_done = False
        self._loop = loop
        self._outcome: Callable[[], Given]
        self._task: asyncio.Task[Any]
        self._running = threading.Lock()
        self._running.acquire()

    def after(self, work: Coroutine[Any, Any, Any], then: Callable[[Callable[[], Any]], None]) -> None:
        """Run a coroutine, and give `then` the function that returns its result or raises its error."""
        self._task = self._loop.create_task(work)
        self._task.add_done_callback(lambda task: then(_shut_down if task.cancelled() else task.result))

    def end(self, outcome: Callable[[], Given]) -> None:
        """End the call.  `result` calls `outcome`, in the thread that has waited."""
        self._outcome, self.is_done = outcome, True
        self._running.release()
        on_done, self.on_done = self.on_done, None
        if on_done is not None:
            on_done()

    def result(self) -> Given:
        while not self.is_done:
            if not self._loop.is_running():
                raise error("SERVER_SHUTDOWN")
            if not self._running.acquire(timeout=_POLL_INTERVAL_S) and self.on_wait is not None:
                self.on_wait()
        return self._outcome()


def _shut_down() -> NoReturn:
    raise error("SERVER_SHUTDOWN")


class LoopSteps[Given]:
    """The execution of steps on the event loop, for as long as they do not block.

    then  gets a function that returns their result or raises their error, and whether that function has to run in a thread
    """

    def __init__(
        self, loop: asyncio.AbstractEventLoop, steps: Steps[Given], then: Callable[[Callable[[], Given], bool], None]
    ) -> None:
        self._loop = loop
        self._steps = steps
        self._then = then
        self._timer: asyncio.TimerHandle | None = None

    def advance(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        try:
            while (request := next(self._steps)) is not None and request.is_done:
                pass
        except StopIteration as end:
            value = end.value
            self._then(lambda: value, False)
        except Exception as problem:  # noqa: BLE001 (raised by the function)
            self._then(partial(raise_, problem), False)
        else:
            self._await(request)

    def _await(self, request: Request | None) -> None:
        if request is None:
            self._move(None)
            return
        request.on_done = self.advance
        if request.on_wait is not None:
            self._timer = self._loop.call_later(_UNWATCHED_S, self._move, request)

    def _move(self, request: Request | None) -> None:
        if request is not None:
            request.on_done = None
        self._then(partial(finish, self._steps), True)


class LoopBridge:
    """The bridge to the event loop on which it is created."""

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()
        self._loop_thread = threading.get_ident()

    def must_be_in_thread(self) -> None:
        if threading.get_ident() == self._loop_thread:
            raise MustMove

    def wait_for[Given](self, work: Callable[[], Coroutine[Any, Any, Given]], on_wait: Callable[[], None] | None = None) -> Given:
        """Run a coroutine on the event loop, and block until it ends. Raise MustMove on the loop itself.

        on_wait  is called in this thread a few times per second meanwhile"""
        self.must_be_in_thread()
        call: Call[Given] = Call(self.loop, on_wait)

        async def run() -> Given:
            return await work()

        self.soon(lambda: call.after(run(), call.end))
        return call.result()

    def complete[Given](self, steps: Steps[Given]) -> Given:
        """Run steps to their end, on the event loop as far as possible, which spares each request two changes of thread.

        Raise MustMove on the loop itself."""
        self.must_be_in_thread()
        call: Call[Given] = Call(self.loop)
        self.soon(LoopSteps(self.loop, steps, lambda rest, blocks: call.end(rest)).advance)
        return call.result()

    def soon(self, call: Callable[[], object]) -> None:
        """Call a function on the event loop: at once if this is its thread, and never if it has stopped."""
        if threading.get_ident() != self._loop_thread:
            with suppress(RuntimeError):
                self.loop.call_soon_threadsafe(call)
        elif self.loop.is_running():
            call()
