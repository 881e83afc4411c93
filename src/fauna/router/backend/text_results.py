"""Decoding of a COM_QUERY reply into results, for front ends that do not forward its bytes.  Pure.

Numeric and binary values become numbers and bytes; all others remain the text that the server sent.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Final

from fauna.result import Result
from fauna.router.backend.response_parser import MORE_RESULTS_EXIST
from fauna.router.backend.text_rows import cell, error_in, packets_of
from fauna.sqltypes import Kind, ResultColumn, SqlType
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


def result_of(reply: bytes, *, extended: bool) -> Result:
    """Return the first result; the others follow through `then`.

    With `extended`, column definitions have MariaDB's extended metadata.  The server must send text in utf8mb4, and OK
    packets after rows.
    """
    return _next(packets_of(reply), extended, inline=False)


def _next(packets: Iterator[bytes], extended: bool, *, inline: bool) -> Result:
    first = next(packets)
    if first[0] == 0xFF:
        raise error_in(first)
    if first[0] == 0:
        return _ended(first, Result(), packets, extended)
    read = [_column(next(packets), extended) for _ in range(Reader(first).lenenc_int())]
    rows: list[tuple[Any, ...]] = []
    for packet in packets:
        if packet[0] == 0xFF:
            raise error_in(packet)
        if packet[0] == 0xFE and len(packet) < 0xFFFFFF:
            found = Result(columns=tuple([column for column, _ in read]), rows=iter(rows), ready=True)
            return _ended(packet, found, packets, extended)
        reader = Reader(packet)
        rows.append(tuple([None if (value := cell(reader)) is None else convert(value) for _, convert in read]))
    raise AssertionError("the reply has no end packet")


def _ended(packet: bytes, result: Result, packets: Iterator[bytes], extended: bool) -> Result:
    """Complete the result from an OK packet."""
    reader = Reader(packet, 1)
    result.affected_rows, result.insert_id = reader.lenenc_int(), reader.lenenc_int()
    status, result.warnings = reader.integer(2), reader.integer(2)
    result.info = reader.lenenc().decode("utf-8", "replace") if reader.left() else ""
    if status & MORE_RESULTS_EXIST:
        result.then = partial(_next, packets, extended)
    return result


def _column(packet: bytes, extended: bool) -> tuple[ResultColumn, Callable[[bytes], Any]]:
    """Return a column and its value converter.  The column reports its SQL type name, but is typed as its converted values."""
    reader = Reader(packet)
    for _ in range(4):  # catalog, schema, table and its own name
        reader.lenenc()
    name = reader.lenenc().decode("utf-8", "replace")
    is_expression = not reader.lenenc()
    is_json = extended and _is_json(Reader(reader.lenenc()))
    reader.take(1)
    charset, length, code, flags = reader.integer(2), reader.integer(4), reader.integer(1), reader.integer(2)
    form, sql_type, convert = _form(code, flags, length, binary=charset == BINARY_COLLATION_ID)
    if is_expression and convert is _bits:
        convert = _bits_of_expression
    return ResultColumn(name, sql_type, form="json" if is_json else form), convert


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
