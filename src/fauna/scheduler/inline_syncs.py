"""Syncs on the event loop, for a client that has the loop to itself.

Handing a sync to another thread and back is a tenth to a third of a small write's CPU time. It is worth that only if the loop
has other clients to serve meanwhile.
"""

from __future__ import annotations

from collections import deque
from time import monotonic
from typing import Final

from fauna.sqltypes import Ticket

STREAK_MIN: Final = 16
SLOW_SYNC_S: Final = 0.01
PAUSE_TIMES: Final = 50  # slow syncs then take at most 2 % of the loop's time


class InlineSyncs:
    """The senders of the latest packets. Another client waits for at most one sync, and then ends a client's streak.

    received_from  notes the client of a packet
    """

    __slots__ = ("_resumes_s", "_senders", "received_from")

    def __init__(self) -> None:
        self._senders: deque[int] = deque(maxlen=STREAK_MIN)
        self._resumes_s = 0.0
        self.received_from = self._senders.append

    def is_alone(self, client: int) -> bool:
        return self._senders.count(client) == STREAK_MIN

    def sync(self, commit: Ticket) -> bool:
        """Make a commit durable in this thread, unless the disk was slow recently. Return whether it is done."""
        began_s = monotonic()
        if began_s < self._resumes_s:
            return False
        is_done = commit.sync_here()
        took_s = monotonic() - began_s
        if took_s > SLOW_SYNC_S:
            self._resumes_s = began_s + took_s * PAUSE_TIMES
        return is_done
