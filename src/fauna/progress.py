"""Progress reporting for long operations: a bar on a terminal, otherwise an occasional line."""

from __future__ import annotations

import sys
import time
from typing import Final, TextIO

from fauna.printable import printable

_WIDTH: Final = 30
_BAR_S: Final = 0.1
_LINE_S: Final = 5.0
_UNITS: Final = ("bytes", "KiB", "MiB", "GiB", "TiB")


class Progress:
    """A progress display on standard error. Call it with the fraction done (0 to 1) and a description of the current step."""

    def __init__(self, name: str, stream: TextIO | None = None, *, quiet: bool = False) -> None:
        self._name = name
        self._stream = stream if stream is not None else sys.stderr
        self._drawn = self._stream.isatty()
        self._quiet = quiet
        self._reported_s = time.monotonic()
        self._begun = False

    def __call__(self, done: float, what: str) -> None:
        now = time.monotonic()
        if self._quiet or now - self._reported_s < (_BAR_S if self._drawn else _LINE_S):
            return
        self._reported_s, what = now, printable(what)
        if self._drawn:
            full = min(_WIDTH, round(_WIDTH * done))
            print(f"\r\x1b[K[{'#' * full}{'.' * (_WIDTH - full)}] {done:4.0%} {what}", end="", file=self._stream, flush=True)
            self._begun = True
        else:
            print(f"{self._name}: {done:.0%}, {what}", file=self._stream, flush=True)

    def end(self) -> None:
        """Erase the bar."""
        if self._begun:
            print("\r\x1b[K", end="", file=self._stream, flush=True)
            self._begun = False


def shown_bytes(count: int) -> str:
    """Format a byte count in human-readable units."""
    size, unit = float(count), 0
    while size >= 1024 and unit < len(_UNITS) - 1:
        size /= 1024
        unit += 1
    return f"{count:,} bytes" if not unit else f"{size:,.1f} {_UNITS[unit]}"
