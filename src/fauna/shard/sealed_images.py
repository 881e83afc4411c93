"""Images: copies of shard files in the unencrypted form that backups and followers use.

In an encrypted directory an image is itself stored encrypted, so that only this process can read it. SQLite accesses it
through a VFS written in Python, which is fast enough only for sequential reads and a few lookups.
"""

from __future__ import annotations

import io
import os
from collections.abc import Buffer
from functools import cache
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final, cast

import apsw

from fauna.directories import open_private
from fauna.encryption import keyring

if TYPE_CHECKING:
    from fauna.encryption.sealed_files import Chunks

_NAME: Final = "faunadb-sealed"
_BUFFER: Final = 1 << 20
_images: dict[str, Chunks] = {}


def is_image(path: Path | str) -> bool:
    """Return whether `path` is an image that this process has encrypted."""
    return bool(_images) and os.path.abspath(path) in _images


def write_image(path: Path) -> IO[bytes]:
    """Create an image at `path` for sequential writing. Remove it with `remove_image`."""
    from fauna.encryption.sealed_files import SealedFile

    if keyring.key_of(path) is None:
        return open_private(path)
    return cast(IO[bytes], io.BufferedWriter(SealedFile(_new(path).again()), _BUFFER))


def read_image(path: Path) -> IO[bytes]:
    """Open an image for reading. It stays readable after it is removed."""
    from fauna.encryption.sealed_files import SealedFile

    if not is_image(path):
        return path.open("rb")
    return cast(IO[bytes], io.BufferedReader(SealedFile(_images[os.path.abspath(path)].again()), _BUFFER))


def remove_image(path: Path) -> None:
    """Remove an image, if it exists."""
    chunks = _images.pop(os.path.abspath(path), None)
    if chunks is not None:
        chunks.close()
    for each in (path, Path(f"{path}-wal"), Path(f"{path}-shm")):
        each.unlink(missing_ok=True)


def _new(path: Path | str) -> Chunks:
    from fauna.encryption.sealed_files import Chunks

    descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    chunks = _images[os.path.abspath(path)] = Chunks(descriptor)
    return chunks


@cache  # one for the process
def vfs() -> str:
    """Return the name of the VFS that opens encrypted images."""
    _kept.append(_SealedImages(_NAME, "unix"))
    return _NAME


_kept: list[apsw.VFS] = []
"""References that keep the VFS alive, since SQLite knows only its name."""


class _SealedImages(apsw.VFS):
    def xOpen(self, name: str | apsw.URIFilename | None, flags: list[int]) -> _Image:  # noqa: N802 (SQLite's names)
        path = name.filename() if isinstance(name, apsw.URIFilename) else name
        assert path is not None
        return _Image(_images.get(os.path.abspath(path)) or _new(path))

    def xDelete(self, filename: str, syncdir: bool) -> None:  # noqa: N802
        remove_image(Path(filename))


class _Image(apsw.VFSFile):
    """An open encrypted image. Only one connection uses it at a time, so it needs no locks."""

    def __init__(self, chunks: Chunks) -> None:
        self._chunks = chunks

    def xRead(self, amount: int, offset: int) -> bytes:  # noqa: N802
        return self._chunks.read(amount, offset)

    def xWrite(self, data: Buffer, offset: int) -> None:  # noqa: N802
        self._chunks.write(memoryview(data), offset)

    def xTruncate(self, size: int) -> None:  # noqa: N802
        self._chunks.truncate(size)

    def xFileSize(self) -> int:  # noqa: N802
        return self._chunks.size

    def xSync(self, flags: int) -> None:  # noqa: N802
        """Do nothing: an image that only this process can read need not survive it."""

    def xClose(self) -> None:  # noqa: N802
        """Do nothing: the image stays until it is removed."""

    def xLock(self, level: int) -> None:  # noqa: N802
        pass

    def xUnlock(self, level: int) -> None:  # noqa: N802
        pass

    def xCheckReservedLock(self) -> bool:  # noqa: N802
        return False

    def xFileControl(self, op: int, pointer: int) -> bool:  # noqa: N802
        return False

    def xSectorSize(self) -> int:  # noqa: N802
        return 4096

    def xDeviceCharacteristics(self) -> int:  # noqa: N802
        return 0
