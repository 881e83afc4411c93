"""Readers of column values in row images.

A reader takes the data and an offset, and returns the stored value and the offset after it. For speed it does not check
bounds: its caller compares the offset at the end of the row.
"""

from __future__ import annotations

import struct
import time
from collections.abc import Callable
from typing import Final, Literal

from fauna.binlog.cursor import BinlogError, inflate
from fauna.binlog.decimals import decimal_reader
from fauna.binlog.mysql_json import json_text
from fauna.binlog.table_map import INTEGER_BYTES, LONG_STRINGS, SHORT_STRINGS, WITH_FRACTION, LoggedColumn, Type
from fauna.binlog.temporal import datetime_text, time_us
from fauna.catalog.charsets import charset_of, string_codec
from fauna.catalog.schema import Column
from fauna.sql.runtime.declared import BYTES_IN, compared
from fauna.sqltypes import CHARS, NARROW_DIGITS, Kind, Stored, to_unsigned, to_wide

Reader = Callable[[bytes, int], tuple[Stored, int]]
Convert = Callable[[bytes], Stored]
_GB18030_IDS: Final = range(248, 251)
_GB18030_2005: Final = {0xE7C7: 0x1E3F, 0x1E3F: 0xE7C7}  # Python has the edition of 2000, in which these two are swapped


def reader(logged: LoggedColumn, column: Column | None) -> Reader:
    """Return the reader of a column. Without the catalog's `column`, strings are not decoded."""
    kind = logged.type
    if kind in INTEGER_BYTES:
        return _integer(INTEGER_BYTES[kind], "little", to_unsigned if logged.unsigned else int, signed=not logged.unsigned)
    if kind in SHORT_STRINGS or kind in LONG_STRINGS:
        length_bytes = logged.size if kind in LONG_STRINGS else 1 if logged.size < 256 else 2
        convert = bytes if column is None else _string_converter(logged, column)
        is_compressed = kind in (Type.COMPRESSED_BLOB, Type.COMPRESSED_VARCHAR)
        return _string(length_bytes, (lambda raw: convert(_uncompressed(raw))) if is_compressed else convert)
    if kind in WITH_FRACTION:
        return _temporal(kind, logged.scale)
    if kind is Type.DECIMAL:
        return _decimal(logged.size, logged.scale)
    if kind in (Type.FLOAT, Type.DOUBLE):
        form = struct.Struct("<f" if kind is Type.FLOAT else "<d")
        return lambda data, at: (form.unpack_from(data, at)[0], at + form.size)
    if kind is Type.DATE:
        return _integer(3, "little", lambda packed: f"{packed >> 9:04d}-{packed >> 5 & 15:02d}-{packed & 31:02d}")
    if kind is Type.YEAR:
        return _integer(1, "little", lambda year: year and year + 1900)
    if kind is Type.BIT:
        return _integer((logged.size + 7) // 8, "big", to_unsigned)
    assert kind in (Type.ENUM, Type.SET)
    return _integer(logged.size, "little", to_unsigned)


def logged_codec(logged: LoggedColumn, column: Column) -> str:
    """Return the codec of a column's logged bytes. The catalog has utf8mb4 in place of MySQL's gb18030."""
    return "gb18030" if logged.collation_id in _GB18030_IDS else string_codec(column.sql_type.collation)


def text_decoder(column: Column, codec: str = "") -> Convert:
    """Return the conversion from the bytes that the server stores in a text column, by default in its character set."""
    charset = charset_of(column.sql_type.collation)
    encoding, is_padded = codec or charset.codec, column.sql_type.kind is Kind.CHAR
    has_wide_backslash = charset.name in ("sjis", "ujis")  # SELECT returns it as the ASCII one; the codec keeps them apart

    def convert(raw: bytes) -> str:
        try:
            text = str(raw, encoding)
        except UnicodeDecodeError:
            raise BinlogError(f"the column {column.name} holds {charset.name} bytes that have no Unicode character") from None
        if codec == "gb18030":
            text = text.translate(_GB18030_2005)
        if has_wide_backslash:
            text = text.replace("\uff3c", "\\")
        return text.rstrip(" ") if is_padded else text

    return convert


def _integer(size: int, order: Literal["little", "big"], convert: Callable[[int], Stored], *, signed: bool = False) -> Reader:
    from_bytes = int.from_bytes
    return lambda data, at: (convert(from_bytes(data[at : at + size], order, signed=signed)), at + size)


def _string(length_bytes: int, convert: Convert) -> Reader:
    def read(data: bytes, at: int) -> tuple[Stored, int]:
        start = at + length_bytes
        end = start + (data[at] if length_bytes == 1 else int.from_bytes(data[at:start], "little"))
        return convert(data[start:end]), end

    return read


def _uncompressed(raw: bytes) -> bytes:
    return inflate(raw) if raw and raw[0] else raw[1:]


def _string_converter(logged: LoggedColumn, column: Column) -> Convert:
    """Return the conversion of a string. The server logs fixed-size strings without their padding."""
    if logged.type is Type.JSON:
        return json_text
    if column.declared in BYTES_IN:
        text_of = compared(column.declared, quiet=True)
        return lambda raw: text_of(raw.ljust(logged.size, b"\0"))
    if column.sql_type.kind in CHARS:
        return text_decoder(column, logged_codec(logged, column))
    return (lambda raw: raw.ljust(logged.size, b"\0")) if logged.type is Type.CHAR else bytes


def _decimal(precision: int, scale: int) -> Reader:
    narrow = decimal_reader(precision, scale)

    def wide(data: bytes, at: int) -> tuple[Stored, int]:
        scaled, end = narrow(data, at)
        return to_wide(scaled), end

    return wide if precision > NARROW_DIGITS else narrow


def _temporal(kind: Type, digits: int) -> Reader:
    """Return the reader of a big-endian time whose fraction takes one byte for every two digits."""
    if digits > 6:
        raise ValueError(f"{kind.name}({digits}) is invalid")
    extra = (digits + 1) // 2
    bits, unit_us = extra * 8, 100 ** (3 - extra)

    def fraction(packed: int) -> str:
        return f".{packed % (1 << bits) * unit_us:06d}"[: digits + 1] if digits else ""

    def timestamp(packed: int) -> str:
        whole = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(packed >> bits)) if packed else "0000-00-00 00:00:00"
        return whole + fraction(packed)

    if kind is Type.TIME:
        return _integer(3 + extra, "big", lambda packed: time_us(packed - (0x800000 << bits), bits, unit_us))
    if kind is Type.DATETIME:
        return _integer(5 + extra, "big", lambda packed: datetime_text(packed >> bits) + fraction(packed))
    return _integer(4 + extra, "big", timestamp)
