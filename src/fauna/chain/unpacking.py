"""Decompression of untrusted data within a memory limit.

A few bytes can expand to gigabytes, and the Zstandard library ignores its limit for a frame that declares its size.
Everything that comes from a file or a client is therefore decompressed here.
"""

from __future__ import annotations

import zlib

import zstandard

from fauna.errors import FaunaError


class DecompressionError(FaunaError):
    """Damaged compressed data. The message describes the damage."""


class TooLarge(DecompressionError):
    """Compressed data that would expand beyond the limit."""


class ZstdUnpacker:
    """A reusable Zstandard decompressor. Each thread needs its own."""

    __slots__ = ("_decompressor",)

    def __init__(self) -> None:
        self._decompressor = zstandard.ZstdDecompressor()

    def unpack(self, data: bytes, bytes_max: int) -> bytes:
        """Return a frame's content; raise TooLarge if it exceeds `bytes_max`."""
        try:
            size = zstandard.frame_content_size(data)
            if size > bytes_max:
                raise TooLarge(f"the uncompressed data has {size:,} bytes, but the limit is {bytes_max:,}")
            found: bytes = self._decompressor.decompress(data, max_output_size=bytes_max)
        except zstandard.ZstdError as problem:
            raise DecompressionError(str(problem)) from None
        return found

    def start(self, data: bytes, size: int) -> bytes:
        """Return up to the first `size` bytes of a frame's content."""
        try:
            with self._decompressor.stream_reader(data) as reader:
                found: bytes = reader.read(size)
        except zstandard.ZstdError as problem:
            raise DecompressionError(str(problem)) from None
        return found


def unpack_zlib(data: bytes, bytes_max: int) -> bytes:
    """Return a zlib stream's content; raise TooLarge if it exceeds `bytes_max`."""
    unpacker = zlib.decompressobj()
    try:
        found = unpacker.decompress(data, bytes_max + 1)
    except zlib.error as problem:
        raise DecompressionError(str(problem)) from None
    if len(found) > bytes_max:
        raise TooLarge(f"the uncompressed data has more than {bytes_max:,} bytes")
    return found
