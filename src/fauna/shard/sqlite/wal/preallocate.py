"""Preallocation of the write-ahead log file.

A commit is acknowledged before its shard's file has it, so the room to apply it is taken first: a disk that fills up meanwhile
must not keep the file from its readers. Syncing an overwritten page also costs two thirds as much as syncing an appended one,
which updates file system metadata. SQLite stops reading at the first invalid page.
"""

from __future__ import annotations

import contextlib
import os
from pathlib import Path
from typing import Final

_PAGE_BYTES: Final = 4096 + 24  # with its header in the log
_FIRST_PAGES: Final = 32
_MOST_PAGES: Final = 256
"""The bounds of one extension, which otherwise doubles the file."""
_FREE_BYTES_MIN: Final = 256 << 20
"""The free disk space required for `extend`. A fuller disk is left to necessary writes."""
_STEP_BYTES: Final = 256 << 10


class WalPreallocator:
    """The preallocator, used only under the file's lock.

    pages  the log size at which the next extension is due
    spare  the bytes that the file is known to have behind the log
    """

    def __init__(self, log: Path) -> None:
        self._descriptor = os.open(log, os.O_RDWR | os.O_CLOEXEC)
        self.pages = self.spare = 0
        self._used = os.fstat(self._descriptor).st_size  # at most, until the first commit

    def log_has(self, pages: int) -> None:
        self._used = pages * _PAGE_BYTES
        self.spare = os.fstat(self._descriptor).st_size - self._used

    def reserve(self, needed: int) -> bool:
        """Have this many bytes behind the log. Return False if the disk lacks them."""
        size = os.fstat(self._descriptor).st_size
        missing = self._used + needed - size
        if missing > 0 and not (self._append(size, max(missing, _STEP_BYTES)) or self._append(size, missing)):
            return False
        self.spare = os.fstat(self._descriptor).st_size - self._used
        return True

    def extend(self, pages: int) -> None:
        """Extend the file beyond the `pages` that are in the log."""
        more = min(max(pages, _FIRST_PAGES), _MOST_PAGES)
        self.pages = pages + more
        size = os.fstat(self._descriptor).st_size
        missing = (pages + more) * _PAGE_BYTES - size
        if missing <= 0:
            return  # the log has restarted, and the file is still long enough
        disk = os.fstatvfs(self._descriptor)
        if disk.f_bavail * disk.f_frsize >= _FREE_BYTES_MIN:
            self._append(size, missing)

    def _append(self, size: int, missing: int) -> bool:
        with contextlib.suppress(OSError):
            if os.pwrite(self._descriptor, bytes(missing), size) == missing:
                return True
        with contextlib.suppress(OSError):  # the disk is full, or nearly: others need what is left
            os.ftruncate(self._descriptor, size)
        return False

    def close(self) -> None:
        os.close(self._descriptor)
