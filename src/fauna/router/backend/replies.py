"""Decoding of the replies to a multi-statement COM_QUERY, with the values as bytes.  Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fauna.router.backend.text_rows import error_in, packets_of
from fauna.rowstore.server import RawRow, Reply
from fauna.wire.framing import Reader

_LENGTH_BYTES: Final = {0xFC: 2, 0xFD: 3, 0xFE: 8}
_SHORTEST_OK_BYTES: Final = 7


def replies_of(data: bytes, deprecate_eof: bool) -> list[Reply]:
    packets, replies = packets_of(data), []
    for first in packets:
        if first[0] == 0xFF:
            replies.append(Reply(error=error_in(first)))
        elif first[0] == 0:
            replies.append(_ok(first))
        else:
            for _ in range(Reader(first).lenenc_int() + (not deprecate_eof)):
                if (definition := next(packets))[0] == 0xFF:
                    return [*replies, Reply(error=error_in(definition))]
            replies.append(_result(packets, 0xFFFFFF if deprecate_eof else 9))
    return replies


def _ok(packet: bytes) -> Reply:
    if len(packet) == _SHORTEST_OK_BYTES:
        return Reply(affected=packet[1])
    reader = Reader(packet[1:])
    affected, _ = reader.lenenc_int(), reader.lenenc_int()
    reader.position += 4  # the status and the number of warnings
    return Reply(affected=affected, info=reader.lenenc() if reader.position < len(reader.data) else b"")


def _result(packets: Iterator[bytes], end_bytes: int) -> Reply:
    rows: list[RawRow] = []
    for packet in packets:
        if packet[0] == 0xFF:
            return Reply(rows, error=error_in(packet))
        if packet[0] == 0xFE and len(packet) < end_bytes:
            break
        rows.append(_cells(packet))
    return Reply(rows)


def _cells(packet: bytes) -> RawRow:
    cells: list[bytes | None] = []
    position, end = 0, len(packet)
    while position < end:
        size = packet[position]
        position += 1
        if size == 0xFB:
            cells.append(None)
            continue
        if size > 0xFB:
            start, position = position, position + _LENGTH_BYTES[size]
            size = int.from_bytes(packet[start:position], "little")
        cells.append(packet[position : position + size])
        position += size
    return cells
