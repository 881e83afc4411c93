"""Decoding of the reply to an internal COM_QUERY: its rows as text, or its error.  Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from fauna.errors import SqlError
from fauna.wire.framing import NULL, Reader

Row = tuple[str | None, ...]


def rows_of(reply: bytes, deprecate_eof: bool) -> Sequence[Row]:
    """Return the rows of the first result."""
    packets = packets_of(reply)
    first = next(packets)
    if first[0] == 0xFF:
        raise error_in(first)
    if first[0] == 0:
        return ()
    columns = Reader(first).lenenc_int()
    for _ in range(columns if deprecate_eof else columns + 1):
        next(packets)
    rows: list[Row] = []
    for packet in packets:
        if packet[0] == 0xFF:
            raise error_in(packet)
        if packet[0] == 0xFE and len(packet) < (0xFFFFFF if deprecate_eof else 9):
            break
        rows.append(_row(packet, columns))
    return rows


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


def _row(packet: bytes, columns: int) -> Row:
    reader = Reader(packet)
    cells = [cell(reader) for _ in range(columns)]
    return tuple([None if each is None else each.decode("utf-8", "surrogateescape") for each in cells])


def cell(reader: Reader) -> bytes | None:
    """Read the next value of a row; None is NULL."""
    if reader.data.startswith(NULL, reader.position):
        reader.position += 1
        return None
    return reader.lenenc()
