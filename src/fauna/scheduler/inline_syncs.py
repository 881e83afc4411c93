"""Syncs on the event loop, for a client that has the loop to itself.

Handing a sync to another thread and back is a tenth to a third of a small write's CPU time. It is worth that only if the loop
has other clients to serve meanwhile.
"""

from __future__ import annotations

from time import monotonic
from typing import Final

from fauna.sqltypes import Ticket

STREAK_MIN: Final = 16
SLOW_SYNC_S: Final = 0.01
PAUSE_TIMES: Final = 50  # slow syncs then take at most 2 % of the loop's time


class InlineSyncs:
    """The streak of packets from one client. Another client waits for at most one sync, and then ends the streak."""

    __slots__ = ("_client", "_resumes_s", "_streak")

    def __init__(self) -> None:
        self._client = self._streak = 0
        self._resumes_s = 0.0

    def received_from(self, client: int) -> None:
        if client == self._client:
            self._streak += 1
        else:
            self._client, self._streak = client, 1

    def sync_if_alone(self, client: int, commit: Ticket) -> None:
        """Make a commit durable in this thread, unless other clients are active or the disk was slow recently."""
        if client != self._client or self._streak < STREAK_MIN:
            return
        began_s = monotonic()
        if began_s >= self._resumes_s:
            commit.sync_here()
            took_s = monotonic() - began_s
            if took_s > SLOW_SYNC_S:
                self._resumes_s = began_s + took_s * PAUSE_TIMES
