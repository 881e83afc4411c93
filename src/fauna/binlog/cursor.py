"""Bounds-checked reading of binlog bytes."""

from __future__ import annotations

import struct
import zlib
from typing import Final

from fauna.errors import FaunaError

EVENT_BYTES_MAX: Final = 1 << 30  # the servers' own limit
DAMAGE: Final = (IndexError, ValueError, OverflowError, struct.error, zlib.error)
"""The exceptions that reading damaged bytes can raise. The package's entry points turn them into `BinlogError`."""
_PACKED_SIZES: Final = {252: 2, 253: 3, 254: 8}


class BinlogError(FaunaError):
    """An event or a value that is damaged or unsupported."""


class Cursor:
    """A read position in bytes. Reading past the end raises ValueError."""

    __slots__ = ("at", "data")

    def __init__(self, data: bytes, at: int = 0) -> None:
        self.data = data
        self.at = at

    @property
    def has_more(self) -> bool:
        return self.at < len(self.data)

    def take(self, size: int) -> bytes:
        start, self.at = self.at, self.at + size
        if size < 0 or self.at > len(self.data):
            raise ValueError("the data ends too early")
        return self.data[start : self.at]

    def rest(self) -> bytes:
        return self.take(len(self.data) - self.at)

    def number(self, size: int) -> int:
        """Read an unsigned little-endian integer."""
        return int.from_bytes(self.take(size), "little")

    def varint(self) -> int:
        """Read an integer of MySQL's serialization library. The low 1 bits of its first byte count the further bytes."""
        first = self.data[self.at]
        size = (~first & first + 1).bit_length()
        return self.number(size) >> min(size, 8)

    def packed(self) -> int:
        """Read a length-encoded integer."""
        first = self.take(1)[0]
        return self.number(_PACKED_SIZES[first]) if first in _PACKED_SIZES else first

    def string(self) -> bytes:
        """Read a length-encoded string."""
        return self.take(self.packed())


def inflate(data: bytes) -> bytes:
    """Decompress one of MariaDB's compressed events or column values: a header byte, the original size, and zlib data."""
    header = data[0]
    start = 1 + (header & 7)
    size = int.from_bytes(data[1:start], "big")
    if header >> 4 != 8 or size > EVENT_BYTES_MAX:
        raise ValueError("the compression header is invalid")
    plain = zlib.decompressobj(-zlib.MAX_WBITS if header & 8 else zlib.MAX_WBITS).decompress(data[start:], size + 1)
    if len(plain) != size:
        raise ValueError("the compressed data has the wrong size")
    return plain
