"""Replication lag in milliseconds: the age of the oldest transaction that a replica has received but not applied.

MariaDB's Seconds_Behind_Master has whole seconds, and is NULL while a fenced replica applies its backlog. The agent therefore
notes when it first sees each received position. These times come from one clock, so clock skew does not affect them.
"""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Mapping
from typing import Any, Final

from fauna.cluster.failover.gtid import position_of

# A replica that is at most this far behind counts as caught up. Under write load the lag is rarely 0.
CAUGHT_UP_MS: Final = 1000
_SAMPLES_MAX: Final = 1024


class ReplicationLag:
    """The lag of one server, from its rows of SHOW SLAVE STATUS. Any thread may use it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._unapplied: deque[tuple[int, float]] = deque()  # received positions, each with the time when it was first seen

    def note(self, status: Mapping[str, Any], applied: int, now_s: float | None = None) -> int | None:
        """Record an observation and return the lag, or None if the server neither replicates nor has anything left to apply."""
        now_s = time.monotonic() if now_s is None else now_s
        received = position_of(status.get("Gtid_IO_Pos"))
        with self._lock:
            waited_s = self._waited_s(received, applied, now_s)
        if status.get("Slave_SQL_Running") != "Yes" or received <= applied and status.get("Slave_IO_Running") != "Yes":
            return None
        # MariaDB's figure also covers the time before a transaction arrived. It is up to a second too high.
        reported_s = int(status.get("Seconds_Behind_Master") or 0) - 1
        return max(round(1000 * max(waited_s, reported_s)), int(received > applied))

    def _waited_s(self, received: int, applied: int, now_s: float) -> float:
        samples = self._unapplied
        while samples and samples[0][0] <= applied:
            samples.popleft()
        while samples and samples[-1][0] > received:  # the relay log was discarded
            samples.pop()
        if received > applied and (not samples or samples[-1][0] < received):
            if len(samples) >= _SAMPLES_MAX:
                samples = self._unapplied = deque(list(samples)[::2])
            samples.append((received, now_s))
        return now_s - samples[0][1] if samples else 0.0
