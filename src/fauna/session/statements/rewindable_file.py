"""A client's file that can be read again from its start, for a LOAD DATA that restarts after a lock wait."""

from __future__ import annotations

from collections.abc import Iterator
from typing import IO, Final

from fauna.encryption.sealed_files import temporary_file

_PIECE_BYTES: Final = 1 << 18


class RewindableFile:
    """The pieces of a file. Those that have been read are kept in a temporary file, for as long as there is space."""

    def __init__(self, pieces: Iterator[bytes]) -> None:
        self._pieces = pieces
        self._file: IO[bytes] | None = None
        self.can_rewind = True

    def from_start(self) -> Iterator[bytes]:
        """Yield all pieces. An earlier iterator must not be used again."""
        if self._file is not None:
            self._file.seek(0)
            while piece := self._file.read(_PIECE_BYTES):
                yield piece
        for piece in self._pieces:
            if self.can_rewind:
                self._keep(piece)
            yield piece

    def _keep(self, piece: bytes) -> None:
        try:
            file = self._file = self._file or temporary_file("faunadb-load-", buffered=False)
            left = memoryview(piece)
            while left:
                left = left[file.write(left) :]
        except OSError:
            self.close()

    def close(self) -> None:
        self.can_rewind = False
        if self._file is not None:
            self._file.close()
