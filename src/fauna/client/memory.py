"""Databases in memory (`path=":memory:"`): private directories that are removed when their last connection closes.

The engine reads a shard through several connections, so it needs files. They are placed on an in-memory file system if there
is one: creating a database then takes a third of the time, and no commit waits for a disk.
"""

from __future__ import annotations

import atexit
import contextlib
import fcntl
import itertools
import os
import time
from pathlib import Path
from types import TracebackType
from typing import Final

NAME: Final = ":memory:"
_PREFIX: Final = "faunadb-memory-"
_IN_MEMORY: Final = Path("/dev/shm")
_ROOM_BYTES: Final = 512 << 20  # containers often have 64 MB there: too little to count on
_NEW_S: Final = 60  # a younger directory may be about to be locked by its creator

_swept = False
_numbers = itertools.count(1)


def is_memory(path: str | Path) -> bool:
    """Return whether `path` names an in-memory database: `:memory:` (private) or `:memory:NAME` (shared by name)."""
    return str(path).startswith(NAME)


def new_name() -> str:
    """Return a unique name for an in-memory database that several connections share."""
    return f"{NAME}/{next(_numbers)}"


class MemoryDirectory:
    """An empty directory that only this user can access. It is locked to show other processes that it is in use."""

    def __init__(self) -> None:
        import tempfile

        root = _root()
        _sweep(root)
        self.path = Path(tempfile.mkdtemp(prefix=_PREFIX, dir=root))
        self._descriptor = os.open(self.path, os.O_RDONLY | os.O_CLOEXEC)
        fcntl.flock(self._descriptor, fcntl.LOCK_EX)
        self._maker = os.getpid()
        _made.add(self)

    def __enter__(self) -> Path:
        return self.path

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None) -> None:
        self.remove()

    def remove(self) -> None:
        """Remove the directory. Repeated calls do nothing, and a forked child leaves the removal to its parent."""
        import shutil

        if self not in _made:
            return
        _made.discard(self)
        if os.getpid() == self._maker:
            shutil.rmtree(self.path, ignore_errors=True)
        os.close(self._descriptor)


_made: Final[set[MemoryDirectory]] = set()


@atexit.register  # registered before the databases open, so it runs after they close
def _remove_all() -> None:
    for directory in list(_made):
        directory.remove()


def _root() -> Path:
    import tempfile

    with contextlib.suppress(OSError):
        room = os.statvfs(_IN_MEMORY)
        if room.f_bavail * room.f_frsize >= _ROOM_BYTES and os.access(_IN_MEMORY, os.W_OK | os.X_OK):
            return _IN_MEMORY
    return Path(tempfile.gettempdir())


def _sweep(root: Path) -> None:
    """Remove the directories that killed processes left behind, once per process."""
    global _swept
    if _swept:
        return
    _swept = True
    with contextlib.suppress(OSError):
        for left in root.glob(f"{_PREFIX}*"):
            _remove_left(left)


def _remove_left(directory: Path) -> None:
    import shutil

    with contextlib.suppress(OSError):
        descriptor = os.open(directory, os.O_RDONLY | os.O_CLOEXEC | os.O_NOFOLLOW | os.O_DIRECTORY)
        try:
            found = os.fstat(descriptor)
            if found.st_uid == os.geteuid() and time.time() - found.st_mtime > _NEW_S:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                shutil.rmtree(directory, ignore_errors=True)
        finally:
            os.close(descriptor)
