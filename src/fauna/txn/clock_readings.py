"""Readings of the system clock while it is far behind the latest commit, as after a wrong clock has been corrected.

Commit times never go back, so they then stay just after that commit's. `clock-readings` records the system time at which each
was issued, so that a real time still names the right commit. The file is derived and not synced; a lost end is recognized.
"""

from __future__ import annotations

import os
import struct
from bisect import bisect_right
from collections.abc import Callable
from pathlib import Path
from typing import Final, NamedTuple

from fauna.clock import shown
from fauna.errors import SqlError, error

FILE: Final = "clock-readings"
_RECORD: Final = struct.Struct(">3q")


class Reading(NamedTuple):
    """The latest commit time at a system time. `since_us` is the system time at which the process found its clock behind."""

    system_us: int
    commit_us: int
    since_us: int


class ClockReadings:
    """The readings in a data directory, in the order of their system times. The clock's lock serializes `add`."""

    def __init__(self, directory: Path) -> None:
        self._path = directory / FILE
        self._count = self._path.stat().st_size // _RECORD.size if self._path.exists() else 0

    def add(self, system_us: int, commit_us: int, since_us: int) -> None:
        """Record a reading; raise OSError if that fails."""
        descriptor = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            if self._count:  # the clock may have been set back again
                system_us = max(system_us, _read(descriptor, self._count - 1).system_us)
            os.pwrite(descriptor, _RECORD.pack(system_us, commit_us, since_us), self._count * _RECORD.size)
            self._count += 1
        finally:
            os.close(descriptor)

    def commit_time(self, time_us: int, last_commit_us: Callable[[int], int]) -> int:
        """Return the commit time that a named time stands for; raise error 1525 if it is ambiguous.

        `last_commit_us` returns the time of the last commit at or before a commit time.
        """
        if not (count := self._count):
            return time_us
        with self._path.open("rb") as file:
            place = bisect_right(range(count), time_us, key=lambda each: _read(file.fileno(), each).system_us)
            reading, following = (_read(file.fileno(), each) if 0 <= each < count else None for each in (place - 1, place))
        if reading is None or reading.commit_us <= time_us:
            return time_us
        committed_us = last_commit_us(time_us + 1)
        if committed_us >= time_us:  # it is the exact time of a commit, or the instant before
            return time_us
        is_lost = following is not None and following.since_us != reading.since_us and following.commit_us > reading.commit_us
        if is_lost or committed_us >= reading.since_us:  # the clock has shown this time before
            raise ambiguous(time_us, reading.commit_us)
        return reading.commit_us


def ambiguous(time_us: int, latest_us: int) -> SqlError:
    return error(
        "WRONG_SYSTEM_TIME",
        shown(time_us),
        f"the system clock was set back behind a commit of {shown(latest_us)} UTC, so this time is ambiguous; give the exact "
        "time of a commit, from CALL fauna.commits()",
    )


def _read(descriptor: int, place: int) -> Reading:
    return Reading(*_RECORD.unpack(os.pread(descriptor, _RECORD.size, place * _RECORD.size)))
