"""Runs a session's calls for whoever has them to make, and nothing of it twice.

A call that is quick and need not wait is a plain call.  Four things make it go on later:

    MustMove              the same call where it may take long: `work`
    MustWait              the same call when the ticket is done: `wait_for`
    Result.durable        the answer is told when the commit is on disk
    rows not in memory    batch by batch, as the client takes them

How one waits is what differs.  A server's loop goes on with other clients: `loop_driver`, and for its tasks `awaited_calls`.  A
program that has the database in its own process stands still: `blocking_calls`.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from fauna.sqltypes import MustMove, MustWait, Ticket


class Driver:
    """The calls of one session, one at a time."""

    def run(self, execute: Callable[..., Any], then: Callable[[Any], None]) -> None:
        """Run `execute(inline=…)` wherever it can run, then `then(result)`; its commit may not be on disk yet."""
        try:
            result = execute(inline=True)
        except MustMove:
            self.work(partial(execute, inline=False), then)
        except MustWait as wait:
            self.wait_for(wait.ticket, self.run, execute, then)
        else:
            then(result)

    def call(self, call: Callable[[], Any], then: Callable[[Any], None]) -> None:
        """A call that does not ask where it runs: it may wait or move like a statement."""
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
        """`then(*args)` when the ticket is done, also when it has failed: who called is told by the call that is made again, and
        that undoes the statement."""
        raise NotImplementedError
