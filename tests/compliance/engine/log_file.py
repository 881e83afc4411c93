"""Inspection of a write-ahead log file."""

from __future__ import annotations

from pathlib import Path


class LogFile:
    """SQLite adds one to the first salt in the header each time that it starts the log over."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._first = self._salt()

    @property
    def times_started_over(self) -> int:
        """Since this was made."""
        return (self._salt() - self._first) % 2**32

    def _salt(self) -> int:
        with self._path.open("rb") as log:
            return int.from_bytes(log.read(20)[16:], "big")
