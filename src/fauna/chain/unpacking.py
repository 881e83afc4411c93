"""Decompression of untrusted data within a memory limit.

A few bytes can expand to gigabytes, so everything that comes from a file or a client is decompressed here.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable
from compression import zstd

from fauna.errors import FaunaError


class DecompressionError(FaunaError):
    """Damaged compressed data. The message describes the damage."""


class TooLarge(DecompressionError):
    """Compressed data that would expand beyond the limit. `start` is the content up to the first byte too many."""

    def __init__(self, start: bytes) -> None:
        super().__init__(f"the uncompressed data has more than {len(start) - 1:,} bytes")
        self.start = start


def unpack_zstd(data: bytes, bytes_max: int, prefix: bytes = b"") -> bytes:
    """Return a Zstandard frame's content; raise TooLarge if it exceeds `bytes_max`. `prefix` is its dictionary, if it has one."""
    unpacker = zstd.ZstdDecompressor(zstd.ZstdDict(prefix, is_raw=True).as_prefix if prefix else None)
    found = _bounded(unpacker.decompress, data, bytes_max)
    if not unpacker.eof:
        raise DecompressionError("the compressed data is truncated")
    return found


def unpack_zlib(data: bytes, bytes_max: int) -> bytes:
    """Return a zlib stream's content; raise TooLarge if it exceeds `bytes_max`."""
    return _bounded(zlib.decompressobj().decompress, data, bytes_max)


def _bounded(decompress: Callable[[bytes, int], bytes], data: bytes, bytes_max: int) -> bytes:
    try:
        found = decompress(data, bytes_max + 1)
    except (zlib.error, zstd.ZstdError) as problem:
        raise DecompressionError(str(problem)) from None
    if len(found) > bytes_max:
        raise TooLarge(found)
    return found
