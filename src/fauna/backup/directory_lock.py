"""The lock that lets only one process at a time write to a backup directory."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from fauna.backup.errors import BackupError, Busy

LOCK: Final = "LOCK"


@contextmanager
def locked(target: Path) -> Iterator[None]:
    """Lock the directory, creating it if needed."""
    try:
        target.mkdir(mode=0o700, parents=True, exist_ok=True)
        descriptor = os.open(target / LOCK, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    except FileExistsError:
        raise BackupError(f"'{target}' is not a directory") from None
    except OSError as failed:
        raise BackupError(f"cannot write to '{target}': {failed.strerror}") from None
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            raise Busy(f"another process is writing to '{target}'; wait until it has finished") from None
        yield
    finally:
        os.close(descriptor)
