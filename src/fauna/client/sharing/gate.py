"""The wait for a moment at which no session has work, so that all of them can move to another owner.

New work is held back briefly while the open work finishes. If that takes longer, the held work goes on, and the next pause
begins only when the sessions that were too slow have come to rest. So one long transaction does not stop the others.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from enum import Enum, auto
from time import monotonic
from typing import Final, Protocol

from fauna.client.sharing.moves import Moved

_FIRST_PAUSE_S: Final = 0.2  # doubled each time
_POLL_S, _POLL_S_MAX = 0.001, 0.05


class Work(Enum):
    """What keeps a session from moving."""

    NONE = auto()
    STATE = auto()  # temporary tables or locks
    TRANSACTION = auto()  # or a streamed result
    CALL = auto()


class Worker(Protocol):
    def work(self) -> Work: ...
    def open_work(self) -> Work:
        """Return the work that lasts beyond a call."""
        ...


class _State(Enum):
    OPEN = auto()
    DRAINING = auto()
    SHUT = auto()


class Gate:
    """The gate that all calls pass. A caller first makes its `work` CALL, and then, unless `is_open`, calls `pass_through`."""

    def __init__(self) -> None:
        self.is_open = True
        self._state = _State.OPEN
        self._changed = threading.Condition()
        self._workers: dict[Worker, float] = {}  # with the time of their last call during a drain
        self._held: set[Worker] = set()
        self._too_slow: set[Worker] = set()

    @property
    def is_shut(self) -> bool:
        return self._state is _State.SHUT

    def add(self, worker: Worker) -> None:
        with self._changed:
            if self.is_shut:
                raise Moved(may_have_run=False)
            self._workers[worker] = 0.0

    def remove(self, worker: Worker) -> None:
        with self._changed:
            self._workers.pop(worker, None)

    def pass_through(self, worker: Worker) -> None:
        """Wait out a pause, unless the worker has open work. Raise Moved if the gate is shut."""
        with self._changed:
            if self._state is _State.DRAINING and worker.open_work() is Work.NONE:
                self._too_slow.discard(worker)
                self._held.add(worker)
                try:
                    self._changed.wait_for(lambda: self._state is not _State.DRAINING or self._too_slow)
                finally:
                    self._held.discard(worker)
            if self.is_shut:
                raise Moved(may_have_run=False)
            self._workers[worker] = monotonic()

    def drain(self, is_wanted: Callable[[], bool], idle_s: float) -> bool:
        """Shut the gate once no worker has work, and return True; return False once that is no longer wanted.

        A transaction without a call for `idle_s` is not waited for, and neither is other state after that time.
        """
        began = paused_at = monotonic()
        pause_s = _FIRST_PAUSE_S
        with self._changed:
            try:
                self._enter(_State.DRAINING)
                while is_wanted() and not self.is_shut:
                    now = monotonic()
                    working = {each for each in self._workers if self._is_awaited(each, began, now, idle_s)}
                    if not working:
                        self._enter(_State.SHUT)
                    elif self._too_slow:
                        self._too_slow &= working
                        paused_at = now
                    elif now - paused_at > pause_s:
                        self._too_slow, pause_s = working, 2 * pause_s
                        self._changed.notify_all()
                    if working:
                        self._changed.wait(min(_POLL_S + (now - began) / 100, _POLL_S_MAX))
                return self.is_shut
            finally:
                if not self.is_shut:
                    self._enter(_State.OPEN)

    def _is_awaited(self, worker: Worker, began: float, now: float, idle_s: float) -> bool:
        work = Work.NONE if worker in self._held else worker.work()
        if work is Work.CALL:
            self._workers[worker] = now
        since = began if work is Work.STATE else max(began, self._workers[worker])
        return work is not Work.NONE and now - since < idle_s

    def shut(self) -> None:
        with self._changed:
            self._enter(_State.SHUT)

    def _enter(self, state: _State) -> None:
        if not self.is_shut:
            self._state, self.is_open, self._too_slow = state, state is _State.OPEN, set()
            self._changed.notify_all()
