"""Injectable clocks: the system clock and a hybrid logical clock."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from time import monotonic, time_ns
from typing import Final, Protocol

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_BEHIND_US_MAX: Final = 10_000_000


class Clock(Protocol):
    def monotonic_s(self) -> float:
        """Return monotonic seconds; only differences are meaningful."""
        ...

    def utc_us(self) -> int:
        """Return microseconds since 1970-01-01 UTC."""
        ...


class SystemClock:
    __slots__ = ()

    def monotonic_s(self) -> float:
        return monotonic()

    def utc_us(self) -> int:
        return time_ns() // 1000


class HybridClock:
    """A hybrid logical clock (Kulkarni et al., 2014) in a single number. It is thread-safe.

    Its value is microseconds since 1970 UTC, or the previous value plus one if the system clock has not advanced or has gone
    back.

    commit_us  returns the time of a new commit: `next_us`, unless a ledger has replaced it to give its source's times
    record     called while the system clock is far behind, with its time, this clock's, and the time at which that was found
    """

    __slots__ = ("_behind_since_us", "_clock", "_last_us", "_lock", "commit_us", "record")

    def __init__(self, clock: Clock | None = None) -> None:
        self._clock: Clock = clock if clock is not None else SystemClock()
        self._last_us = 0
        self._behind_since_us = 0
        self._lock = threading.Lock()
        self.commit_us: Callable[[], int] = self.next_us
        self.record: Callable[[int, int, int], None] | None = None

    def next_us(self) -> int:
        """Return a unique time, later than all times returned or observed so far."""
        now_us = self._clock.utc_us()
        if self._last_us - now_us > _BEHIND_US_MAX:
            return self._next_while_behind_us()
        with self._lock:
            self._last_us = last_us = max(now_us, self._last_us + 1)
        return last_us

    def _next_while_behind_us(self) -> int:
        self.is_far_behind()
        with self._lock:
            now_us = self._clock.utc_us()
            self._last_us = last_us = max(now_us, self._last_us + 1)
            if self.record is not None:
                self.record(now_us, last_us, self._behind_since_us)
        return last_us

    def system_us(self) -> int:
        """Return the time of the system clock, which may be earlier than the latest commit."""
        return self._clock.utc_us()

    def observe(self, time_us: int) -> None:
        """Record an event at `time_us`, so that all times issued from now on are later."""
        with self._lock:
            self._last_us = max(self._last_us, time_us)

    def now_us(self) -> int:
        """Return the current time, which is never earlier than any time issued so far."""
        return max(self._clock.utc_us(), self._last_us)

    def statement_s(self) -> float:
        """Return the time of NOW() in seconds: `now_us`, or the system clock if that is far behind the latest commit."""
        now_us, last_us = self._clock.utc_us(), self._last_us
        if now_us < last_us and not self.is_far_behind():
            now_us = last_us
        return now_us / 1_000_000

    def is_out_of_order(self, time_us: int) -> bool:
        """Return whether `time_us` may be a reading of a system clock that is far behind. It would precede earlier commits."""
        return self.is_far_behind() and self._behind_since_us - 1_000_000 <= time_us <= self._clock.utc_us()

    def is_far_behind(self) -> bool:
        """Return whether the system clock is far behind the latest commit. The first time, log and record that."""
        with self._lock:
            now_us = self._clock.utc_us()
            if self._last_us - now_us <= _BEHIND_US_MAX:
                self._behind_since_us = 0
                return False
            if not 0 < self._behind_since_us <= now_us:
                self._behind_since_us = now_us
                logging.getLogger("fauna").warning(
                    "The system clock is behind the latest commit; commit times stay at %s UTC until the clock reaches it",
                    shown(self._last_us),
                )
                if self.record is not None:
                    with suppress(OSError):  # reads continue on a full disk
                        self.record(now_us, self._last_us, now_us)
            return True

    def has_come(self, time_us: int) -> bool:
        """Return whether `time_us` is not in the future."""
        return time_us <= self.now_us()


def shown(time_us: int) -> str:
    """Format a time as a DATETIME(6) in UTC."""
    try:
        return (_EPOCH + timedelta(microseconds=time_us)).strftime("%Y-%m-%d %H:%M:%S.%f")
    except OverflowError:
        return str(time_us)


def parsed_us(text: str) -> int:
    """Parse an ISO 8601 time, in UTC unless it has an offset, to microseconds since 1970; raise ValueError if it is invalid."""
    moment = datetime.fromisoformat(text)
    return (moment.replace(tzinfo=moment.tzinfo or UTC) - _EPOCH) // timedelta(microseconds=1)
