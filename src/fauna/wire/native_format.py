"""Column descriptions for the C row encoder (`rows.c` in `fauna.native`): a kind and one numeric argument per column."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import lru_cache, partial
from typing import Final

from fauna.native.library import Format, packet_params
from fauna.parser.normalize import INT32, STRING
from fauna.parser.text_template import FIXED_INT32, FIXED_STRING
from fauna.session.charset import Charset
from fauna.sqltypes import INTEGERS, Kind, SqlType
from fauna.wire.protocol import (
    MYSQL_TYPE_DOUBLE,
    MYSQL_TYPE_INT24,
    MYSQL_TYPE_LONG,
    MYSQL_TYPE_LONGLONG,
    MYSQL_TYPE_SHORT,
    MYSQL_TYPE_TINY,
)
from fauna.wire.row_codec import BYTE_KINDS, CHAR_KINDS, TEXT_TYPES, CellEncoder, Param, param_decoder, string_param

UNKNOWN: Final = b"?\0"
"""The kind of a column whose values are all written by its Python encoder."""
_WIDTHS: Final = {Kind.TINYINT: 1, Kind.SMALLINT: 2, Kind.MEDIUMINT: 4, Kind.INT: 4, Kind.BIGINT: 8}
_MOMENTS: Final = frozenset({Kind.DATE, Kind.DATETIME, Kind.TIMESTAMP})


def native_format(columns: Sequence[tuple[SqlType, Charset]], encoders: tuple[CellEncoder, ...], *, binary: bool) -> Format:
    """Return the C format for columns given as (type, output character set)."""
    kinds = b"".join([_kind(sql_type, charset, binary=binary) for sql_type, charset in columns])
    return Format(kinds, encoders, binary)


def _kind(sql_type: SqlType, charset: Charset, *, binary: bool) -> bytes:
    kind = sql_type.kind
    if kind in INTEGERS:
        if binary:
            return b"i%c" % _WIDTHS[kind]
        return UNKNOWN if sql_type.zerofill else b"i\x08"
    if kind is Kind.DECIMAL:
        return UNKNOWN if sql_type.zerofill else b"d%c" % sql_type.scale
    if kind is Kind.DOUBLE and binary:
        return b"f\x08"
    if kind in _MOMENTS:
        return b"D\0" if binary else b"t\0"
    if kind in BYTE_KINDS or kind in CHAR_KINDS and sql_type.collation == "binary":
        return b"b\0"
    if kind not in CHAR_KINDS:
        return UNKNOWN
    if charset.codec == "utf-8":
        return b"t\0"
    return b"a\0" if _keeps_ascii(charset.codec) else UNKNOWN


_FIXED_CODES: Final = {
    MYSQL_TYPE_TINY: "b", MYSQL_TYPE_SHORT: "h", MYSQL_TYPE_INT24: "i", MYSQL_TYPE_LONG: "i", MYSQL_TYPE_LONGLONG: "q",
}  # fmt: skip


@lru_cache(maxsize=1024)
def argument_codes(types: bytes, charset: Charset) -> bytes | None:
    """Return the C binding codes for these parameter types in the client's `charset`, or None if one is unsupported."""
    codes, text = [], _text_code(charset)
    for wire_type, flags in zip(types[::2], types[1::2], strict=True):
        if wire_type in _FIXED_CODES:
            code = _FIXED_CODES[wire_type]
            codes.append(code.upper() if flags & 0x80 else code)
        elif wire_type == MYSQL_TYPE_DOUBLE:
            codes.append("d")
        elif wire_type in TEXT_TYPES and text is not None:
            codes.append(text)
        else:
            return None
    return "".join(codes).encode()


@lru_cache(maxsize=1024)
def params_in_c(types: bytes, charset: Charset) -> Callable[[bytes], list[Param] | None] | None:
    """Return the C reader of a COM_STMT_EXECUTE with these types, if there is one. It leaves unusual packets to Python."""
    codes = argument_codes(types, charset)
    if codes is None:
        return None
    declared, (text, _) = tuple(param_decoder(types, charset).declared), string_param(b"", charset)
    given = tuple([text if code in b"ta" else sql_type for code, sql_type in zip(codes, declared, strict=True)])
    return partial(packet_params, codes, types, given, declared)


def template_codes(template: str, charset: Charset) -> bytes | None:
    """Return the C binding codes for the placeholders of a `text_template`, or None if they are unsupported."""
    text = _text_code(charset)
    if text is None:
        return None
    codes = {INT32: "i", FIXED_INT32: "i", STRING: text, FIXED_STRING: text}
    return "".join([codes[character] for character in template if character in codes]).encode()


def _text_code(charset: Charset) -> str | None:
    """Return the C binding code for this client's text (UTF-8, or ASCII only), or None if C cannot bind it."""
    if charset.name == "binary" or not _keeps_ascii(charset.codec):
        return None
    return "t" if charset.codec == "utf-8" else "a"


@lru_cache(maxsize=128)
def _keeps_ascii(codec: str) -> bool:
    """Return whether the codec is ASCII-compatible."""
    ascii_bytes = bytes(range(128))
    return ascii_bytes.decode("ascii").encode(codec, "replace") == ascii_bytes
