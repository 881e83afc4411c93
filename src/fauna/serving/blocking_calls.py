"""A session's calls for a program that has the database in its own process."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from functools import partial
from typing import Any

from fauna.errors import SqlError
from fauna.result import LocalInfile, Result
from fauna.serving.driver import Driver
from fauna.sqltypes import MustWait, Ticket


class BlockingCalls(Driver):
    """A call returns when it is done.  It runs and waits in the thread that made it, with no use for an event loop: so it does
    not matter whether the program has one, and Ctrl-C ends a wait."""

    def __init__(self) -> None:
        self._going_on: Callable[[], None] | None = None
        self._result: Result | LocalInfile | None = None

    def result(self, call: Callable[[], Result | LocalInfile]) -> Result | LocalInfile:
        """What `call` comes to, once its commit is on disk."""
        try:
            result = call()
        except MustWait as wait:
            result = self.waited(wait.ticket, call)
        if type(result) is Result and result.durable is not None:
            result.durable.wait()
            result.durable = None
        return result

    def waited(self, ticket: Ticket, call: Callable[[], Result | LocalInfile]) -> Result | LocalInfile:
        """What it comes to when it is called again, once the ticket is done."""
        self.wait_for(ticket, self.call, call, self._done)
        while self._going_on is not None:
            # From here, not from `wait_for`: a statement that waits for a thousand locks would be a thousand calls deep.
            going_on, self._going_on = self._going_on, None
            going_on()
        result, self._result = self._result, None
        assert result is not None
        return result

    def _done(self, result: Result | LocalInfile) -> None:
        self._result = result

    def work(self, call: Callable[[], Any], then: Callable[[Any], None]) -> None:
        """Here it may take as long as it takes."""
        self.call(call, then)

    def wait_for(self, ticket: Ticket, then: Callable[..., None], *args: Any) -> None:
        with contextlib.suppress(SqlError):  # the call that is made again is told
            ticket.wait()
        self._going_on = partial(then, *args)
