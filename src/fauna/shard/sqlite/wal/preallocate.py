"""Preallocation of the write-ahead log file.

Syncing an overwritten page costs two thirds as much as syncing an appended one, which also updates file system metadata.
SQLite stops reading at the first invalid page.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from pathlib import Path
from typing import Final

_PAGE_BYTES: Final = 4096 + 24  # with its header in the log
_FIRST_PAGES: Final = 32
_MOST_PAGES: Final = 256
"""The bounds of one extension, which otherwise doubles the file."""
_FREE_BYTES_MIN: Final = 256 << 20
"""The free disk space required for preallocation. A fuller disk is left to necessary writes."""


class WalPreallocator:
    """The preallocator, used only under the file's lock. `pages` is the log size at which the next extension is due."""

    def __init__(self, log: Path) -> None:
        self._descriptor = os.open(log, os.O_RDWR | os.O_CLOEXEC)
        self.pages = 0

    def extend(self, pages: int) -> None:
        """Extend the file beyond the `pages` that are in the log."""
        more = min(max(pages, _FIRST_PAGES), _MOST_PAGES)
        self.pages = pages + more
        size = os.fstat(self._descriptor).st_size
        missing = (pages + more) * _PAGE_BYTES - size
        if missing <= 0:
            return  # the log has restarted, and the file is still long enough
        if shutil.disk_usage(self._descriptor).free < _FREE_BYTES_MIN:
            return
        try:
            os.pwrite(self._descriptor, bytes(missing), size)
        except OSError:  # the disk is full, or nearly: commits need what is left
            with contextlib.suppress(OSError):
                os.ftruncate(self._descriptor, size)

    def close(self) -> None:
        os.close(self._descriptor)
