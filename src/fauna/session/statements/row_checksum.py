"""Row checksums for CHECKSUM TABLE, computed over MariaDB's in-memory row format.

For: the number that a row adds to its table's checksum.  It equals MariaDB's unless the table has VIRTUAL columns, for which
MariaDB includes whatever is in its memory.
Not for: storage; rows are never stored in this format.
"""

from __future__ import annotations

import struct
import uuid
import zlib
from collections.abc import Callable, Sequence
from decimal import Decimal
from ipaddress import ip_address
from typing import Final

from fauna.catalog.charsets import charset_of, string_codec
from fauna.catalog.schema import Column
from fauna.sqltypes import BLOBS, CHARS, INT_BYTES, TEXTS, Kind, Stored, from_unsigned, from_wide

Encoder = Callable[[Stored], bytes]
_LEFT_OVER: Final = (0, 1, 1, 2, 2, 3, 3, 4, 4)
"""The bytes that a DECIMAL uses for 0 to 8 leftover digits; nine digits take four."""
_BY_THEMSELVES: Final = frozenset({Kind.VARCHAR, Kind.VARBINARY, Kind.BIT, *TEXTS, *BLOBS})


class RowChecksum:
    """The checksum of rows of `columns`, without the VIRTUAL ones."""

    def __init__(self, columns: Sequence[Column]) -> None:
        self._encoders = [_encoder(column) for column in columns]
        self._nullable = [at for at, column in enumerate(columns) if column.nullable]
        packed = any(column.sql_type.kind in _BY_THEMSELVES - {Kind.BIT} for column in columns)
        self._first_bit = 0 if packed else 1
        bits = len(self._nullable) + self._first_bit
        self._flag_bytes = (bits + 7) // 8
        # The bits that belong to no column are set.
        self._set = (1 if self._first_bit else 0) | ((1 << self._flag_bytes * 8) - (1 << bits))
        self.total = 0

    def add(self, row: Sequence[Stored]) -> None:
        flags = self._set
        for bit, at in enumerate(self._nullable, self._first_bit):
            if row[at] is None:
                flags |= 1 << bit
        parts = [flags.to_bytes(self._flag_bytes, "little")]
        parts += [encode(value) for encode, value in zip(self._encoders, row, strict=True) if value is not None]
        self.total = (self.total + zlib.crc32(b"".join(parts))) & 0xFFFFFFFF


def _encoder(column: Column) -> Encoder:
    sql_type, kind = column.sql_type, column.sql_type.kind
    if column.declared in _DECLARED:
        return _DECLARED[column.declared]
    if kind in INT_BYTES:
        return _little(INT_BYTES[kind])
    if kind in (Kind.ENUM, Kind.SET):
        return _little(_members_bytes(kind, len(sql_type.members)))
    if kind in CHARS:
        codec = string_codec(sql_type.collation)
        size = sql_type.length * charset_of(sql_type.collation).maxlen if kind is Kind.CHAR else 0
        return lambda value: str(value).encode(codec, "replace").ljust(size, b" ")
    if kind is Kind.BINARY:
        return lambda value: bytes(value).ljust(sql_type.length, b"\0")  # type: ignore[arg-type]
    if kind is Kind.BIT:
        return lambda value: from_unsigned(value).to_bytes((sql_type.length + 7) // 8, "big")  # type: ignore[arg-type]
    if kind is Kind.DECIMAL:
        return lambda value: _decimal(value, sql_type.length, sql_type.scale)
    if kind in _TEMPORAL:
        encode = _TEMPORAL[kind]
        return lambda value: encode(value, sql_type.scale)
    return _OTHERS.get(kind, lambda value: bytes(value))


def _little(size: int) -> Encoder:
    mask = (1 << size * 8) - 1
    return lambda value: (from_unsigned(value) & mask).to_bytes(size, "little")  # type: ignore[arg-type]


def _members_bytes(kind: Kind, count: int) -> int:
    if kind is Kind.ENUM:
        return 1 if count < 256 else 2
    size = (count + 7) // 8
    return 8 if size > 4 else size


def _decimal(value: Stored, digits: int, scale: int) -> bytes:
    """Encode a DECIMAL: groups of nine digits on both sides of the point, the first bit set, all inverted if negative."""
    number = from_wide(value) if isinstance(value, bytes) else int(Decimal(value))  # type: ignore[arg-type]
    text = str(abs(number)).rjust(digits, "0")
    whole, fraction = text[: digits - scale], text[digits - scale :]
    groups = [whole[: len(whole) % 9], *_nines(whole[len(whole) % 9 :])]
    groups += [*_nines(fraction[: len(fraction) - len(fraction) % 9]), fraction[len(fraction) - len(fraction) % 9 :]]
    data = bytearray(b"".join(int(each).to_bytes(_size(each), "big") for each in groups if each))
    data[0] ^= 0x80
    return bytes(0xFF ^ each for each in data) if number < 0 else bytes(data)


def _nines(text: str) -> list[str]:
    return [text[at : at + 9] for at in range(0, len(text), 9)]


def _size(digits: str) -> int:
    return 4 if len(digits) == 9 else _LEFT_OVER[len(digits)]


# ── times ──


def _fraction(us: int, scale: int) -> bytes:
    size = (scale + 1) // 2
    return (us // 10 ** (6 - 2 * size)).to_bytes(size, "big") if size else b""


def _parts(text: str) -> tuple[int, int, int, int, int, int, int]:
    day, _, rest = text.partition(" ")
    time, _, fraction = rest.partition(".")
    year, month, date = map(int, day.split("-"))
    hour, minute, second = map(int, (time or "0:0:0").split(":"))
    return year, month, date, hour, minute, second, int(fraction.ljust(6, "0") or 0)


def _date(value: Stored, scale: int) -> bytes:
    year, month, day, *_ = _parts(str(value))
    return (day | month << 5 | year << 9).to_bytes(3, "little")


def _datetime(value: Stored, scale: int) -> bytes:
    year, month, day, hour, minute, second, us = _parts(str(value))
    whole = (((year * 13 + month) << 5 | day) << 17) | hour << 12 | minute << 6 | second
    return (whole + (1 << 39)).to_bytes(5, "big") + _fraction(us, scale)


def _timestamp(value: Stored, scale: int) -> bytes:
    from datetime import UTC, datetime

    year, month, day, hour, minute, second, us = _parts(str(value))
    seconds = int(datetime(year, month, day, hour, minute, second, tzinfo=UTC).timestamp()) if year else 0
    return seconds.to_bytes(4, "big") + _fraction(us, scale)


def _time(value: Stored, scale: int) -> bytes:
    us = abs(int(value))  # type: ignore[arg-type]
    seconds, us = divmod(us, 1_000_000)
    packed = ((seconds // 3600) << 12 | (seconds // 60 % 60) << 6 | seconds % 60) << 24 | us
    if int(value) < 0:  # type: ignore[arg-type]
        packed = -packed
    if scale > 4:
        return (packed + (1 << 47)).to_bytes(6, "big")
    whole = ((packed >> 24) + (1 << 23)).to_bytes(3, "big")
    size, left = (scale + 1) // 2, us if packed >= 0 else -us
    shown = int(left / 10 ** (6 - 2 * size))
    return whole + (shown & ((1 << 8 * size) - 1)).to_bytes(size, "big") if size else whole


_TEMPORAL: Final[dict[Kind, Callable[[Stored, int], bytes]]] = {
    Kind.DATE: _date, Kind.DATETIME: _datetime, Kind.TIMESTAMP: _timestamp, Kind.TIME: _time,
}  # fmt: skip


# ── others ──


def _uuid(value: Stored) -> bytes:
    """Encode a UUID with its last segment first, so that consecutive values sort together."""
    data = uuid.UUID(hex=str(value)).bytes
    return data[10:] + data[8:10] + data[6:8] + data[4:6] + data[:4]


def _address(value: Stored) -> bytes:
    return ip_address(str(value)).packed


_DECLARED: Final[dict[str, Encoder]] = {"uuid": _uuid, "inet4": _address, "inet6": _address}
_OTHERS: Final[dict[Kind, Encoder]] = {
    Kind.FLOAT: lambda value: struct.pack("<f", value),
    Kind.DOUBLE: lambda value: struct.pack("<d", value),
    Kind.YEAR: lambda value: bytes([int(value) - 1900 if value else 0]),
}
