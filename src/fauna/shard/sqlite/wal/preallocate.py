"""Room in the file of the write-ahead log, ahead of what is written.

To put a page on disk where the file has been costs two thirds of what it costs to make the file longer, for then the file system
has to note that, too.  SQLite stops reading at the first page that is none.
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
"""What is made at a time: as much as there is already, from the first up to the most."""
_FREE_BYTES_MIN: Final = 256 << 20
"""Of a disk on which room is made: what is left on a fuller one is for what has to be written."""


class WalPreallocator:
    """pages: so many are written before there has to be more.  Used by the holder of the write lock alone."""

    def __init__(self, log: Path) -> None:
        self._descriptor = os.open(log, os.O_RDWR | os.O_CLOEXEC)
        self.pages = 0

    def extend(self, pages: int) -> None:
        """There are `pages` in the log."""
        more = min(max(pages, _FIRST_PAGES), _MOST_PAGES)
        self.pages = pages + more
        size = os.fstat(self._descriptor).st_size
        missing = (pages + more) * _PAGE_BYTES - size
        if missing <= 0:
            return  # it has been started over, and is as long as before
        if shutil.disk_usage(self._descriptor).free < _FREE_BYTES_MIN:
            return
        try:
            os.pwrite(self._descriptor, bytes(missing), size)
        except OSError:  # the disk is full, or nearly: commits need what is left
            with contextlib.suppress(OSError):
                os.ftruncate(self._descriptor, size)

    def close(self) -> None:
        os.close(self._descriptor)
