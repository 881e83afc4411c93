"""Back-pressure on writers while the replicas lag (see `cluster.failover.replica_monitor`).

Between two write transactions, a session pauses for the group's throttle times the duration of the earlier one. A bulk load
therefore pauses for long and an occasional small write not at all. No statement fails because of the throttle.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from time import monotonic
from typing import Final

PAUSE_S_MAX: Final = 30.0
_WEIGHT: Final = 0.1  # of the latest transaction in the moving average


@dataclass(slots=True)
class WritePace:
    """The recent writes of one session.

    open_s   the time spent on writes in the current transaction
    last_s   that of the last finished one; None before the first
    ended_s  when it ended
    """

    open_s: float = 0.0
    last_s: float | None = None
    ended_s: float = 0.0


class Throttle:
    """The write throttle of a query node.

    factor   returns the group's throttle; 0 while the replicas keep up
    changed  waits until the group changes, for at most the given seconds
    """

    def __init__(self, factor: Callable[[], int], changed: Callable[[float], Awaitable[None]]) -> None:
        self.factor = factor
        self._changed = changed
        self._typical_s = 0.0

    def charge(self, pace: WritePace, began_s: float, *, in_transaction: bool) -> None:
        """Account for a write or commit that has just returned."""
        now_s = monotonic()
        pace.open_s += now_s - began_s
        if not in_transaction:
            self._typical_s += (pace.open_s - self._typical_s) * _WEIGHT
            pace.open_s, pace.last_s, pace.ended_s = 0.0, pace.open_s, now_s

    def pause_s(self, pace: WritePace) -> float:
        """Return how long the session's next write must still wait. A transaction that has written holds locks, so it goes on."""
        factor = self.factor()
        if not factor or pace.open_s:
            return 0.0
        if pace.last_s is None:  # otherwise clients that connect for each transaction would never wait
            pace.last_s, pace.ended_s = self._typical_s, monotonic()
        return max(pace.ended_s + min(factor * pace.last_s, PAUSE_S_MAX) - monotonic(), 0.0)

    async def wait(self, pace: WritePace) -> None:
        while pause_s := self.pause_s(pace):
            await self._changed(pause_s)
