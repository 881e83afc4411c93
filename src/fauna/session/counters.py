"""What SHOW STATUS counts since the server started."""

from __future__ import annotations

import threading
from collections.abc import Callable
from dataclasses import dataclass

from fauna.errors import error


@dataclass(slots=True)
class Counters:
    """Written by the event loop alone, so without locks.

    questions         statements that clients sent: queries and executions of prepared ones
    connections       attempts to connect, refused ones too
    connections_max   the most that were open at once
    aborted_connects  attempts that did not come to a session
    aborted_clients   sessions whose client went without a word
    traffic           bytes received and sent since the start
    """

    questions: int = 0
    connections: int = 0
    connections_max: int = 0
    aborted_connects: int = 0
    aborted_clients: int = 0
    traffic: Callable[[], tuple[int, int]] = lambda: (0, 0)


class PreparedCount:
    """How many prepared statements all sessions have.  Safe to use from any thread."""

    def __init__(self) -> None:
        self._changing = threading.Lock()
        self.count = 0

    def one_more(self, limit: int) -> None:
        with self._changing:
            if self.count >= limit:
                raise error("MAX_PREPARED_STMT_COUNT", limit)
            self.count += 1

    def fewer(self, gone: int) -> None:
        with self._changing:
            self.count -= gone
