"""Decoding of the replies to COM_QUERY.  Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fauna.errors import SqlError
from fauna.rowstore.server import RawRow, Reply
from fauna.wire.framing import Reader

Row = tuple[str | None, ...]

_LENGTH_BYTES: Final = {0xFC: 2, 0xFD: 3, 0xFE: 8}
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
        return Reply(affected=packet[1], insert_id=packet[2])
    reader = Reader(packet[1:])
    affected, insert_id = reader.lenenc_int(), reader.lenenc_int()
    reader.position += 4  # the status and the number of warnings
    return Reply(affected=affected, info=reader.lenenc() if reader.position < len(reader.data) else b"", insert_id=insert_id)


def _result(packets: Iterator[bytes], end_bytes: int) -> Reply:
    rows: list[RawRow] = []
    for packet in packets:
        if packet[0] == 0xFF:
            return Reply(rows, error=error_in(packet))
        if packet[0] == 0xFE and len(packet) < end_bytes:
            break
        rows.append(cells_of(packet))
    return Reply(rows)


def cells_of(packet: bytes) -> RawRow:
    """Return the values of a row; None is NULL."""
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


def error_in(packet: bytes) -> SqlError:
    """Decode an error packet."""
    text = packet[3:].decode("utf-8", "replace")
    sqlstate, text = (text[1:6], text[6:]) if text[:1] == "#" else ("HY000", text)
    return SqlError(int.from_bytes(packet[1:3], "little"), sqlstate, text)


def packets_of(reply: bytes) -> Iterator[bytes]:
    position = 0
    whole = b""
    while position + 4 <= len(reply):
        size = int.from_bytes(reply[position : position + 3], "little")
        whole += reply[position + 4 : position + 4 + size]
        position += 4 + size
        if size < 0xFFFFFF:
            yield whole
            whole = b""
