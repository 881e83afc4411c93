"""A pause in new transactions, for a DDL statement that overlapping transactions would otherwise keep waiting for ever."""

from __future__ import annotations

import threading
import time
from typing import Final

from fauna.errors import error
from fauna.shard.start_gate import StartGate

_ROW_WAITS_MAX: Final = 2  # after this many waits for open transactions, new ones are paused
_FIRST_PAUSE_S: Final = 0.1
_PAUSE_MAX_S: Final = 1.0
_OPEN_PER_CLOSED: Final = 4


class TransactionPause:
    """Closes the start gate for a limited time, which doubles with each attempt.  The gate is open for most of the time."""

    def __init__(self, gate: StartGate) -> None:
        self._gate = gate
        self._pause_s = _FIRST_PAUSE_S
        self._ended = threading.Event()
        self._holder: threading.Thread | None = None

    def request(self) -> None:
        """Begin a pause, unless the last one is too recent.  The caller does not wait."""
        if self._holder is None or not self._holder.is_alive():
            self._ended.clear()
            self._holder = threading.Thread(target=self._hold, args=(self._pause_s,), name="fauna-cutover", daemon=True)
            self._holder.start()
            self._pause_s = min(2 * self._pause_s, _PAUSE_MAX_S)

    def _hold(self, pause_s: float) -> None:
        with self._gate.closed():
            self._ended.wait(pause_s)
        self._ended.wait(_OPEN_PER_CLOSED * pause_s)

    def end(self) -> None:
        self._ended.set()
        if self._holder is not None:
            self._holder.join()


class RowWaits:
    """The waits of one DDL statement for open transactions, across its attempts.

    text  the statement
    """

    def __init__(self, gate: StartGate, text: str) -> None:
        self.text = text
        self._pause = TransactionPause(gate)
        self._count = 0
        self._since_s = 0.0

    def add(self, timeout_s: float) -> None:
        """Count a wait, and pause new transactions if the waits recur.  Raise error 1205 once they have lasted `timeout_s`."""
        now_s = time.monotonic()
        self._count += 1
        self._since_s = self._since_s or now_s
        if self._count > _ROW_WAITS_MAX:
            if now_s - self._since_s > timeout_s:
                raise error("LOCK_WAIT_TIMEOUT")
            self._pause.request()

    def end(self) -> None:
        self._pause.end()
