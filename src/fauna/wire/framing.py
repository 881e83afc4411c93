"""Packets: the 4-byte header, packets over 16 MB, and the compression protocol.  Pure: bytes in, bytes out.

https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_basic_packets.html
https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_basic_compression.html

A payload of 0xFFFFFF bytes or more travels as several packets; one of exactly 0xFFFFFF bytes means "more follows",
so a payload that is a multiple of it ends with an empty packet.
"""

from __future__ import annotations

import zlib
from struct import Struct
from typing import Final

from fauna.chain.unpacking import DecompressionError, TooLarge, unpack_zlib
from fauna.errors import SqlError, error
from fauna.wire.protocol import PACKET_BYTES_MAX

pack_header: Final = Struct("<I").pack  # length | sequence << 24
_pack_pair: Final = Struct("<II").pack
LENGTHS: Final = tuple(bytes((n,)) for n in range(251))
NULL: Final = b"\xfb"
_COMPRESS_BYTES_MIN: Final = 50  # MIN_COMPRESS_LENGTH: smaller payloads are sent uncompressed.
_COMPRESS_LEVEL: Final = 1  # This runs on the event loop: a quarter of the default level's time.


def malformed(what: str) -> SqlError:
    """Return the error for a malformed packet, after which the connection is closed."""
    return error("MALFORMED_COMMUNICATION_PACKET", what)


# --- length-encoded values -----------------------------------------------------------------------------------------


def lenenc_int(value: int) -> bytes:
    if value < 251:
        return LENGTHS[value]
    if value < 1 << 16:
        return b"\xfc" + value.to_bytes(2, "little")
    if value < 1 << 24:
        return b"\xfd" + value.to_bytes(3, "little")
    return b"\xfe" + value.to_bytes(8, "little")


def lenenc(data: bytes) -> bytes:
    """Encode a length-encoded string."""
    size = len(data)
    if size < 251:
        return LENGTHS[size] + data
    return lenenc_int(size) + data


class Reader:
    """A field reader over one payload. A missing field raises a malformed-packet error, never an IndexError."""

    __slots__ = ("data", "position")

    def __init__(self, data: bytes, position: int = 0) -> None:
        self.data = data
        self.position = position

    def left(self) -> int:
        return len(self.data) - self.position

    def take(self, size: int) -> bytes:
        end = self.position + size
        if end > len(self.data):
            raise malformed("a field extends past the end of the packet")
        taken = self.data[self.position : end]
        self.position = end
        return taken

    def integer(self, size: int) -> int:
        return int.from_bytes(self.take(size), "little")

    def lenenc_int(self) -> int:
        first = self.integer(1)
        if first < 251:
            return first
        size = {0xFC: 2, 0xFD: 3, 0xFE: 8}.get(first)
        if size is None:
            raise malformed("invalid length-encoded integer")
        return self.integer(size)

    def lenenc(self) -> bytes:
        data, start = self.data, self.position + 1
        if start <= len(data) and (size := data[start - 1]) < 251 and start + size <= len(data):
            self.position = start + size
            return data[start : start + size]
        return self.take(self.lenenc_int())

    def until_nul(self) -> bytes:
        """Read a NUL-terminated string. As in MySQL, the end of the packet also terminates it."""
        end = self.data.find(b"\0", self.position)
        if end < 0:
            return self.rest()
        taken = self.data[self.position : end]
        self.position = end + 1
        return taken

    def rest(self) -> bytes:
        return self.take(self.left())


# --- packets out ---------------------------------------------------------------------------------------------------


def frame(payload: bytes, sequence: int) -> bytes:
    """Return `payload` with its header, split if it is too long for one packet."""
    size = len(payload)
    if size < PACKET_BYTES_MAX:
        return pack_header(size | (sequence & 0xFF) << 24) + payload
    return b"".join(frames(payload, sequence)[0])


def frames(payload: bytes, sequence: int) -> tuple[list[bytes], int]:
    """Return `payload` as a list of packets, and the next sequence id."""
    pieces: list[bytes] = []
    position = 0
    while True:
        piece = payload[position : position + PACKET_BYTES_MAX]
        pieces.append(pack_header(len(piece) | (sequence & 0xFF) << 24))
        pieces.append(piece)
        sequence += 1
        position += PACKET_BYTES_MAX
        if len(piece) < PACKET_BYTES_MAX:
            return pieces, sequence


# --- packets in ----------------------------------------------------------------------------------------------------


class PacketReader:
    """The packet reader, which cuts a byte stream into payloads.

    `sequence` is the first sequence id of the reply to the last payload returned. `payload_bytes_max` is max_allowed_packet.
    A longer payload is discarded as it arrives and then raises error 1153, so that a client that writes everything before
    reading gets the error rather than a broken pipe.

    A packet of `long_bytes` or more is returned as the list of pieces in which it arrived, because joining 30 MB would block
    the event loop.
    """

    __slots__ = (
        "_buffer",
        "_expected",
        "_last",
        "_missing",
        "_parts",
        "_parts_bytes",
        "_skip",
        "_skipping",
        "_whole",
        "check_sequence",
        "long_bytes",
        "payload_bytes_max",
        "sequence",
    )

    def __init__(self, payload_bytes_max: int, long_bytes: int = 1 << 20) -> None:
        self.long_bytes = long_bytes
        self._missing = 0  # bytes of a long packet still to come
        self._whole = False  # those bytes also complete the payload
        self.payload_bytes_max = payload_bytes_max
        self.sequence = 0
        # Under compression only the compressed packets' sequence ids count; the inner ones vary by client.
        self.check_sequence = True
        self._buffer = bytearray()
        self._parts: list[bytes] = []
        self._parts_bytes = 0
        self._expected = 0  # the sequence id the next packet must carry
        self._skip = 0  # bytes of a too long packet still to come
        self._skipping = False
        self._last = True  # the packet being skipped ends its payload

    def feed(self, data: bytes) -> None:
        if self._skip:  # the buffer is empty while we skip
            skipped = min(self._skip, len(data))
            self._skip -= skipped
            data = data[skipped:]
        if self._missing:  # the buffer is empty here too
            piece = data[: self._missing]
            self._parts.append(piece)
            self._missing -= len(piece)
            data = data[len(piece) :]
        self._buffer += data

    def buffered(self) -> int:
        return len(self._buffer)

    def inside_packet(self) -> bool:
        """Return whether a packet has been received only in part."""
        return bool(self._buffer or self._parts or self._skipping)

    def start_command(self) -> None:
        """Expect a new command, whose first packet has sequence id 0."""
        self._expected = 0

    def expect(self, sequence: int) -> None:
        """Expect the client's reply to one of our packets, with this sequence id."""
        self._expected = sequence & 0xFF

    def take_rest(self) -> bytes:
        """Remove and return the unparsed bytes, when the stream switches to TLS or compression."""
        rest = bytes(self._buffer)
        self._buffer.clear()
        return rest

    def next(self) -> bytes | list[bytes] | None:
        """Return the next complete payload, or None until more bytes arrive.

        Raise 1156 for a wrong sequence id and 1153 for a payload over `payload_bytes_max`.
        """
        buffer = self._buffer
        if self._skipping and not self._skip and self._last:
            self._skipping = False
            raise error("NET_PACKET_TOO_LARGE")
        if self._whole and not self._missing:
            self._whole = False
            return self._take_parts()
        while not self._skip and not self._missing and len(buffer) >= 4:
            header = int.from_bytes(buffer[:4], "little")
            size = header & 0xFFFFFF
            if header >> 24 != self._expected:
                if self.check_sequence:
                    raise error("NET_PACKETS_OUT_OF_ORDER")
                self._expected = header >> 24
            if self._skipping or self._parts_bytes + size > self.payload_bytes_max:
                self._begin_skip(size)
                return self.next()
            if len(buffer) < size + 4:
                if size >= self.long_bytes:
                    self._begin_long(size)
                return None
            self._expected = self.sequence = (self._expected + 1) & 0xFF
            payload = bytes(memoryview(buffer)[4 : size + 4])
            del buffer[: size + 4]
            if size == PACKET_BYTES_MAX:
                self._parts.append(payload)
                self._parts_bytes += size
            elif self._parts:
                self._parts.append(payload)
                return self._take_parts()
            else:
                return payload
        return None

    def _begin_long(self, size: int) -> None:
        self._expected = self.sequence = (self._expected + 1) & 0xFF
        self._missing = size + 4 - len(self._buffer)
        self._whole = size < PACKET_BYTES_MAX
        if len(self._buffer) > 4:
            self._parts.append(bytes(self._buffer[4:]))
        self._parts_bytes += size
        self._buffer = bytearray()

    def _take_parts(self) -> list[bytes]:
        parts, self._parts = self._parts, []
        self._parts_bytes = 0
        return parts

    def _begin_skip(self, size: int) -> None:
        self._skipping = True
        self._last = size < PACKET_BYTES_MAX
        self._parts = []
        self._parts_bytes = 0
        self._expected = self.sequence = (self._expected + 1) & 0xFF
        available = min(size, len(self._buffer) - 4)
        del self._buffer[: available + 4]
        self._skip = size - available


# --- compression ---------------------------------------------------------------------------------------------------


class Compression:
    """The compression protocol, zlib: wraps what goes out, unwraps what comes in."""

    __slots__ = ("_buffer", "sequence")

    def __init__(self) -> None:
        self.sequence = 0
        self._buffer = bytearray()

    def unwrap(self, data: bytes) -> bytes:
        """Return the decompressed bytes of the packets that `data` completes; raise a malformed-packet error for invalid
        input.
        """
        buffer = self._buffer
        buffer += data
        plain: list[bytes] = []
        while len(buffer) >= 7:
            size = int.from_bytes(buffer[:3], "little")
            if len(buffer) < size + 7:
                break
            self.sequence = (buffer[3] + 1) & 0xFF
            plain_size = int.from_bytes(buffer[4:7], "little")
            body = bytes(memoryview(buffer)[7 : size + 7])
            del buffer[: size + 7]
            plain.append(_inflate(body, plain_size) if plain_size else body)
        return b"".join(plain)

    def wrap(self, data: bytes) -> bytes:
        """Return `data` (whole packets) as compressed packets."""
        pieces: list[bytes] = []
        for position in range(0, len(data), PACKET_BYTES_MAX):
            piece = data[position : position + PACKET_BYTES_MAX]
            plain_size = len(piece)
            packed = zlib.compress(piece, _COMPRESS_LEVEL) if plain_size >= _COMPRESS_BYTES_MIN else piece
            if len(packed) >= plain_size:
                packed, plain_size = piece, 0
            header = len(packed) | (self.sequence & 0xFF) << 24
            pieces.append(_pack_pair(header, plain_size)[:7])
            pieces.append(packed)
            self.sequence = (self.sequence + 1) & 0xFF
        return b"".join(pieces)


def _inflate(body: bytes, plain_size: int) -> bytes:
    """Decompress exactly `plain_size` bytes. The declared size (under 16 MB) bounds what a hostile packet can expand to."""
    try:
        plain = unpack_zlib(body, plain_size)
    except TooLarge:
        plain = b""
    except DecompressionError:
        raise malformed("a compressed packet is damaged") from None
    if len(plain) != plain_size:
        raise malformed("the length of a compressed packet does not match its header")
    return plain
