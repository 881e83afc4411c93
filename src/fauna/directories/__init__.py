"""File system helpers: syncing directories, writing private files and removing SQLite files."""

from __future__ import annotations

import os
from pathlib import Path
from typing import IO, Final

from fauna.operating_system import sync_file

LOCK_FILE: Final = "LOCK"
OWNER_SOCKET: Final = "owner.sock"
MYSQL_SOCKET: Final = "mysql.sock"


def sync_directory(path: Path) -> None:
    """Make a directory's entries durable. A created or renamed file survives a crash only after this."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)


def open_private(path: Path) -> IO[bytes]:
    """Create a file that only its owner can read, replacing any existing file or symbolic link of that name."""
    path.unlink(missing_ok=True)
    return os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600), "wb")


def write_private(path: Path, data: bytes, temporary_suffix: str = ".new") -> None:
    """Write a file atomically, with mode 0600 from the start. A crash leaves either the old file or the new one."""
    temporary = path.with_name(path.name + temporary_suffix)
    with open_private(temporary) as file:
        file.write(data)
        file.flush()
        sync_file(file.fileno())
    os.replace(temporary, path)


def remove_database(path: Path) -> None:
    """Remove an SQLite file and its WAL files, if they exist. The file must not be open."""
    for each in (path, Path(f"{path}-wal"), Path(f"{path}-shm")):
        each.unlink(missing_ok=True)
