"""A backup directory's location, and the lock that lets only one process at a time write to it."""

from __future__ import annotations

import fcntl
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from fauna.backup.errors import BackupError, Busy

LOCK: Final = "LOCK"
# `Path` turns s3://bucket into s3:/bucket, which may since have been made absolute. user@host:/path has the same form.
_REMOTE: Final = re.compile(r"[\w+.@-]+:|[\w.-]+@[\w.-]+:.*")


def must_be_local(directory: Path) -> None:
    """Raise BackupError for a URL or another machine's path, which would otherwise be taken for a local directory."""
    for part in filter(_REMOTE.fullmatch, directory.parts):
        raise BackupError(
            f"'{part}' begins a URL or names another machine, but a backup must be in a local directory: back up to a "
            "mounted disk, or copy the directory afterwards"
        )


@contextmanager
def locked(target: Path) -> Iterator[None]:
    """Lock the directory, creating it if needed."""
    must_be_local(target)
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
