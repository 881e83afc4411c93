"""The free space of a data directory's disk: the warning before it is full, and the reserve for freeing space once it is.

Pruning, compaction and DROP all write before they free anything. So while the disk is low, the file `reserve` holds some space
back, and is removed when such work begins on a full disk. Commits then leave that space alone.
"""

from __future__ import annotations

import logging
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from fauna.progress import shown_bytes

RESERVE: Final = "reserve"
_LOG: Final = logging.getLogger("fauna")
_MIB: Final = 1 << 20
_LOW_BYTES: Final = 1 << 30
_RESERVE_MAX: Final = 32 * _MIB


class DiskSpace:
    """The space of one directory. Thread-safe.

    wal_max  while the disk is low, the bytes of WAL at which a checkpoint is due, so that the reserve covers it; else 0
    """

    def __init__(self, directory: Path, descriptor: int, data_bytes: Callable[[], int]) -> None:
        """`descriptor` is any open file in the directory, and `data_bytes` returns the size of the shards' files."""
        self._path = directory / RESERVE
        self._descriptor = descriptor
        self._data_bytes = data_bytes
        self._lock = threading.Lock()
        self._freeing = 0  # the number of running operations that free space
        self._wanted = self._held = self._warned_at = self.wal_max = 0
        with suppress(OSError):
            self._held = self._path.stat().st_size

    def free_bytes(self) -> int:
        disk = os.fstatvfs(self._descriptor)
        return disk.f_bavail * disk.f_frsize

    def room(self, *, is_ddl: bool = False) -> int:
        """Return the bytes that commits may use."""
        return self.free_bytes() - (0 if is_ddl and self._freeing else max(self._wanted - self._held, 0))

    def check(self) -> None:
        """Warn if the disk is nearly full, and take or give back the reserve."""
        disk = os.fstatvfs(self._descriptor)
        size, free, data = disk.f_blocks * disk.f_frsize, disk.f_bavail * disk.f_frsize, self._data_bytes()
        with self._lock:
            is_low = free + self._held < _LOW_BYTES
            self._wanted = min(_RESERVE_MAX, size // 8, data) // _MIB * _MIB if is_low else 0
            self.wal_max = max(self._wanted // 4, _MIB) if is_low else 0
            if not self._freeing and (self._wanted < self._held or 0 < self._wanted - self._held < free):
                self._hold(self._wanted)
            if free > (low := min(size // 5, max(_LOW_BYTES, data // 5))):
                self._warned_at = 0 if free > 1.25 * low else self._warned_at
            elif free > _MIB and (not self._warned_at or free < self._warned_at // 2):
                self._warned_at = free
                _LOG.warning(
                    "the disk of '%s' has only %s free, and the database takes %s; fauna.history_usage shows what its history "
                    "costs, and a retention with CALL fauna.compact() frees space",
                    self._path.parent, shown_bytes(free), shown_bytes(data),
                )  # fmt: skip

    @contextmanager
    def freeing(self) -> Iterator[None]:
        """Let the block, which is going to free space, use the reserve."""
        with self._lock:
            self._freeing += 1
            if self._held > self.free_bytes():
                self._hold(0)
        try:
            self.check()  # there may have been no commit since the start
            yield
        finally:
            with self._lock:
                self._freeing -= 1

    def _hold(self, size: int) -> None:
        with suppress(OSError):  # somebody else has taken the space
            if size:
                with self._path.open("ab", buffering=0) as file:
                    while file.tell() < size:
                        file.write(os.urandom(_MIB))  # a file system may compress zeros
                    file.truncate(size)
            else:
                self._path.unlink()
        self._held = self._path.stat().st_size if self._path.exists() else 0
