"""Decoding of the replies to COM_QUERY.  Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fauna.errors import SqlError
from fauna.native.library import cells_of, take_rows
from fauna.router.backend.response_parser import PACKET_BYTES_MAX
from fauna.rowstore.server import RawRow, Reply
from fauna.wire.framing import Reader

Row = tuple[str | None, ...]

_SHORTEST_OK_BYTES: Final = 7


def rows_of(data: bytes, deprecate_eof: bool) -> Sequence[Row]:
    """Return the rows of the first result as text, or raise its error."""
    return texts_of(replies_of(data, deprecate_eof)[0])


def texts_of(reply: Reply) -> Sequence[Row]:
    if reply.error is not None:
        raise reply.error
    return [tuple([None if cell is None else cell.decode("utf-8", "surrogateescape") for cell in row]) for row in reply.rows]


def replies_of(data: bytes, deprecate_eof: bool) -> list[Reply]:
    """Return the reply to each statement, with the values as bytes."""
    replies, position = [], 0
    while position < len(data):
        first, position = _payload_at(data, position)
        if first[0] == 0xFF:
            replies.append(Reply(error=error_in(first)))
        elif first[0] == 0:
            replies.append(_ok(first))
        else:
            for _ in range((first[0] if len(first) == 1 else Reader(first).lenenc_int()) + (not deprecate_eof)):
                if data[position + 4] == 0xFF:
                    return [*replies, Reply(error=error_in(_payload_at(data, position)[0]))]
                position += 4 + (data[position] | data[position + 1] << 8)  # a definition is short
            reply, position = _result(data, position, PACKET_BYTES_MAX if deprecate_eof else 9)
            replies.append(reply)
    return replies


def _ok(packet: bytes) -> Reply:
    if len(packet) == _SHORTEST_OK_BYTES:
        return Reply(affected=packet[1], insert_id=packet[2])
    reader = Reader(packet[1:])
    affected, insert_id = reader.lenenc_int(), reader.lenenc_int()
    reader.position += 4  # the status and the number of warnings
    return Reply(affected=affected, info=reader.lenenc() if reader.position < len(reader.data) else b"", insert_id=insert_id)


def _result(data: bytes, position: int, end_bytes: int) -> tuple[Reply, int]:
    rows: list[RawRow] = []
    while True:
        payload, position = _payload_at(data, take_rows(data, position, rows))
        if payload[0] == 0xFF:
            return Reply(rows, error=error_in(payload)), position
        if payload[0] == 0xFE and len(payload) < end_bytes:
            return Reply(rows), position
        rows.append(cells_of(payload))


def error_in(packet: bytes) -> SqlError:
    """Decode an error packet."""
    text = packet[3:].decode("utf-8", "replace")
    sqlstate, text = (text[1:6], text[6:]) if text[:1] == "#" else ("HY000", text)
    return SqlError(int.from_bytes(packet[1:3], "little"), sqlstate, text)


def packets_of(reply: bytes) -> Iterator[bytes]:
    position = 0
    while position < len(reply):
        payload, position = _payload_at(reply, position)
        yield payload


def _payload_at(data: bytes, position: int) -> tuple[bytes, int]:
    """Return a payload, which may span packets, and the position after it."""
    payload = b""
    while True:
        size = data[position] | data[position + 1] << 8 | data[position + 2] << 16
        position += 4 + size
        payload += data[position - size : position]
        if size < PACKET_BYTES_MAX:
            return payload, position
