"""Conversion between stored values (`sqltypes`) and the literals and text results of MariaDB. Pure.

Literals mean the same in every sql_mode, and times are in UTC unless a table's expressions need the session's zone.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import date
from functools import partial
from operator import methodcaller
from typing import Any, Final
from unicodedata import category

from fauna.catalog.charsets import charset_of, unfit_bytes
from fauna.catalog.collation_revisions import is_outdated, public_name
from fauna.catalog.mariadb import code_pattern, has_uneven_weights, is_padded, server_collation
from fauna.catalog.schema import Column
from fauna.catalog.values import TIME_MAX_US, format_scaled, format_time
from fauna.errors import unsupported
from fauna.parser.deparse import quote_name
from fauna.sql.convert.timestamp import is_repeated, is_zero
from fauna.sqltypes import (
    BYTES,
    CHARS,
    DATETIMES,
    DECIMAL_LARGEST,
    FLOATS,
    WIDE_BYTES,
    Kind,
    SqlType,
    Stored,
    from_unsigned,
    scaled_of,
    to_unsigned,
    to_wide,
)

AMBIGUOUS_TIME: Final = "3600360036003600"
"""The marker in a deliberate overflow error, which stops a statement whose local time is ambiguous; see `engine_error`."""
_NUMBERED: Final = frozenset({Kind.ENUM, Kind.SET, Kind.BIT})
_EXACT_IN_DOUBLE: Final = 1 << 53
_YEARS: Final = range(1901, 2156)
IRREGULAR_DATE: Final = "_ascii'"
"""The start of a date column's literal that only some SQL modes accept, such as February 31 or a zero date."""
_MOMENT: Final = re.compile(r"(\d{4})-(\d\d)-(\d\d)(?: (?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.(\d{1,6}))?)?", re.ASCII)
# The character sets in which every stored text converts to Unicode and back unchanged.
_REVERSIBLE: Final = frozenset({"utf8mb4", "utf8mb3", "utf8", "ucs2", "utf16", "utf16le", "utf32", "latin1", "binary"})
_IRREVERSIBLE: Final = b"\xff"  # never valid UTF-8
_CIPHERTEXT: Final = SqlType(Kind.VARBINARY, collation="binary")
_FOLDED_CIPHERTEXT: Final = SqlType(Kind.VARCHAR, collation="utf8mb4_nopad_bin")
_decode_text: Final[Callable[[bytes], str]] = methodcaller("decode", "utf-8", "surrogateescape")


class Codec:
    """The conversions of one column.

    name      the quoted name
    selected  the expression that returns the stored value without loss
    decode    converts a result that is not NULL
    may_refuse  `decode` raises error 1235 for text without an exact Unicode form
    ordered   MariaDB orders the values as SQLite does, so that ranges and ORDER BY can be pushed down
    ties_nul  MariaDB's sort, unlike its indexes and comparisons, takes 'a' and 'a\\0' for equal
    padded    it is a CHAR with a NO PAD collation. An index orders its values with their trailing spaces, unlike a comparison,
              so only equalities may use the index
    """

    __slots__ = ("_encode", "_type", "column", "decode", "may_refuse", "name", "ordered", "padded", "selected", "ties_nul")

    def __init__(self, column: Column, *, zoned: bool = False) -> None:
        """zoned: statements run in the session's time zone instead of UTC."""
        self.column = column
        self._type = held = held_type(column)
        self.name = quote_name(column.name)
        self.selected = _selected(self.name, held)
        self.decode = _decoder(held)
        self._encode = _encoder(held)
        charset = server_collation(held.collation).partition("_")[0]
        self.may_refuse = held.kind in CHARS and charset not in _REVERSIBLE and not column.declared  # UUID and INET are not text
        if self.may_refuse:
            self.selected = _if_reversible(self.name, charset)
            self.decode = partial(_decode_reversible, charset)
        if zoned and held.kind is Kind.TIMESTAMP and not column.is_encrypted:
            instant = f"TIMESTAMP'1970-01-01 00:00:00' + INTERVAL NULLIF(UNIX_TIMESTAMP({self.name}), 0) SECOND"
            self.selected = f"IFNULL({instant}, {self.name})"  # NULL for the zero date
            self._encode = _local_time
        is_substitute = server_collation(held.collation) != public_name(held.collation) or is_outdated(held.collation)
        self.ordered = not (column.is_encrypted or column.declared or held.kind in CHARS and is_substitute)
        collation = server_collation(held.collation) if held.kind in CHARS else ""
        self.padded = is_padded(held)
        self.ties_nul = "nopad" in collation and not (has_uneven_weights(held.collation) or column.is_encrypted)

    def literal(self, value: Stored) -> str:
        return "NULL" if value is None else self._encode(value)

    def same(self, value: Stored) -> str:
        """Return the condition that the column holds exactly this value."""
        if value is None:
            return f"{self.name} IS NULL"
        if isinstance(value, str) and self._type.kind in CHARS:
            return f"{as_utf8_bytes(self.name)} = {_bytes(_utf8(value))}"
        return f"{self.name} = {self._encode(value)}"

    def may_miss(self, value: Stored) -> bool:
        """Tell whether looking a value up in an index could miss equal ones of another length."""
        held = self._type
        return self.padded and has_uneven_weights(held.collation) and not re.fullmatch(code_pattern(held.length), str(value))

    def equals_any_length(self, text: str) -> str:
        """Return an equality for a value that `may_miss`.  The index serves a range around it, up to its last letter."""
        exact, start = f"CONCAT({self.name}) = {text_literal(text)}", text[: self._type.length]
        if not start or category(start[-1]) not in ("Lu", "Ll", "Nd") and not "\u4e00" <= start[-1] <= "\u9fa5":
            return exact
        low, high = text_literal(start[:-1]), text_literal(start[:-1] + "\uffff")
        return f"({self.name} >= {low} AND {self.name} <= {high} AND {exact})"

    def has_two_codes(self, value: Stored) -> bool:
        """Tell whether a value has a backslash of sjis, which is x'5c' from an sjis client and x'815f' from any other."""
        return self.may_refuse and isinstance(value, str) and "\\" in value and self._type.collation.startswith("sjis")

    def accepts(self, value: Stored) -> bool:
        """Tell whether MariaDB compares the column with this value's literal as SQLite compares it with the value."""
        held = self._type
        kind = held.kind
        if self.column.is_folded:
            return False
        if kind in CHARS:
            return isinstance(value, str) and _is_text_of(value, held) and not self.has_two_codes(value)
        if kind in BYTES:
            return isinstance(value, bytes) and not self.column.declared
        if kind in DATETIMES:
            if not isinstance(value, str) or not _is_moment_of(value, held):
                return False
            return self._encode is not _local_time or not is_repeated(value, "SYSTEM")
        if kind in FLOATS:
            return isinstance(value, (int, float)) and abs(value) < (1e308 if isinstance(value, float) else _EXACT_IN_DOUBLE)
        if isinstance(value, bytes):
            if kind is Kind.DECIMAL:
                return held.wide and len(value) == WIDE_BYTES and abs(scaled_of(value)) <= DECIMAL_LARGEST
            return held.is_big_unsigned and len(value) == 8 and value[0] > 0x7F
        return isinstance(value, int) and _is_integer_of(value, held)


def as_utf8_bytes(text: str) -> str:
    """Return the SQL for the UTF-8 bytes of a text expression, which compare without a collation."""
    return f"CAST(CONVERT({text} USING utf8mb4) AS BINARY)"


def held_type(column: Column) -> SqlType:
    if not column.is_encrypted:
        return column.sql_type
    return _FOLDED_CIPHERTEXT if column.is_folded else _CIPHERTEXT


def _selected(name: str, held: SqlType) -> str:
    if held.kind in FLOATS:
        return f"CAST({name} AS DOUBLE)"
    return f"CAST({name} AS UNSIGNED)" if held.kind in _NUMBERED else name


def _decoder(held: SqlType) -> Callable[[bytes], Stored]:
    kind = held.kind
    if kind in BYTES:
        return bytes
    if kind in CHARS or kind in DATETIMES:
        return _decode_text
    if kind in FLOATS:
        return float
    if kind is Kind.TIME:
        return _decode_time
    if kind is Kind.DECIMAL:
        return (lambda raw: to_wide(_scaled(raw))) if held.wide else _scaled
    return (lambda raw: to_unsigned(int(raw))) if held.is_big_unsigned or kind is Kind.SET else int


def _if_reversible(name: str, charset: str) -> str:
    """Return an expression for a text as UTF-8, or for `_IRREVERSIBLE` if writing that back would give other bytes.

    MariaDB stores bytes without a Unicode character and second codes of a character. As a key, their text finds another row."""
    text = f"CONVERT({name} USING utf8mb4)"
    is_reversible = f"CAST(CONVERT({text} USING {charset}) AS BINARY) <=> CAST({name} AS BINARY)"
    return f"IF({is_reversible}, CAST({text} AS BINARY), {_bytes(_IRREVERSIBLE)})"


def _decode_reversible(charset: str, raw: bytes) -> str:
    if raw == _IRREVERSIBLE:
        raise unsupported(
            f"{charset} text without an exact Unicode form in a statement that the query node executes itself; "
            "convert the column to utf8mb4"
        )
    return _decode_text(raw)


def _scaled(raw: bytes) -> int:
    return int(raw.replace(b".", b""))


def _decode_time(raw: bytes) -> int:
    whole, _, fraction = raw.lstrip(b"-").partition(b".")
    hours, minutes, seconds = map(int, whole.split(b":"))
    microseconds = (hours * 3600 + minutes * 60 + seconds) * 1_000_000 + int(fraction.ljust(6, b"0"))
    return -microseconds if raw[:1] == b"-" else microseconds


def _encoder(held: SqlType) -> Callable[[Any], str]:
    kind = held.kind
    if kind in BYTES:
        return _bytes
    if kind in CHARS:
        return text_literal
    if kind in DATETIMES:
        return _date_literal
    if kind in FLOATS:
        return lambda value: f"{value:.17e}"
    if kind is Kind.TIME:
        return lambda value: f"TIME'{format_time(value, 6)}'"
    if kind is Kind.DECIMAL:
        return lambda value: format_scaled(scaled_of(value), held.scale)
    if kind is Kind.SET:
        return lambda value: str(from_unsigned(value) % (1 << 64))
    return lambda value: str(from_unsigned(value))


def _local_time(utc: str) -> str:
    if is_zero(utc):
        return text_literal(utc)
    local = f"CONVERT_TZ({text_literal(utc)}, '+00:00', @@time_zone)"
    return f"IF(@@time_zone = 'SYSTEM', ~0 + {AMBIGUOUS_TIME}, {local})" if is_repeated(utc, "SYSTEM") else local


def _utf8(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


def _bytes(value: bytes) -> str:
    return f"X'{value.hex()}'"


def text_literal(text: str) -> str:
    """Return a literal that takes the collation of the column that it meets."""
    if text and text.isascii() and "\\" not in text and "'" not in text:
        return f"_utf8mb4'{text}'"
    return f"_utf8mb4 {_bytes(_utf8(text))}"


def _is_text_of(text: str, held: SqlType) -> bool:
    if text.isascii() and not held.collation.startswith("swe7"):
        return True
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return unfit_bytes(charset_of(public_name(held.collation)), text) is None


def _is_moment_of(text: str, held: SqlType) -> bool:
    """Tell whether a text is a valid date with the column's digits, so that it compares alike as a text and as a time."""
    found = _MOMENT.fullmatch(text)
    if found is None or (len(text) > 10) == (held.kind is Kind.DATE) or len(found[4] or "") != held.scale:
        return False
    return _is_in_calendar(found)


def _date_literal(text: str) -> str:
    found = _MOMENT.fullmatch(text)
    return text_literal(text) if found is None or _is_in_calendar(found) else f"{IRREGULAR_DATE}{text}'"


def _is_in_calendar(found: re.Match[str]) -> bool:
    try:
        date(int(found[1]), int(found[2]), int(found[3]))
    except ValueError:
        return False
    return True


def _is_integer_of(value: int, held: SqlType) -> bool:
    if held.kind is Kind.YEAR:  # MariaDB reads a smaller number as a two-digit year
        return value in _YEARS
    if held.kind is Kind.TIME:  # MariaDB's index range cuts -00:00:00.5 to a zero that it excludes
        return abs(value) <= TIME_MAX_US and (value >= 0 or value % 10 ** (6 - held.scale) == 0)
    if held.kind is Kind.SET:  # MariaDB compares the highest of 64 members as a sign
        return value >= 0 and len(held.members) < 53
    return not held.wide and (value >= 0 or held.kind not in _NUMBERED)
