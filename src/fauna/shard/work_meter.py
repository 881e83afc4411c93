"""Accounting for work that SQLite's progress handler does not see: one step may call a function on a large value."""

from __future__ import annotations

import time
import weakref
from typing import Final

from fauna.shard.interrupt import Watch
from fauna.sqltypes import MustMove

SMALL_BYTES: Final = 256
"""The largest value that need not be counted, because the progress handler runs soon enough."""
SLICE_BYTES: Final = 128 * 1024
"""The bytes that a statement handles between two checks, and at most on the event loop."""
_PAUSE_BYTES: Final = 8 << 20
_PAUSE_S: Final = 0.002


class WorkMeter:
    """The work counter of the statement on one connection. `watch` is None for work that must not be stopped."""

    __slots__ = ("inline", "spent", "watch")

    def __init__(self) -> None:
        self.watch: Watch | None = None
        self.inline = False
        self.spent = 0

    def spend(self, size: int) -> None:
        """Count bytes that a callback handles; raise MustMove, or the error that stops the statement."""
        self.spent += size
        if self.spent >= SLICE_BYTES:
            spent, self.spent = self.spent, 0
            watch = self.watch
            if watch is not None:
                if self.inline:
                    raise MustMove
                if spent >= _PAUSE_BYTES:
                    # Such a value was copied with the interpreter lock held, and will be again.  Another client's statement
                    # needs that lock several times: without a pause it would wait for one copy each time.
                    time.sleep(_PAUSE_S)
                watch.handled(spent)

    def count_item(self, value: object, number: int, place: int) -> object:
        """Implement `count_item_`: count the item at `place` in the statement's list `number`, and return it unchanged."""
        size = len(value) if isinstance(value, (str, bytes)) else 0
        if size > SMALL_BYTES and self.watch is not None:
            self.spend(size)
            self.watch.listed(number, place, size)
        return value


_PACES: Final[weakref.WeakKeyDictionary[object, WorkMeter]] = weakref.WeakKeyDictionary()


def work_meter_of(connection: object) -> WorkMeter:
    """Return the work meter that a connection's guard and its callbacks share."""
    return _PACES.setdefault(connection, WorkMeter())
