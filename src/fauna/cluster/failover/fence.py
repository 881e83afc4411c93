"""Until when a door is open, and for whom: what the agent decides, and the door asks at each packet."""

from __future__ import annotations

import threading
from typing import Final

from fauna.errors import SqlError
from fauna.operating_system import boottime_s

_READ_ONLY: Final = 1290
_CLOSED: Final = 1927  # ER_CONNECTION_KILLED
# The door's answer to a command that it has not handed on: it can be sent again to who leads next.  MariaDB has no such number.
NOT_DONE: Final = 3168


class FenceState:
    """open_until_s  by `boottime_s`; a timer alone would come after the packets that waited while the process was stopped
    epoch, catalog  of the group, which a query node must know
    is_primary          clients may write here
    draining       what has begun goes on, and no new command is handed on
    """

    __slots__ = ("_lock", "catalog", "draining", "epoch", "is_primary", "open_until_s")

    def __init__(self) -> None:
        self.open_until_s = 0.0
        self.epoch = 0
        self.catalog = 0
        self.is_primary = False
        self.draining = False
        self._lock = threading.Lock()  # of whoever changes it; the door only reads

    def open_for(self, epoch: int, catalog: int, *, is_primary: bool, until_s: float) -> None:
        with self._lock:
            self.epoch, self.catalog, self.is_primary, self.open_until_s = epoch, catalog, is_primary, until_s

    def extend(self, until_s: float) -> None:
        """Who leads may do so for longer; a door that was shut stays so."""
        with self._lock:
            if self.is_primary and self.open_until_s:
                self.open_until_s = until_s

    def shut(self) -> None:
        with self._lock:
            self.open_until_s, self.is_primary, self.draining = 0.0, False, False

    @property
    def open(self) -> bool:
        return boottime_s() < self.open_until_s

    def must_let_in(self, epoch: int, catalog: int) -> None:
        """SqlError for a query node that does not know how the group is now, or when nobody may come."""
        if not self.open or self.draining:
            raise SqlError(_READ_ONLY, "HY000", "this node does not serve clients now: ask the coordinator who leads the group")
        if epoch != self.epoch:
            raise SqlError(
                _CLOSED, "70100", f"the group is in epoch {self.epoch}, not {epoch}: read it anew from the coordinator"
            )
        if catalog != self.catalog:
            raise SqlError(_CLOSED, "70100", f"the group has catalog {self.catalog}, not {catalog}: plan the statement anew")
