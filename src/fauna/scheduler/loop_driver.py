"""The session driver for a shared event loop: long calls run in worker threads, and the loop never blocks."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any, Protocol

from fauna.result import Result
from fauna.scheduler.driver import Driver
from fauna.sqltypes import MustWait, Ticket


class Workers(Protocol):
    """The worker threads of a server, and the means to call back into its event loop."""

    loop: asyncio.AbstractEventLoop

    def submit(self, work: Callable[..., None], *args: Any) -> None:
        """Run `work` in a worker thread; it posts its own outcome."""
        ...

    def post(self, callback: Callable[[], None]) -> None:
        """Schedule `callback` on the loop. This may be called from any thread."""
        ...

    def when_done(self, ticket: Ticket, callback: Callable[[], None]) -> None:
        """Schedule `callback` on the loop for when the ticket is done. Call this from the loop."""
        ...


class LoopDriver(Driver):
    """A driver that runs on an event loop.

    working  a worker thread is using the session; to end it, interrupt it and wait for `abandoned`
    """

    def __init__(self, workers: Workers) -> None:
        self.workers = workers
        self.working = False

    # --- hooks for subclasses ---

    def begin_wait(self) -> None:
        """Mark the command as suspended, so that no other command of this client runs meanwhile."""
        raise NotImplementedError

    def resume(self, then: Callable[..., None], *args: Any) -> None:
        """Call `then(*args)` back on the loop; an exception from it fails the command."""
        raise NotImplementedError

    def lost(self) -> bool:
        """Return whether the client has disconnected."""
        raise NotImplementedError

    def abandoned(self) -> None:
        """Handle a session that a worker thread has released after its client disconnected."""
        raise NotImplementedError

    # --- waiting -----------------------------------------------------------------------------------------------------

    def work(self, call: Callable[[], Any], then: Callable[[Any], None]) -> None:
        """Run `call` in a worker thread, then `then(value)` on the loop."""
        self.begin_work()
        self.workers.submit(self._in_thread, call, then)

    def begin_work(self) -> None:
        """Suspend the command, and keep the session open until `end_work` even if the client disconnects."""
        self.begin_wait()
        self.working = True

    def _in_thread(self, call: Callable[[], Any], then: Callable[[Any], None]) -> None:
        post = self.workers.post
        try:
            value = call()
        except MustWait as wait:
            post(partial(self.end_work, self.wait_for, wait.ticket, self.work, call, then))
        except BaseException as problem:  # noqa: BLE001 (raised again on the loop)
            post(partial(self.end_work, raise_, problem))
        else:
            post(partial(self.end_work, then, value))

    def end_work(self, then: Callable[..., None], *args: Any) -> None:
        """Resume the command with `then(*args)`, or end the session of a client that is gone."""
        self.working = False
        if self.lost():
            close_results(args)
            self.abandoned()
        else:
            self.resume(then, *args)

    def wait_for(self, ticket: Ticket, then: Callable[..., None], *args: Any) -> None:
        self.begin_wait()
        self.workers.when_done(ticket, partial(self.resume, then, *args))


def raise_(problem: BaseException) -> None:
    raise problem


def close_results(values: tuple[Any, ...]) -> None:
    """Close the results that a thread brought back for a client that is gone."""
    for value in values:
        if isinstance(value, tuple):
            close_results(value)
        elif isinstance(value, Result):
            value.close()
