"""The interface of a store. File names are relative and separated by `/`."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable
from contextlib import AbstractContextManager
from pathlib import Path
from typing import IO, Protocol


class Upload(Protocol):
    """A file that is being written. It exists only after `finish`."""

    def write(self, data: bytes) -> None: ...
    def finish(self) -> None: ...
    def abandon(self) -> None:
        """Discard what was written, unless it is finished. Idempotent."""


class Store(ABC):
    """A set of files. Thread-safe. A missing file is FileNotFoundError. `str()` names the store in messages.

    address    the text from which `store_at` returns this store in any process
    directory  the path of a local store, or None
    """

    address: str
    directory: Path | None = None

    @abstractmethod
    def shown(self, name: str) -> str:
        """Return a file's name for a message."""

    @abstractmethod
    def must_be_configured(self) -> None:
        """Raise OSError if a library or the credentials are missing. No request is sent."""

    @abstractmethod
    def must_refuse_stale_writes(self) -> None:
        """Raise OSError unless the conditions of `swap` are enforced."""

    @abstractmethod
    def locked(self) -> AbstractContextManager[None]:
        """Prepare for writing. A directory is created and locked, or BlockingIOError is raised; a bucket has no lock."""

    @abstractmethod
    def entries(self) -> list[str]:
        """Return the first parts of all names."""

    @abstractmethod
    def sizes(self) -> dict[str, int]:
        """Return the size of every file, by name."""

    @abstractmethod
    def open(self, name: str) -> IO[bytes]:
        """Open a file for sequential reading."""

    @abstractmethod
    def create(self, name: str) -> Upload:
        """Begin to write a file, which replaces any other of that name."""

    @abstractmethod
    def read(self, name: str) -> tuple[bytes, str]:
        """Return a small file's content and version."""

    @abstractmethod
    def swap(self, name: str, data: bytes, version: str | None) -> str:
        """Replace a file if it still has this version (None: if it does not exist), and return the new version.

        The caller is inside `locked`. Raise FileExistsError if the condition fails. After another error it may be written.
        """

    @abstractmethod
    def remove(self, names: Iterable[str]) -> None:
        """Remove those of the files that exist."""

    def write(self, name: str, data: bytes) -> None:
        upload = self.create(name)
        try:
            upload.write(data)
            upload.finish()
        except BaseException:
            upload.abandon()
            raise
