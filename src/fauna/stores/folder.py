"""The store in a local directory. Its files are private to their owner."""

from __future__ import annotations

import errno
import fcntl
import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from hashlib import sha256
from pathlib import Path
from typing import IO, Final

from fauna.directories import LOCK_FILE, open_private, sync_directory
from fauna.operating_system import sync_file
from fauna.stores.store import Store, Upload

TEMPORARY: Final = ".tmp"
_SMALL_BYTES_MAX: Final = 1 << 30


class Folder(Store):
    directory: Path

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.address = str(directory.absolute())

    def __str__(self) -> str:
        return str(self.directory)

    def shown(self, name: str) -> str:
        return str(self.directory / name)

    def must_be_configured(self) -> None:
        """A directory needs no configuration."""

    def must_refuse_stale_writes(self) -> None:
        """`swap` checks its condition itself."""

    @contextmanager
    def locked(self) -> Iterator[None]:
        try:
            self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        except FileExistsError:
            raise NotADirectoryError(errno.ENOTDIR, "it is not a directory") from None
        descriptor = os.open(self.directory / LOCK_FILE, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            yield
        finally:
            os.close(descriptor)

    def entries(self) -> list[str]:
        return os.listdir(self.directory)

    def sizes(self) -> dict[str, int]:
        found = {}
        for parent, _, names in self.directory.walk():
            for path in map(parent.joinpath, names):
                with suppress(FileNotFoundError):
                    found[path.relative_to(self.directory).as_posix()] = path.stat().st_size
        return found

    def open(self, name: str) -> IO[bytes]:
        try:
            return (self.directory / name).open("rb")
        except NotADirectoryError:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT)) from None

    def create(self, name: str) -> Upload:
        path = self.directory / name
        if path.parent != self.directory and not path.parent.exists():
            path.parent.mkdir(mode=0o700)
            sync_directory(self.directory)
        return _NewFile(path)

    def read(self, name: str) -> tuple[bytes, str]:
        with self.open(name) as file:
            if os.fstat(file.fileno()).st_size > _SMALL_BYTES_MAX:
                raise OSError(errno.EFBIG, os.strerror(errno.EFBIG))
            data = file.read()
        return data, sha256(data).hexdigest()

    def swap(self, name: str, data: bytes, version: str | None) -> str:
        try:
            found: str | None = self.read(name)[1]
        except FileNotFoundError:
            found = None
        if found != version:
            raise FileExistsError(errno.EEXIST, "another process has changed it")
        self.write(name, data)
        return sha256(data).hexdigest()

    def remove(self, names: Iterable[str]) -> None:
        for path in map(self.directory.joinpath, names):
            path.unlink(missing_ok=True)
            if path.parent != self.directory:
                with suppress(OSError):  # it has other files
                    path.parent.rmdir()


class _NewFile:
    """A file that has a temporary name until it is complete."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._temporary = path.with_name(path.name + TEMPORARY)
        self._file = open_private(self._temporary)

    def write(self, data: bytes) -> None:
        self._file.write(data)

    def finish(self) -> None:
        self._file.flush()
        sync_file(self._file.fileno())
        self._file.close()
        os.replace(self._temporary, self._path)
        sync_directory(self._path.parent)

    def abandon(self) -> None:
        with suppress(OSError):  # on a full disk, the buffer cannot be written
            self._file.close()
        self._temporary.unlink(missing_ok=True)
