"""The data directory: its file names, and the lock that makes one process its owner."""

from __future__ import annotations

import contextlib
import fcntl
import os
import weakref
from pathlib import Path
from typing import Final

from fauna.directories import LOCK_FILE, displacement, remove_database, spill, sync_directory
from fauna.directories.occupied import must_hold_no_other_database
from fauna.directories.staging import must_not_be_restoring
from fauna.encryption import keyring
from fauna.errors import InUse, StartError

COMMIT_LOG: Final = "commits.log"
_PID_BYTES_MAX: Final = 32
_VERIFIED: Final = "being verified"
FOLLOWER_FILE: Final = "follower.db"
"""The file whose presence marks a follower's directory; see `fauna.follow.inbox`."""


class DataDirectory:
    """An open data directory.  `LOCK` holds the pid of the process that has it, which also holds an flock on it."""

    def __init__(self, path: str | os.PathLike[str]) -> None:
        self.path = Path(path)
        _make(self.path)
        must_hold_no_other_database(self.path)
        must_not_be_restoring(self.path)
        self._descriptor = _lock(self.path)
        self._placed = displacement.Placed(self.path / LOCK_FILE)
        displacement.OPEN.add(self._placed)
        _open.add(self)
        with contextlib.suppress(OSError):  # disk full: the lock is held, only the pid is missing
            os.ftruncate(self._descriptor, os.pwrite(self._descriptor, str(os.getpid()).encode("ascii"), 0))
        self._absolute = self.path.absolute()
        spill.offer(self._absolute)

    def shard_file(self, number: int) -> Path:
        return self.path / f"shard-{number}.db"

    def remove_shard_file(self, number: int) -> None:
        """Remove a shard's file and its log, if they exist. The shard must not be open."""
        remove_database(self.shard_file(number))

    def shard_files(self) -> int:
        """Return the number of consecutively numbered shard files."""
        number = 0
        while self.shard_file(number).exists():
            number += 1
        return number

    @property
    def is_displaced(self) -> bool:
        """Whether the directory has been deleted or moved while it was open, so that its path may name another."""
        return self._placed.is_displaced

    def close(self) -> None:
        """Let others open the directory.  Idempotent."""
        if self._descriptor >= 0:
            keyring.forget(self.path)
            spill.withdraw(self._absolute)
            self._drop_lock()

    def _drop_lock(self) -> None:
        _open.discard(self)
        displacement.OPEN.discard(self._placed)
        descriptor, self._descriptor = self._descriptor, -1
        os.close(descriptor)


_open: Final[weakref.WeakSet[DataDirectory]] = weakref.WeakSet()


def _drop_locks_in_child() -> None:
    """A forked child shares its parent's locks, and would keep them after the parent has gone."""
    for directory in list(_open):
        directory._drop_lock()


os.register_at_fork(after_in_child=_drop_locks_in_child)


def _make(path: Path) -> None:
    try:
        missing = [each for each in (path.absolute(), *path.absolute().parents) if not each.exists()]
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
        for made in missing:
            with contextlib.suppress(PermissionError):  # a parent may be writable without being readable
                sync_directory(made.parent)
    except FileExistsError:
        raise StartError(f"'{path}' is not a directory", "give another data directory") from None
    except OSError as failed:
        raise StartError(
            f"cannot create data directory '{path}': {failed.strerror}", "create it and make it writable, or give another one"
        ) from None


def _lock(path: Path) -> int:
    """Lock the directory and return the descriptor. Opening it for writing also proves that the directory is writable."""
    try:
        for log in (*path.glob("*.db-wal"), path / COMMIT_LOG):  # SQLite would open a WAL read-only, and fail at the first commit
            if not os.access(log, os.W_OK) and log.exists():
                raise PermissionError(0, f"{log.name} is read-only")
        descriptor = os.open(path / LOCK_FILE, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    except OSError as failed:
        raise StartError(
            f"cannot write to data directory '{path}': {failed.strerror}",
            "make the directory and the files in it writable for this user",
        ) from None
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        os.close(descriptor)
        holder = holder_of(path)
        hint = "wait until that has finished" if holder == _VERIFIED else "stop that process, or give another data directory"
        raise InUse(f"data directory '{path}' is {holder}", hint) from None
    return descriptor


def holder_of(path: Path) -> str:
    """Describe who holds the directory's lock, to follow "is"."""
    with contextlib.suppress(OSError), open(path / LOCK_FILE, "rb") as file:
        pid = file.read(_PID_BYTES_MAX).decode("ascii", "replace").strip()
        if not _is_free(file.fileno(), fcntl.LOCK_SH):
            return f"in use by process {pid or 'unknown'}"
        if not _is_free(file.fileno(), fcntl.LOCK_EX):  # `faunadb verify` holds it in shared mode
            return _VERIFIED
    return "in use by another process"


def _is_free(descriptor: int, mode: int) -> bool:
    try:
        fcntl.flock(descriptor, mode | fcntl.LOCK_NB)
    except OSError:
        return False
    return True
