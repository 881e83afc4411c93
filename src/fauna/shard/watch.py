"""How a statement is stopped from outside."""

from __future__ import annotations

import time
from collections.abc import Callable

from fauna.errors import SqlError, error


class Watch:
    """One per session; handed to every call that may run long.

    functions: how many stored functions the engine has called, which are not over: see `Postponed`
    waited: told for how many seconds a row's lock was waited for"""

    __slots__ = ("deadline_s", "functions", "interrupted", "stop_waiting", "waited")

    def __init__(self) -> None:
        self.interrupted = False
        self.functions = 0
        self.deadline_s = 0.0  # on time.monotonic(); 0: none
        self.stop_waiting: Callable[[], None] | None = None  # while a lock is waited for
        self.waited: Callable[[float], None] | None = None

    def interrupt(self) -> None:
        """Stop the running statement, or its wait for a lock, with error 1317.  Any thread may call it."""
        self.interrupted = True
        stop_waiting = self.stop_waiting
        if stop_waiting is not None:
            stop_waiting()

    def clear(self, *, max_statement_time_s: float = 0.0) -> None:
        """A new statement starts."""
        self.interrupted = False
        self.stop_waiting = None
        self.deadline_s = time.monotonic() + max_statement_time_s if max_statement_time_s else 0.0

    def stop_reason(self) -> SqlError | None:
        if self.interrupted:
            return error("QUERY_INTERRUPTED")
        if self.deadline_s and time.monotonic() > self.deadline_s:
            return error("STATEMENT_TIMEOUT")
        return None
