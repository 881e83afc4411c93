"""The times of a ledger's commits, which are on its source's clock."""

from __future__ import annotations

import threading
from typing import Final

from fauna.binlog.events import Begin
from fauna.session.instance.instance import Instance

_SECOND_US: Final = 1_000_000
_LATE_IN_SECOND_US: Final = 990_000  # leaves room for the later commits of that second
_PATIENCE_S: Final = 2.0


class Dating:
    """The giver of an instance's commit times, until `close`. They never go back, so a commit may get a later one than wanted.

    known_us    every commit of the source up to this time has been applied, and later commits get later times
    wanted_us   the time of the next commit
    checked_us  the latest time at which the source had no more than the applied commits
    """

    def __init__(self, instance: Instance) -> None:
        assert instance.past is not None
        self._clock, self.past, self._lock = instance.storage.clock, instance.past, threading.Lock()
        self.known_us = instance.storage.shards[0].time_us or self._clock.now_us()
        self.wanted_us = self.checked_us = 0
        self._record, self._clock.record = self._clock.record, None  # a source's clock that is ahead needs no mapping
        self._clock.commit_us, self.past.known_us, self.past.patience_s = self._commit_us, lambda: self.known_us, _PATIENCE_S

    @property
    def upcoming_us(self) -> int:
        return max(self.known_us + 1, self.wanted_us)

    def _commit_us(self) -> int:
        with self._lock:
            self.known_us = time_us = self.upcoming_us
        self._clock.observe(time_us)
        return time_us

    def reach(self, time_us: int) -> None:
        """Note that the source had no further commits at this time."""
        self._clock.observe(time_us)
        with self._lock:
            self.known_us, self.checked_us = max(self.known_us, time_us), time_us

    def date(self, group: Begin, now_us: int, duration_s: int = 0) -> None:
        """Choose the time of a group that has arrived. MariaDB logs only the second in which its last statement began."""
        logged_us = (group.time_s + duration_s) * _SECOND_US
        if group.commit_us:
            self.wanted_us = min(group.commit_us, now_us)
        elif now_us - self.checked_us < _SECOND_US:  # it has committed since then
            self.wanted_us = now_us
        elif logged_us <= now_us:  # otherwise its session has set a false timestamp
            self.wanted_us = min(logged_us + _LATE_IN_SECOND_US, now_us)

    def close(self) -> None:
        self._clock.commit_us, self._clock.record = self._clock.next_us, self._record
        self.past.known_us, self.past.patience_s = None, 0.0
