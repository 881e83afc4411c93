"""Encrypted temporary files, readable only by the process that wrote them and only while it runs.

A file consists of chunks with 4,096 bytes of content each; the last may be shorter. A chunk is a 12-byte nonce and the
AES-256-GCM ciphertext under a per-file key. It gets a new nonce each time it is written, and its position in the file is its
associated data.
"""

from __future__ import annotations

import io
import os
import tempfile
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final, cast

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from fauna.directories.spill import spill_directory
from fauna.encryption import keyring

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

_CHUNK: Final = 4096
_NONCE: Final = 12
_ADDED: Final = _NONCE + 16
_STORED: Final = _CHUNK + _ADDED
_BUFFER: Final = 1 << 18


class Chunks:
    """Random access to an encrypted file, whose descriptor this object owns. It is not thread-safe."""

    def __init__(self, descriptor: int, cipher: AESGCM | None = None) -> None:
        """Wrap a descriptor. `cipher` is that of another Chunks on the same file, or None for a new key."""
        self._descriptor = descriptor
        self._cipher = cipher or AESGCM(AESGCM.generate_key(256))

    def again(self) -> Chunks:
        """Return a duplicate for the same file, which is closed separately."""
        return Chunks(os.dup(self._descriptor), self._cipher)

    @property
    def size(self) -> int:
        whole, rest = divmod(os.fstat(self._descriptor).st_size, _STORED)
        return whole * _CHUNK + max(0, rest - _ADDED)

    def read(self, size: int, at: int) -> bytes:
        """Read `size` bytes at offset `at`, or fewer at the end of the file."""
        first, skip = divmod(at, _CHUNK)
        count = (skip + size + _CHUNK - 1) // _CHUNK
        stored = os.pread(self._descriptor, count * _STORED, first * _STORED)
        parts = [
            self._opened(stored[start : start + _STORED], first + start // _STORED) for start in range(0, len(stored), _STORED)
        ]
        return b"".join(parts)[skip : skip + size]

    def write(self, data: bytes | memoryview, at: int) -> None:
        """Write at offset `at`, filling any gap after the end of the file with zeros."""
        size = self.size
        if at > size:
            self.write(bytes(min(at - size, _CHUNK - size % _CHUNK)), size)
            return self.write(data, at)
        left = memoryview(data)
        sealed: list[bytes] = []
        first, skip = divmod(at, _CHUNK)
        number = first
        while left:
            piece = bytes(left[: _CHUNK - skip])
            left = left[len(piece) :]
            if len(piece) < _CHUNK:  # partial chunk: merge with the existing content
                there = self.read(_CHUNK, number * _CHUNK)
                piece = there[:skip] + piece + there[skip + len(piece) :]
            nonce = os.urandom(_NONCE)
            sealed.append(nonce + self._cipher.encrypt(nonce, piece, number.to_bytes(8, "big")))
            number, skip = number + 1, 0
        whole = memoryview(b"".join(sealed))
        place = first * _STORED
        while whole:
            written = os.pwrite(self._descriptor, whole, place)
            whole, place = whole[written:], place + written

    def truncate(self, size: int) -> None:
        """Shrink the file to `size`, which must not exceed the current size."""
        number, rest = divmod(size, _CHUNK)
        kept = self.read(rest, number * _CHUNK) if rest else b""
        os.ftruncate(self._descriptor, number * _STORED)
        if kept:
            self.write(kept, number * _CHUNK)

    def close(self) -> None:
        """Close the file. Repeated calls do nothing."""
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1

    def _opened(self, stored: bytes, number: int) -> bytes:
        try:
            return self._cipher.decrypt(stored[:_NONCE], stored[_NONCE:], number.to_bytes(8, "big"))
        except InvalidTag, ValueError:
            raise OSError(f"a temporary file is damaged at byte {number * _STORED}") from None


class SealedFile(io.RawIOBase):
    """A file object with a current position, on top of `Chunks`."""

    def __init__(self, chunks: Chunks) -> None:
        super().__init__()
        self._chunks = chunks
        self._at = 0

    def readable(self) -> bool:
        return True

    def writable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def readinto(self, buffer: WriteableBuffer) -> int:
        into = memoryview(buffer).cast("B")
        found = self._chunks.read(len(into), self._at)
        into[: len(found)] = found
        self._at += len(found)
        return len(found)

    def write(self, data: ReadableBuffer) -> int:
        given = memoryview(data).cast("B")
        self._chunks.write(given, self._at)
        self._at += len(given)
        return len(given)

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        start = {os.SEEK_SET: 0, os.SEEK_CUR: self._at}.get(whence, self._chunks.size)
        self._at = start + offset
        return self._at

    def truncate(self, size: int | None = None) -> int:
        size = self._at if size is None else size
        self._chunks.truncate(size)
        return size

    def close(self) -> None:
        if not self.closed:
            self._chunks.close()
        super().close()


def temporary_file(prefix: str = "faunadb-", within: Path | None = None, *, buffered: bool = True) -> IO[bytes]:
    """Return an anonymous temporary file, encrypted if this process has an encrypted data directory open."""
    buffering, within = _BUFFER if buffered else 0, within or spill_directory()
    file: IO[bytes] = tempfile.TemporaryFile(prefix=prefix, dir=within, buffering=buffering)  # noqa: SIM115 (the caller closes it)
    if not keyring.encrypts_temporary_files():
        return file
    with file:
        sealed = SealedFile(Chunks(os.dup(file.fileno())))
    return cast(IO[bytes], io.BufferedRandom(sealed, _BUFFER) if buffered else sealed)
