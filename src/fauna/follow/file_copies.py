"""Copies of the shard files, which the source serves to new followers.

A copy is made in the data directory and unlinked once complete, so it disappears when it has been read or the reader
disconnects. Only one copy exists at a time.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Iterator
from compression import zstd
from hashlib import sha256
from pathlib import Path
from typing import IO, Final, Protocol

import apsw

from fauna.errors import FaunaError
from fauna.execute.engine import configure
from fauna.shard.sealed_images import read_image, remove_image

PART_BYTES: Final = 1 << 20
_PREFIX: Final = "follower-copy-"
_LEVEL: Final = 1


class CannotCopy(FaunaError):
    """A failure to copy a shard's file. The message gives the reason."""


class Shard(Protocol):
    """The attributes of a shard that a copy needs."""

    number: int
    path: Path


class FileCopies:
    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._busy = threading.Lock()

    def make(self, shard: Shard, on_progress: Callable[[int, int], None]) -> FileCopy:
        """Return a current copy of the shard's file, which the caller must close.

        Raise CannotCopy if another copy is open, space is lacking or the disk fails. `on_progress` is called often with the bytes
        done and the total, and may raise.
        """
        if not self._busy.acquire(blocking=False):
            raise CannotCopy("a copy for another follower is in progress: try again when it has finished")
        try:
            for left in self._directory.glob(f"{_PREFIX}*"):
                left.unlink(missing_ok=True)  # left by a killed process
            return FileCopy(self._made(shard, on_progress), self._busy.release)
        except (OSError, apsw.Error) as failed:
            self._busy.release()
            raise CannotCopy(f"cannot copy shard {shard.number}: {failed}") from None
        except BaseException:
            self._busy.release()
            raise

    def _made(self, shard: Shard, on_progress: Callable[[int, int], None]) -> IO[bytes]:
        from fauna.shard.sqlite.copying import copy_file, must_have_room

        must_have_room(shard.path, self._directory)
        path = self._directory / f"{_PREFIX}{shard.number}"
        try:
            copy_file(shard.path, path, configure, on_progress)
            return read_image(path)
        finally:
            remove_image(path)


class FileCopy:
    """A copied file that is read once. `close` is idempotent."""

    def __init__(self, file: IO[bytes], closed: Callable[[], None]) -> None:
        self._file = file
        self._closed = closed
        self._lock = threading.Lock()

    def parts(self) -> Iterator[tuple[int, int, bytes, str]]:
        """Yield (number, file size, zstd-compressed content, "") for each part, then (part count, file size, b"", SHA-256)."""
        digest, number, size = sha256(), 0, self._file.seek(0, os.SEEK_END)
        self._file.seek(0)
        try:
            while data := self._file.read(PART_BYTES):
                digest.update(data)
                yield number, size, zstd.compress(data, _LEVEL), ""
                number += 1
            yield number, size, b"", digest.hexdigest()
        finally:
            self.close()

    def close(self) -> None:
        with self._lock:
            if not self._file.closed:
                self._file.close()
                self._closed()
