"""The session driver, which runs a session's calls to completion without executing any part twice.

A quick call that need not wait is a plain call. Four things make it continue later:

    MustMove              the call is repeated where it may take long: `work`
    MustWait              the call is repeated when the ticket is done: `wait_for`
    Result.durable        the result is reported when the commit is durable
    rows not in memory    they are fetched in batches, as the client reads them

Subclasses differ in how they wait. A server's event loop serves other clients meanwhile (`loop_driver`, and `awaited_calls`
for tasks). A program that embeds the database blocks (`blocking_calls`).
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from fauna.sqltypes import MustMove, MustWait, Ticket


class Driver:
    """The driver of one session, which runs one call at a time."""

    def run(self, execute: Callable[..., Any], then: Callable[[Any], None]) -> None:
        """Run `execute(inline=…)` inline or in a worker, then call `then(result)`. The commit may not be durable yet."""
        try:
            result = execute(inline=True)
        except MustMove:
            self.work(partial(execute, inline=False), then)
        except MustWait as wait:
            self.wait_for(wait.ticket, self.run, execute, then)
        else:
            then(result)

    def call(self, call: Callable[[], Any], then: Callable[[Any], None]) -> None:
        """Run a call that has no `inline` argument. Like a statement, it may raise MustWait or MustMove."""
        try:
            value = call()
        except MustMove:
            self.work(call, then)
        except MustWait as wait:
            self.wait_for(wait.ticket, self.call, call, then)
        else:
            then(value)

    def work(self, call: Callable[[], Any], then: Callable[[Any], None]) -> None:
        """Run `call` where it may take long, then `then(value)`."""
        raise NotImplementedError

    def wait_for(self, ticket: Ticket, then: Callable[..., None], *args: Any) -> None:
        """Call `then(*args)` when the ticket is done, even if it failed: the repeated call raises the error and undoes the
        statement.
        """
        raise NotImplementedError
