"""How a statement is stopped from outside, and tells what it has taken."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

from fauna.answer.effort import Effort
from fauna.errors import SqlError, error


class Watch:
    """One per session; handed to every call that may run long.

    functions: how many stored functions the engine has called, which are not over: see `Postponed`
    waited: told for how many seconds a row's lock was waited for
    effort: of the running statement, or the last; `worked` is told when the next one starts
    counts_effort: else it would tell of rows that the session may not see"""

    __slots__ = (
        "_adding", "counts_effort", "deadline_s", "effort", "functions", "interrupted", "stop_waiting", "waited", "worked",
    )  # fmt: skip

    def __init__(self) -> None:
        self.interrupted = False
        self.functions = 0
        self.deadline_s = 0.0  # on time.monotonic(); 0: none
        self.stop_waiting: Callable[[], None] | None = None  # while a lock is waited for
        self.waited: Callable[[float], None] | None = None
        self._adding = threading.RLock()  # the collector may close a forgotten result in a thread that has it
        self.counts_effort = True
        self.effort: Effort | None = None
        self.worked: Callable[[Effort], None] | None = None

    def interrupt(self) -> None:
        """Stop the running statement, or its wait for a lock, with error 1317.  Any thread may call it."""
        self.interrupted = True
        stop_waiting = self.stop_waiting
        if stop_waiting is not None:
            stop_waiting()

    def clear(self, *, max_statement_time_s: float = 0.0) -> None:
        """A new statement starts."""
        if self.effort is not None:
            self.tell_effort()
        self.interrupted = False
        self.stop_waiting = None
        self.deadline_s = time.monotonic() + max_statement_time_s if max_statement_time_s else 0.0

    def add_effort(self, more: Effort) -> None:
        """From any thread: shards are read at the same time."""
        if not self.counts_effort:
            return
        with self._adding:
            effort = self.effort
            self.effort = more if effort is None else effort.plus(more)

    def tell_effort(self) -> None:
        effort, self.effort = self.effort, None
        if effort is not None and self.worked is not None:
            self.worked(effort)

    def stop_reason(self) -> SqlError | None:
        if self.interrupted:
            return error("QUERY_INTERRUPTED")
        if self.deadline_s and time.monotonic() > self.deadline_s:
            return error("STATEMENT_TIMEOUT")
        return None
