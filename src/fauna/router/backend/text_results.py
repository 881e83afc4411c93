"""Decoding of a COM_QUERY reply into results, for front ends that do not forward its bytes.  Pure.

Numeric and binary values become numbers and bytes; all others remain the text that the server sent.
"""

from __future__ import annotations

import contextlib
from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Final, NamedTuple

from fauna.errors import SqlError
from fauna.native.library import cells_of
from fauna.result import Result
from fauna.router.backend.replies import error_in, packets_of
from fauna.router.backend.response_parser import MORE_RESULTS_EXIST
from fauna.sqltypes import Kind, MustMove, ResultColumn, SqlType
from fauna.wire.framing import Reader
from fauna.wire.protocol import (
    BINARY_COLLATION_ID,
    COLUMN_TYPES,
    ENUM_FLAG,
    MYSQL_TYPE_BLOB,
    MYSQL_TYPE_GEOMETRY,
    MYSQL_TYPE_LONG_BLOB,
    MYSQL_TYPE_MEDIUM_BLOB,
    MYSQL_TYPE_STRING,
    MYSQL_TYPE_TINY_BLOB,
    MYSQL_TYPE_VAR_STRING,
    NOT_NULL_FLAG,
    SET_FLAG,
)

_KINDS: Final = {code: kind for kind, code in COLUMN_TYPES.items() if code not in (MYSQL_TYPE_BLOB, MYSQL_TYPE_STRING)}
_TEXT: Final = SqlType(Kind.VARCHAR, collation="utf8mb4_bin")
_BYTES: Final = SqlType(Kind.LONGBLOB, collation="binary")
_NUMBER: Final = SqlType(Kind.BIGINT, 20)
_DOUBLE: Final = SqlType(Kind.DOUBLE, 22, 31)
_INTEGERS: Final = frozenset({Kind.TINYINT, Kind.SMALLINT, Kind.MEDIUMINT, Kind.INT, Kind.BIGINT, Kind.YEAR})
_SIZES: Final = ((255, "tiny"), (65_535, ""), (16_777_215, "medium"))
_FORMAT: Final = 1  # of MariaDB's extended metadata: json
_UTF8_BYTES_MAX: Final = 4


class _Reading(NamedTuple):
    """How a reply is decoded. With `stop`, rows are read on demand, and `stop` is called if a result is closed early."""

    packets: Iterator[bytes]
    as_text: bool
    stop: Callable[[], None] | None = None


def result_of(reply: bytes, *, as_text: bool = False) -> Result:
    """Return the first result; the others follow through `then`.

    Column definitions must have MariaDB's extended metadata.  With `as_text`, numbers remain text and BIT values
    bytes.  The server must send text in utf8mb4, and OK packets after rows.
    """
    return _next(_Reading(packets_of(reply), as_text), inline=False)


def streamed_result_of(packets: Iterator[bytes], stop: Callable[[], None], *, as_text: bool) -> Result:
    """Return the first result like `result_of`. Its `warnings` and `then` are set once it is read to its end or closed."""
    return _next(_Reading(packets, as_text, stop), inline=False)


def _next(reading: _Reading, *, inline: bool) -> Result:
    if inline and reading.stop is not None:
        raise MustMove
    first = next(reading.packets)
    if first[0] == 0xFF:
        raise error_in(first)
    if first[0] == 0:
        return _ended(first, Result(), reading)
    read = [_column(next(reading.packets), reading) for _ in range(Reader(first).lenenc_int())]
    result = Result(columns=tuple([column for column, _ in read]), ready=reading.stop is None)
    packets = _row_packets(result, reading)
    rows = (
        tuple([None if value is None else convert(value) for value, (_, convert) in zip(cells, read, strict=True)])
        for cells in map(cells_of, packets)
    )
    if reading.stop is None:
        result.rows = iter(list(rows))
    else:
        result.rows, result.close = rows, partial(_skip, packets, reading.stop)
    return result


def _row_packets(result: Result, reading: _Reading) -> Iterator[bytes]:
    for packet in reading.packets:
        if packet[0] == 0xFF:
            raise error_in(packet)
        if packet[0] == 0xFE and len(packet) < 0xFFFFFF:
            _ended(packet, result, reading)
            return
        yield packet
    raise AssertionError("the reply has no end packet")


def _skip(packets: Iterator[bytes], stop: Callable[[], None]) -> None:
    with contextlib.suppress(SqlError):  # the reader has lost interest, and `stop` causes error 1317
        if next(packets, None) is not None:
            stop()
            deque(packets, maxlen=0)


def _ended(packet: bytes, result: Result, reading: _Reading) -> Result:
    """Complete the result from an OK packet."""
    reader = Reader(packet, 1)
    result.affected_rows, result.insert_id = reader.lenenc_int(), reader.lenenc_int()
    status, result.warnings = reader.integer(2), reader.integer(2)
    result.info = reader.lenenc().decode("utf-8", "replace") if reader.left() else ""
    if status & MORE_RESULTS_EXIST:
        result.then = partial(_next, reading)
    return result


def _column(packet: bytes, reading: _Reading) -> tuple[ResultColumn, Callable[[bytes], Any]]:
    """Return a column and its value converter.  The column reports its SQL type name, but is typed as its converted values."""
    reader = Reader(packet)
    _, schema, table, org_table, name, org_name = [reader.lenenc().decode("utf-8", "replace") for _ in range(6)]
    is_json = _is_json(Reader(reader.lenenc()))
    reader.take(1)
    charset, length, code, flags = reader.integer(2), reader.integer(4), reader.integer(1), reader.integer(2)
    form, sql_type, convert = _form(code, flags, length, binary=charset == BINARY_COLLATION_ID)
    if reading.as_text and sql_type in (_NUMBER, _DOUBLE):
        sql_type, convert = (_BYTES, bytes) if convert is _bits else (_TEXT, bytes.decode)
    elif not org_name and convert is _bits:
        convert = _bits_of_expression
    nullable = not flags & NOT_NULL_FLAG
    return ResultColumn(name, sql_type, nullable, schema, table, org_table, org_name, form="json" if is_json else form), convert


def _is_json(reader: Reader) -> bool:
    while reader.left():
        kind, text = reader.integer(1), reader.lenenc()
        if kind == _FORMAT and text == b"json":
            return True
    return False


def _form(code: int, flags: int, length: int, *, binary: bool) -> tuple[str, SqlType, Callable[[bytes], Any]]:
    if code == MYSQL_TYPE_GEOMETRY:
        return "geometry", _BYTES, bytes
    if code in (MYSQL_TYPE_TINY_BLOB, MYSQL_TYPE_MEDIUM_BLOB, MYSQL_TYPE_LONG_BLOB):  # the types of long expressions
        code = MYSQL_TYPE_BLOB
    if code in (MYSQL_TYPE_BLOB, MYSQL_TYPE_STRING, MYSQL_TYPE_VAR_STRING):
        if flags & (ENUM_FLAG | SET_FLAG):
            return "enum" if flags & ENUM_FLAG else "set", _TEXT, bytes.decode
        word = _word(code, length if binary else length // _UTF8_BYTES_MAX, binary=binary)
        return (word, _BYTES, bytes) if binary else (word, _TEXT, bytes.decode)
    kind = _KINDS[code]
    word = kind.name.lower()
    if kind in _INTEGERS:
        return word, _NUMBER, int
    if kind is Kind.BIT:
        return word, _NUMBER, _bits
    if kind in (Kind.FLOAT, Kind.DOUBLE):
        return word, _DOUBLE, float
    return word, _TEXT, bytes.decode


def _word(code: int, length: int, *, binary: bool) -> str:
    if code == MYSQL_TYPE_BLOB:
        size = next((word for most, word in _SIZES if length <= most), "long")
        return size + ("blob" if binary else "text")
    if code == MYSQL_TYPE_STRING:
        return "binary" if binary else "char"
    return "varbinary" if binary else "varchar"


def _bits(value: bytes) -> int:
    return int.from_bytes(value, "big")


def _bits_of_expression(value: bytes) -> int:
    """Convert a BIT expression, which MariaDB usually sends as decimal digits, unlike a BIT column."""
    return int(value) if value.isdigit() else _bits(value)
