"""The packet framing of a query node's byte stream, which tells commands from the data that continues them.  Pure.

Only a few short commands are buffered until they are complete; everything else is passed on as it arrives.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from enum import Enum, auto
from typing import Final

from fauna.cluster.proxy.protocol import COM_PROXY, COMMAND_BYTES

_HEADER_BYTES: Final = 4
_PACKET_BYTES_MAX: Final = 0xFFFFFF
_KILL_BYTES_MAX: Final = 1 << 20
_MAY_KILL: Final = re.compile(rb"\x03\s*+(?:[Kk]|\Z)")
_WITHOUT_REPLY: Final = b"\x01\x18\x19"  # COM_QUIT, COM_STMT_SEND_LONG_DATA, COM_STMT_CLOSE


class Piece(Enum):
    """The kind of a piece of the stream."""

    COMMAND = auto()  # the start of a command that has a reply
    MAY_KILL = auto()  # a whole COM_QUERY that may be a KILL statement
    WITHOUT_REPLY = auto()  # the start of a command that has none
    FOR_PROXY = auto()  # a whole proxy command
    REST = auto()  # more of the last command, or of a file


class CommandStream:
    """The position in a query node's stream.

    left            the bytes of the current packet that have not arrived
    continues       the next packet continues the current one
    in_file         the packets are those of a file, which ends with an empty one
    kept            the start of a packet whose kind is not known yet
    """

    def __init__(self) -> None:
        self.left = 0
        self.continues = False
        self.in_file = False
        self.kept = b""

    @property
    def is_complete(self) -> bool:
        """Return whether the last piece has completed its command."""
        return not (self.left or self.continues)

    def split(self, data: bytes) -> Iterator[tuple[Piece, bytes]]:
        """Yield the pieces of the next bytes. The attributes describe the position after the piece that was yielded last."""
        data, self.kept = self.kept + data, b""
        position = 0
        while position < len(data):
            kind = Piece.REST if self.left else self._begin_packet(data, position)
            if kind is None:
                self.kept = data[position:]
                return
            piece = data[position : position + self.left]
            self.left -= len(piece)
            position += len(piece)
            yield kind, piece

    def _begin_packet(self, data: bytes, position: int) -> Piece | None:
        """Enter the packet at `position` and return its kind, or return None if more bytes are needed."""
        if position + _HEADER_BYTES > len(data):
            return None
        size = int.from_bytes(data[position : position + 3], "little")
        kind: Piece | None = Piece.REST
        if self.continues:
            pass
        elif self.in_file or data[position + 3] or not size:
            self.in_file = size > 0
        else:
            kind = self._command_kind(data, position + _HEADER_BYTES, size)
        if kind is not None:
            self.left, self.continues = _HEADER_BYTES + size, size == _PACKET_BYTES_MAX
        return kind

    def _command_kind(self, data: bytes, start: int, size: int) -> Piece | None:
        if start == len(data):
            return None
        is_whole = start + size <= len(data)
        if data[start] == COM_PROXY and _HEADER_BYTES + size == COMMAND_BYTES:
            return Piece.FOR_PROXY if is_whole else None
        if size <= _KILL_BYTES_MAX and _MAY_KILL.match(data, start, start + size):
            return Piece.MAY_KILL if is_whole else None
        return Piece.WITHOUT_REPLY if data[start] in _WITHOUT_REPLY else Piece.COMMAND
