"""Conversion of MySQL's binary JSON to the text that SELECT returns."""

from __future__ import annotations

import base64
import json
import struct
from typing import Final

from fauna.binlog.cursor import Cursor
from fauna.binlog.decimals import decimal_reader
from fauna.binlog.temporal import datetime_text, time_us
from fauna.catalog.values import format_double, format_scaled, format_time

_DEPTH_MAX: Final = 101  # MySQL nests 100 containers
_SMALL_OBJECT, _LARGE_OBJECT, _SMALL_ARRAY, _LARGE_ARRAY, _LITERAL = range(5)
_DOUBLE, _STRING, _OPAQUE = 11, 12, 15
_INTEGER_BYTES: Final = {5: 2, 6: 2, 7: 4, 8: 4, 9: 8, 10: 8}  # odd codes are signed
_TIMESTAMP, _DATE, _TIME, _DATETIME, _DECIMAL, _VAR_STRING = 7, 10, 11, 12, 246, 253


def json_text(data: bytes) -> str:
    return _Document(data).value(data[0], 1, 0) if data else "null"


class _Document:
    """A document that is being read. Its parts may not add up to more than its size, as they could if offsets overlapped."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._bytes_left = len(data)

    def _take(self, cursor: Cursor, size: int) -> bytes:
        self._bytes_left -= size
        if self._bytes_left < 0:
            raise ValueError("the parts of a JSON value overlap")
        return cursor.take(size)

    def value(self, kind: int, at: int, depth: int) -> str:
        cursor = Cursor(self._data, at)
        if depth > _DEPTH_MAX:
            raise ValueError("a JSON value is nested too deeply")
        if kind < _LITERAL:
            return self._container(kind, cursor, depth)
        if kind == _LITERAL:
            return ("null", "true", "false")[cursor.number(1)]
        if kind in _INTEGER_BYTES:
            return str(int.from_bytes(cursor.take(_INTEGER_BYTES[kind]), "little", signed=bool(kind % 2)))
        if kind == _DOUBLE:
            text = format_double(number := struct.unpack("<d", cursor.take(8))[0])
            return repr(number) if not number else text if "." in text or "e" in text else text + ".0"
        if kind == _STRING:
            return _quoted(self._take(cursor, _length(cursor)))
        if kind == _OPAQUE:
            return _opaque(cursor.number(1), self._take(cursor, _length(cursor)))
        raise ValueError(f"the JSON type {kind} is unknown")

    def _container(self, kind: int, cursor: Cursor, depth: int) -> str:
        start, width = cursor.at, 4 if kind in (_LARGE_OBJECT, _LARGE_ARRAY) else 2
        count, _ = cursor.number(width), cursor.number(width)
        is_object = kind in (_SMALL_OBJECT, _LARGE_OBJECT)
        keys, values = [], []
        for _ in range(count if is_object else 0):
            keys.append(_quoted(self._take(Cursor(self._data, start + cursor.number(width)), cursor.number(2))))
        for _ in range(count):
            inner, entry, offset = self._take(cursor, 1)[0], cursor.at, cursor.number(width)
            is_inline = inner == _LITERAL or _INTEGER_BYTES.get(inner, 8) <= width
            values.append(self.value(inner, entry if is_inline else start + offset, depth + 1))
        if is_object:
            return "{" + ", ".join([f"{key}: {value}" for key, value in zip(keys, values, strict=True)]) + "}"
        return "[" + ", ".join(values) + "]"


def _length(cursor: Cursor) -> int:
    length = 0
    for shift in range(0, 35, 7):
        byte = cursor.number(1)
        length |= (byte & 0x7F) << shift
        if byte < 0x80:
            return length
    raise ValueError("a length in a JSON value is invalid")


def _quoted(text: bytes) -> str:
    return json.dumps(text.decode(), ensure_ascii=False)


def _opaque(code: int, data: bytes) -> str:
    """Return the text of an SQL value that has no JSON type."""
    if code == _DECIMAL:
        return format_scaled(decimal_reader(data[0], data[1])(data, 2)[0], data[1])
    if code == _VAR_STRING:
        return _quoted(data)
    if code not in (_TIMESTAMP, _DATE, _TIME, _DATETIME):
        return _quoted(b"base64:type%d:%b" % (code, base64.encodebytes(data).rstrip()))
    (packed,) = struct.unpack("<q", data)
    if code == _TIME:
        return f'"{format_time(time_us(packed, 24, 1), 6)}"'
    text = datetime_text(packed >> 24)
    return f'"{text[:10]}"' if code == _DATE else f'"{text}.{packed & 0xFFFFFF:06d}"'
