"""Commit progress on a primary, which tells a slow disk or replica from one that has failed.

A large transaction holds up all other commits while the primary writes it to the binlog and a replica receives it. Both show
as growth of a log file, which can be observed without SQL, so also while the server's log mutexes are held.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from fauna.cluster.mariadb.sql import Acknowledgements

# Replicas count as lost after commits have waited this long without any sign that one is receiving.
UNHEARD_S: Final = 3.0
# A log that has not grown for this long is stuck. Syncing a large transaction takes seconds and shows no growth.
STALLED_S: Final = 10.0
BINLOG: Final = "binlog"
RELAY_LOG: Final = "relay"


def end_of_log(data: Path, log: str) -> str:
    """Return the name and size of the log's newest file, or "" if it has none."""
    try:
        name = (data / f"{log}.index").read_text().split()[-1]
        return f"{name}:{(data / name).stat().st_size}"
    except OSError, IndexError:
        return ""


class CommitProgress:
    """The times of the latest signs of progress, on the monotonic clock. It does no I/O."""

    def __init__(self) -> None:
        self._heard = 0
        self._waiting_since_s = float("inf")  # since when commits have waited without any acknowledgement
        self._receiving_s = float("-inf")
        self._written_s = 0.0
        self._end = ""

    def listeners(self, counters: Acknowledgements, now_s: float) -> int:
        """Count the acknowledging replicas. A frozen replica stays connected but does not count."""
        if not counters.waiting:
            self._waiting_since_s = float("inf")
        elif counters.heard != self._heard or self._waiting_since_s > now_s:
            self._waiting_since_s = now_s
        if counters.waiting or counters.heard != self._heard:
            self._written_s = now_s
        self._heard = counters.heard
        return counters.listeners if now_s < max(self._waiting_since_s, self._receiving_s) + UNHEARD_S else 0

    def waited_s(self, now_s: float) -> float:
        """Return for how long commits have been waiting without any acknowledgement."""
        return max(now_s - self._waiting_since_s, 0.0)

    def note_receiving(self, now_s: float) -> None:
        """Record that a replica is still receiving."""
        self._receiving_s = now_s

    def note_written(self, now_s: float) -> None:
        """Record that the server has committed, or has just become writable."""
        self._written_s = now_s

    def is_writing(self, end_of_binlog: str, now_s: float) -> bool:
        """Return whether the server's disk still works, although a commit has timed out."""
        if end_of_binlog != self._end:
            self._end, self._written_s = end_of_binlog, now_s
        return now_s < self._written_s + STALLED_S
