"""Compression of block payloads: a codec byte, followed by the raw or compressed changes."""

from __future__ import annotations

import io
from compression import zstd
from typing import Final

from fauna.chain.encoding import Malformed, read_varint
from fauna.chain.unpacking import DecompressionError, TooLarge, unpack_zstd

RAW: Final = b"\x00"
ZSTD: Final = b"\x01"
IN_PARTS: Final = b"\x02"
"""The codec of a payload that is stored separately in parts, each with its own codec byte."""
# Below this size compression is not worth it: it would take a tenth of a small commit's time.
_PACKED_FROM_BYTES: Final = 4096
_STEP_BYTES: Final = 1 << 18
_SAMPLE_BYTES: Final = 8 << 20  # a payload that has not shrunk by then stays raw, which spares a second copy
_PAYLOAD_BYTES_MAX: Final = 1 << 31
_LENGTH_BYTES_MAX: Final = 10
PART_BYTES: Final = 1 << 20
"""The size at which a writer ends a part, after at most 64 KiB more or one large change."""
# The last change of a compressed part begins before this offset. Pruning replaces changes of as few as 6 bytes by 37.
_START_BYTES: Final = 7 * PART_BYTES


def joined(pieces: list[bytes]) -> bytes:
    """Return a payload with the raw codec byte, and empty the list.

    The pieces and the codec byte are joined once, because `join` releases the GIL while it copies megabytes and `+` does not.
    """
    pieces.insert(0, RAW)
    raw = b"".join(pieces)
    pieces.clear()
    return raw


class Packer:
    __slots__ = ("_compressor",)

    def __init__(self) -> None:
        self._compressor = zstd.ZstdCompressor(level=1)

    def pack(self, pieces: list[bytes]) -> bytes:
        """Encode a payload from `pieces`, and empty the list."""
        return self.packed(joined(pieces))

    def packed(self, raw: bytes) -> bytes:
        """Compress a payload that has the raw codec byte, if that is worthwhile and `unpacked` would accept the result.

        Every payload is stored through this method, and a raw one is always accepted.
        """
        size = len(raw) - 1
        if _PACKED_FROM_BYTES <= size and (size <= _START_BYTES or size <= _size_max(raw[1 : 1 + _START_BYTES])):
            return self._compressed(memoryview(raw)[1:]) or raw
        return raw

    def _compressed(self, data: memoryview) -> bytes | None:
        """Return a smaller payload, or None. It is written in pieces, because the compressor holds each result twice."""
        small, done = io.BytesIO(), 0
        small.write(ZSTD)
        while len(data) - done > _STEP_BYTES:
            small.write(self._compressor.compress(data[done : done + _STEP_BYTES]))
            done += _STEP_BYTES
            if done >= _SAMPLE_BYTES and small.tell() > 0.95 * done:
                self._compressor.flush()
                return None
        small.write(self._compressor.compress(data[done:], zstd.ZstdCompressor.FLUSH_FRAME))
        return small.getvalue() if small.tell() <= len(data) else None


def unpacked(payload: bytes) -> bytes:
    """Return the changes of a stored payload or part; raise Malformed if it is invalid.

    Only the last change can be large, so a payload that claims otherwise is refused after its first few megabytes.
    """

    codec, data = payload[:1], payload[1:]
    if codec == RAW:
        return data
    if codec != ZSTD:
        raise Malformed(f"unknown compression codec {payload[:1].hex()!r}")
    try:
        try:
            return unpack_zstd(data, _START_BYTES)
        except TooLarge as large:
            size_max = _size_max(large.start[:_START_BYTES])
        return unpack_zstd(data, size_max)
    except DecompressionError as failed:
        raise Malformed(f"cannot decompress the block's changes: {failed}") from None


def _size_max(start: bytes) -> int:
    """Return the size that a compressed payload may have: up to the end of the last change that begins in its first bytes."""
    at = 0
    while at < len(start) - _LENGTH_BYTES_MAX:
        size, at = read_varint(start, at)
        at += size
    return min(at, _PAYLOAD_BYTES_MAX)
