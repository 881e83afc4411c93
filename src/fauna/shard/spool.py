"""A spill file for changes or rows that do not fit in memory. Only one piece is in memory at a time."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from os import SEEK_CUR
from typing import Final

from fauna.chain.encoding import varint
from fauna.encryption.sealed_files import temporary_file
from fauna.native.library import split_changes

_PIECE_BYTES: Final = 1 << 18


class Spool:
    """An ordered sequence of encoded changes, which can be truncated."""

    __slots__ = ("_file", "_stored", "_tail", "changes")

    def __init__(self) -> None:
        self._file = temporary_file("faunadb-block-", buffered=False)
        self._stored = 0  # bytes in the file
        self._tail = bytearray()  # buffered bytes that follow them
        self.changes = 0  # how many were added

    @property
    def size(self) -> int:
        """Return the size in bytes, for `cut_back`."""
        return self._stored + len(self._tail)

    def add(self, change: bytes) -> None:
        self.changes += 1
        tail = self._tail
        tail += varint(len(change))
        if len(change) >= _PIECE_BYTES:  # write it directly: copying megabytes would hold the interpreter lock
            self._store()
            self._write(change)
            return
        tail += change
        if len(tail) >= _PIECE_BYTES:
            self._store()

    def add_pieces(self, pieces: Sequence[bytes]) -> None:
        """Add a large change without joining its pieces."""
        self.changes += 1
        self._tail += varint(sum(map(len, pieces)))
        self._store()
        for piece in pieces:
            self._write(piece)

    def _store(self) -> None:
        self._write(self._tail)
        self._tail = bytearray()

    def _write(self, data: bytes | bytearray) -> None:
        left = memoryview(data)
        while left:
            left = left[self._file.write(left) :]
        self._stored += len(data)

    def cut_back(self, size: int) -> None:
        """Truncate to an earlier `size`."""
        if size >= self._stored:
            del self._tail[size - self._stored :]
            return
        self._tail = bytearray()
        self._file.truncate(size)
        self._file.seek(size)
        self._stored = size

    def __iter__(self) -> Iterator[bytes]:
        """Yield all changes, to one iterator at a time. The spool must not be modified afterwards."""
        file = self._file
        file.seek(0)
        left = b""
        while piece := file.read(_PIECE_BYTES):
            left += piece
            changes, rest = split_changes(left)
            left = left[rest:]
            yield from changes
            length, start = _head(left)
            if length >= _PIECE_BYTES:  # it is entirely in the file, so read it directly
                file.seek(start - len(left), SEEK_CUR)
                yield self._read(length)
                left = b""
        yield from split_changes(left + self._tail)[0]

    def _read(self, size: int) -> bytes:
        found = self._file.read(size)
        while len(found) < size and (more := self._file.read(size - len(found))):  # the system reads 2 GB at most
            found = b"".join((found, more))
        return found

    def close(self) -> None:
        self._file.close()


def _head(data: bytes) -> tuple[int, int]:
    """Return the length and offset of the first change in `data`; 0 if the prefix is incomplete."""
    length = at = 0
    for byte in data[:10]:
        length |= (byte & 127) << 7 * at
        at += 1
        if byte < 128:
            return length, at
    return 0, 0
