"""Cancellation, limits and statistics of a running statement."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import Final

from fauna.errors import SqlError, error
from fauna.metrics.engine_counters import StatementStats
from fauna.shard.process_memory import used_bytes

_MEASURED_BYTES: Final = 4 << 20  # handled between two measurements of the process
_GROWTH_PER_BYTE: Final = 8  # at most; growth beyond that is another statement's
_COPIES_OF_LISTED: Final = 4  # of a value in a select list or an argument list, on its way from SQLite to a function or a client


class Watch:
    """A session's cancellation token, passed to every call that may run long.

    waited        called with the seconds spent waiting for a row lock
    stats         those of the running or latest statement; passed to `worked` when the next one starts
    counts_stats  false if the statistics would reveal rows that the session may not see
    memory_max    max_statement_memory, in bytes; 0 for no limit
    is_used       a statement that has neither waited nor had a time limit has left something to `clear`
    progress      the state and the percentage that the process list shows during long work
    must_yield    tells whether the running work should stop as if interrupted; the code that sets it handles the error
    """

    __slots__ = (
        "_adding", "counts_stats", "deadline_s", "stats", "interrupted", "stop_waiting", "waited", "worked",
        "_held", "_lists", "_unmeasured", "_used", "memory_max", "must_yield", "is_used", "progress",
    )  # fmt: skip

    def __init__(self, memory_max: int = 0) -> None:
        self.memory_max = memory_max
        self._held = 0  # bytes held by the running statement
        self._lists: dict[tuple[int, int], tuple[int, int]] | None = None  # (thread, list) -> (last position, bytes so far)
        self._unmeasured = 0
        self._used = 0  # process memory at the last measurement; 0: none in this statement
        self.interrupted = self.is_used = False
        self.must_yield: Callable[[], bool] | None = None
        self.progress: tuple[str, float] | None = None
        self.deadline_s = 0.0  # on time.monotonic(); 0: none
        self.stop_waiting: Callable[[], None] | None = None  # while a lock is waited for
        self.waited: Callable[[float], None] | None = None
        self._adding = threading.RLock()  # reentrant: the garbage collector may close a result while it is held
        self.counts_stats = True
        self.stats: StatementStats | None = None
        self.worked: Callable[[StatementStats], None] | None = None

    @staticmethod
    def ending_in(seconds: float) -> Watch:
        """Return a watch that stops a wait after that time, with error 1969."""
        watch = Watch()
        watch.deadline_s = time.monotonic() + seconds
        return watch

    def capped(self, wait_s: float) -> float:
        """Return a timeout, shortened to the time that max_statement_time leaves the statement."""
        return max(0.0, min(wait_s, self.deadline_s - time.monotonic())) if self.deadline_s else wait_s

    def interrupt(self) -> None:
        """Stop the running statement, or its wait for a lock, with error 1317.  Any thread may call it."""
        self.interrupted = self.is_used = True
        stop_waiting = self.stop_waiting
        if stop_waiting is not None:
            stop_waiting()

    def clear(self, *, max_statement_time_s: float = 0.0) -> None:
        """Reset the state for a new statement."""
        if self.stats is not None:
            self.report_stats()
        self.is_used = self.interrupted = False
        self.stop_waiting = None
        self._held = self._unmeasured = self._used = 0
        self._lists = None
        self.deadline_s = time.monotonic() + max_statement_time_s if max_statement_time_s else 0.0

    def add_stats(self, more: StatementStats) -> None:
        """Add statistics. Thread-safe, because shards are read concurrently."""
        if not self.counts_stats:
            return
        with self._adding:
            stats = self.stats
            self.is_used = True
            self.stats = more if stats is None else stats.plus(more)

    def report_stats(self) -> None:
        stats, self.stats = self.stats, None
        if stats is not None and self.worked is not None:
            self.worked(stats)

    def stop_reason(self) -> SqlError | None:
        if self.interrupted or self.must_yield is not None and self.must_yield():
            return error("QUERY_INTERRUPTED")
        if self.deadline_s and time.monotonic() > self.deadline_s:
            return error("STATEMENT_TIMEOUT")
        return None

    def handled(self, size: int) -> None:
        """Count bytes that the statement has made or read. Raise if it must stop or holds too much memory.

        Frees are not reported, so a statement is charged with the process's growth, as far as its values explain it.
        """
        reason = self.stop_reason()
        self._unmeasured, self.is_used = self._unmeasured + size, True
        if reason is None and self._unmeasured >= _MEASURED_BYTES and self.memory_max:
            before, self._used = self._used, used_bytes()
            if before:
                self._held = max(self._held + min(self._used - before, self._unmeasured * _GROWTH_PER_BYTE), 0)
            self._unmeasured = 0
            reason = self.memory_error(0)
        if reason is not None:
            raise reason

    def listed(self, number: int, place: int, size: int) -> None:
        """Count a long item of a select list or an argument list.  Raise error 1041 if copying the list needs too much memory.

        Items arrive in their order, so a position that does not increase starts the next row or call."""
        if self._lists is None:
            self._lists, self.is_used = {}, True
        key = threading.get_ident(), number
        last, total = self._lists.get(key, (-1, 0))
        total = total + size if place > last else size
        self._lists[key] = place, total
        reason = self.memory_error(total * _COPIES_OF_LISTED - self._held)  # `_held` may already include the items
        if reason is not None:
            raise reason

    def memory_error(self, more: int) -> SqlError | None:
        """Return error 1041 if the statement cannot have `more` bytes besides what it holds."""
        if not self.memory_max or self._held + more <= self.memory_max:
            return None
        return error("OUT_OF_RESOURCES", f"the statement needs more than max_statement_memory ({self.memory_max} bytes)")
