"""The session driver for a program that embeds the database."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from functools import partial
from typing import Any

from fauna.errors import SqlError
from fauna.result import LocalInfile, Result
from fauna.scheduler.driver import Driver
from fauna.sqltypes import MustWait, Ticket


class BlockingCalls(Driver):
    """A driver whose calls block until they are done.

    A call runs and waits in the calling thread. It works with or without an event loop, and Ctrl-C interrupts a wait.
    """

    def __init__(self) -> None:
        self._going_on: Callable[[], None] | None = None
        self._result: Result | LocalInfile | None = None

    def result(self, call: Callable[[], Result | LocalInfile]) -> Result | LocalInfile:
        """Return the result of `call` once its commit is durable."""
        try:
            result = call()
        except MustWait as wait:
            result = self.waited(wait.ticket, call)
        if type(result) is Result and result.durable is not None:
            result.durable.wait()
            result.durable = None
        return result

    def waited(self, ticket: Ticket, call: Callable[[], Result | LocalInfile]) -> Result | LocalInfile:
        """Wait for the ticket, then repeat `call` and return its result."""
        self.wait_for(ticket, self.call, call, self._done)
        while self._going_on is not None:
            # Loop here instead of recursing from `wait_for`, because a statement may wait for thousands of locks.
            going_on, self._going_on = self._going_on, None
            going_on()
        result, self._result = self._result, None
        assert result is not None
        return result

    def _done(self, result: Result | LocalInfile) -> None:
        self._result = result

    def work(self, call: Callable[[], Any], then: Callable[[Any], None]) -> None:
        """Run `call` in this thread, where it may take as long as it needs."""
        self.call(call, then)

    def wait_for(self, ticket: Ticket, then: Callable[..., None], *args: Any) -> None:
        with contextlib.suppress(SqlError):  # the repeated call raises the error
            ticket.wait()
        self._going_on = partial(then, *args)
