"""Directories and files as the disk has them."""

from __future__ import annotations

import os
from pathlib import Path
from typing import IO

from fauna.operating_system import sync_file


def sync_directory(path: Path) -> None:
    """Put the names in a directory on disk: a file that was made or renamed is there after a crash only then."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)


def open_private(path: Path) -> IO[bytes]:
    """A new file that nobody else may read, whatever is there under its name: a file that others can read, or a link."""
    path.unlink(missing_ok=True)
    return os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600), "wb")


def write_private(path: Path, data: bytes) -> None:
    """Write with mode 0600 from the first byte, and whole: a crash leaves the old file or the new one."""
    temporary = path.with_name(path.name + ".new")
    temporary.unlink(missing_ok=True)
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with os.fdopen(descriptor, "wb") as file:
        file.write(data)
        file.flush()
        sync_file(file.fileno())
    os.replace(temporary, path)


def remove_database(path: Path) -> None:
    """A file of SQLite's, with its log, if there is one: nobody has it open."""
    for each in (path, Path(f"{path}-wal"), Path(f"{path}-shm")):
        each.unlink(missing_ok=True)
