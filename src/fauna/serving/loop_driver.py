"""Drives a session's calls from an event loop that many clients share: long ones in worker threads, and waiting for none."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any, Protocol

from fauna.result import Result
from fauna.serving.driver import Driver
from fauna.sqltypes import MustWait, Ticket


class Workers(Protocol):
    """The threads of a server, and the way back to its loop."""

    loop: asyncio.AbstractEventLoop

    def submit(self, work: Callable[..., None], *args: Any) -> None:
        """Run `work` in a worker thread; it posts its own outcome."""
        ...

    def post(self, callback: Callable[[], None]) -> None:
        """Have the loop call `callback`; from any thread."""
        ...

    def when_done(self, ticket: Ticket, callback: Callable[[], None]) -> None:
        """Have the loop call `callback` when the ticket is done; from the loop."""
        ...


class LoopDriver(Driver):
    """working  a worker thread has the session: whoever wants to end it has to interrupt it, and is told by `abandoned`"""

    def __init__(self, workers: Workers) -> None:
        self.workers = workers
        self.working = False

    # --- what whoever drives says ------------------------------------------------------------------------------------

    def begin_wait(self) -> None:
        """The command goes on later: nothing else of this client's is to run meanwhile."""
        raise NotImplementedError

    def resume(self, then: Callable[..., None], *args: Any) -> None:
        """On the loop again: `then(*args)`, and what it raises is the command's failure."""
        raise NotImplementedError

    def lost(self) -> bool:
        """Whether the client has gone."""
        raise NotImplementedError

    def abandoned(self) -> None:
        """The client had gone while a worker thread had the session; now it is ours again."""
        raise NotImplementedError

    # --- waiting -----------------------------------------------------------------------------------------------------

    def work(self, call: Callable[[], Any], then: Callable[[Any], None]) -> None:
        """Run `call` in a worker thread, then `then(value)` on the loop."""
        self.begin_wait()
        self.working = True
        self.workers.submit(self._in_thread, call, then)

    def _in_thread(self, call: Callable[[], Any], then: Callable[[Any], None]) -> None:
        post = self.workers.post
        try:
            value = call()
        except MustWait as wait:
            post(partial(self._back, self.wait_for, wait.ticket, self.work, call, then))
        except BaseException as problem:  # noqa: BLE001 (raised again on the loop)
            post(partial(self._back, raise_, problem))
        else:
            post(partial(self._back, then, value))

    def _back(self, then: Callable[..., None], *args: Any) -> None:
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
