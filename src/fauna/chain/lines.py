"""Crash-safe file updates: atomic replacement and appending a line."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

from fauna.directories import sync_directory
from fauna.operating_system import sync_file


def replace_file(path: Path, data: bytes, *, mode: int = 0o644, move: Callable[[Path, Path], None] = os.replace) -> None:
    """Replace a file's content atomically and durably. With `move=os.link`, an existing file raises FileExistsError instead."""
    temporary = path.with_name(f"{path.name}.{os.urandom(8).hex()}")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, mode)
    try:
        with os.fdopen(descriptor, "wb") as file:
            file.write(data)
            file.flush()
            sync_file(file.fileno())
        move(temporary, path)
    finally:
        temporary.unlink(missing_ok=True)
    sync_directory(path.parent)


def append_line(path: Path, line: bytes, *, mode: int = 0o644) -> None:
    """Append a line durably. A partial line left by a crash stays on a line of its own."""
    new = not os.path.exists(path)
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, mode)
    try:
        size = os.fstat(descriptor).st_size
        cut = size > 0 and os.pread(descriptor, 1, size - 1) != b"\n"
        data = (b"\n" if cut else b"") + line + b"\n"
        try:
            written = os.write(descriptor, data)
            if written != len(data):
                raise OSError(28, "No space left on device")
            sync_file(descriptor)
        except OSError:
            os.ftruncate(descriptor, size)
            raise
    finally:
        os.close(descriptor)
    if new:
        sync_directory(path.parent)
