"""The syncs of a replica's relay logs, and the *mark*, a file that says how far they are known to be on disk.

The mark is written after each sync but synced only once a second, so after a power loss it may be behind, and never ahead.
Recovery reads past it, and needs it only to tell damage from the torn end of a log. Without that file, every event was synced.
"""

from __future__ import annotations

import os
import re
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from fauna.binlog.files import Location, end_of_events
from fauna.directories import sync_directory
from fauna.operating_system import sync_data

MARK: Final = "relay-mark"
INDEX: Final = "relay.index"
_NEEDED_TO_START: Final = (INDEX, "master.info", "relay-log.info")  # without these, a server does not open its relay logs
_LOG: Final = re.compile(r"relay\.(\d+)")
_RECORD: Final = re.compile(rb"(\d{12}) (\d{20})\n")
_MARK_SYNC_S: Final = 1.0
_BUFFER_BYTES: Final = 16 << 10


class RelaySyncs:
    """The syncs for one gate. Any thread may use them."""

    def __init__(self, data: Path) -> None:
        self._data = data
        self._newest = 0  # the number of the log that was synced last; all earlier ones are complete and synced
        self._end = 0  # of the last whole event that is synced in that log
        self._must_list = True
        self._syncing = threading.Lock()
        self._marking = threading.Lock()
        self._is_closed = False
        self._mark_due_s = 0.0

    def sync(self) -> None:
        """Make all that the server has written to its relay logs durable, with the files and names by which it is found."""
        with self._syncing:
            # If the next log is absent because it has been purged, the newest one is gone as well.
            if self._must_list or os.access(self._path(self._newest + 1), os.F_OK) or not self._sync_log(self._newest):
                self._sync_all()
            self._mark()

    def look_again(self) -> None:
        """Have the next sync cover all files, as it must for a server that has just connected."""
        with self._syncing:
            self._must_list = True

    def close(self) -> None:
        """Leave the mark to others."""
        with self._marking:
            self._is_closed = True

    def _sync_all(self) -> None:
        numbers = sorted([int(found[1]) for name in os.listdir(self._data) if (found := _LOG.fullmatch(name))])
        for path in [*map(self._path, numbers[:-1]), *[f"{self._data}/{name}" for name in _NEEDED_TO_START]]:
            with suppress(FileNotFoundError), open(path, "rb") as file:  # a log is purged only once it is applied
                sync_data(file.fileno())
        sync_directory(self._data)
        self._must_list = not (numbers and self._sync_log(numbers[-1]))

    def _sync_log(self, number: int) -> bool:
        """Sync the newest log, and return whether it exists."""
        with suppress(FileNotFoundError), open(self._path(number), "rb", _BUFFER_BYTES) as file:
            size = os.fstat(file.fileno()).st_size
            sync_data(file.fileno())
            known = self._end if number == self._newest and self._end <= size else 0
            self._newest, self._end = number, end_of_events(file, known, size)
            return True
        return False

    def _mark(self) -> None:
        with self._marking:
            if self._is_closed:
                return
            descriptor = _write_mark(self._data, self._newest, self._end)
        try:
            if time.monotonic() >= self._mark_due_s:
                sync_data(descriptor)
                self._mark_due_s = time.monotonic() + _MARK_SYNC_S
        finally:
            os.close(descriptor)

    def _path(self, number: int) -> str:
        return f"{self._data}/{_name(number)}"


def clear_mark(data: Path) -> None:
    """Record durably that no relay log is known to be synced. The server must have applied all that it has received."""
    descriptor = _write_mark(data, 0, 0)
    try:
        sync_data(descriptor)
    finally:
        os.close(descriptor)
    sync_directory(data)


def read_mark(data: Path) -> Location | None:
    """Return the location up to which the relay logs are on disk, or None if all of them are."""
    try:
        found = _RECORD.fullmatch((data / MARK).read_bytes())
    except FileNotFoundError:
        return None
    number, offset = map(int, found.groups()) if found else (0, 0)
    return Location(data / _name(number), offset)


def _write_mark(data: Path, number: int, offset: int) -> int:
    """Overwrite the mark, which has a fixed size within one sector, and return its open descriptor."""
    descriptor = os.open(f"{data}/{MARK}", os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, 0o600)
    try:
        os.write(descriptor, b"%012d %020d\n" % (number, offset))
    except OSError:
        os.close(descriptor)
        raise
    return descriptor


def _name(number: int) -> str:
    return f"relay.{number:06}"
