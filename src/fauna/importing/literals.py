"""Conversion of cells to SQL literals for a column of a given type.

A converter raises ValueError for a cell that is no value of the type, and `Inexact` for one that the type would change.
"""

from __future__ import annotations

import json
import math
import re
import struct
from collections.abc import Callable
from datetime import datetime
from decimal import ROUND_HALF_UP, Decimal
from functools import partial
from typing import Final

from fauna.catalog.literals import quote_plain
from fauna.exporting.delimited import single_precision, text_of
from fauna.importing.files import blocks, dates, numbers
from fauna.importing.files.cells import MISSING, Code, JsonString, Number, Text
from fauna.importing.files.columns import FORMULA_TEXT, TRUTH, is_encoded
from fauna.link.exact_definition import unescaped
from fauna.sqltypes import FLOAT_MAX

Literal = Callable[[str], str]

_FAMILIES: Final = {
    "number": "tinyint smallint mediumint int integer bigint serial decimal dec numeric fixed float double real bit year "
    "boolean bool number",
    "date": "date datetime timestamp",
    "time": "time",
    "binary": "binary varbinary tinyblob blob mediumblob longblob",
}
_TYPE: Final = re.compile(r"\s*(?P<word>\w*)(?:\s+precision)?\s*(?:\(\s*(?P<size>\d+)\s*(?:,\s*(?P<scale>\d+)\s*)?\))?")
# As servers write them: with ZEROFILL, and with a year, month or day 0.
_SERVERS_NUMBER: Final = re.compile(r"-?[0-9]+(?:\.[0-9]*)?(?:[eE][+-]?[0-9]{1,3})?")
_SERVERS_DATE: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}(?: [0-9]{2}:[0-9]{2}:[0-9]{2}(?:\.[0-9]+)?)?")
_ZERO_TAIL: Final = re.compile(r"(?: 00:00:00)?\.?0*")
_HEX: Final = re.compile(r"0x(?:[0-9A-Fa-f]{2})*")
_TEXT_BYTES: Final = {"tinytext": (1 << 8) - 1, "text": (1 << 16) - 1, "mediumtext": (1 << 24) - 1}
_GEOMETRIES: Final = frozenset(
    "geometry point linestring polygon multipoint multilinestring multipolygon geometrycollection geomcollection".split()
)
_WHITE_SPACE: Final = " \t\n\v\f\r"
_FLOAT_BITS: Final = 24
_FLOAT_DIGITS: Final = 6  # as many as a server prints
_EXPONENT: Final = re.compile(r"[0-9][eE][-+]?[0-9]")
_FLOAT_MAX_PRINTED: Final = 3.4028235e38  # the shortest spelling, which servers refuse as out of range
_MEMBER: Final = re.compile(r"'((?:[^']|'')*)'")
_HEX_MEMBER: Final = re.compile(r"[(,](?:x'|0x)")
_FOUR_BYTES: Final = re.compile("[\U00010000-\U0010ffff]")  # MySQL and MariaDB list these as question marks


class Inexact(ValueError):
    """The column would round or cut the value; `literal` stores it that way."""

    def __init__(self, literal: str) -> None:
        super().__init__(literal)
        self.literal = literal


def _parts(sql_type: str) -> tuple[str, int, int | None]:
    found = _TYPE.match(sql_type.lower())
    assert found is not None
    return found["word"], int(found["size"] or 0), int(found["scale"]) if found["scale"] else None


def family(sql_type: str) -> str:
    """Return 'number', 'date', 'time', 'binary' or 'text'."""
    word = _parts(sql_type)[0]
    return next((family for family, types in _FAMILIES.items() if word in types.split()), "text")


def for_numbers(sql_type: str, mark: str, first_year: int = dates.FIRST_YEAR) -> Literal:
    word, size, scale = _parts(sql_type)
    if word in ("float", "double", "real"):
        if scale is not None:
            return partial(_number, mark, partial(_scaled_float, scale, "f" if word == "float" else "d"))
        return partial(_float_cell, mark) if word == "float" and size <= _FLOAT_BITS else partial(_number, mark, _double)
    if word == "bit":
        return partial(_bit_field, mark)
    if word == "year":
        return partial(_year_cell, mark, first_year)
    return partial(_number, mark, partial(_fixed, scale or 0))


def for_dates(sql_type: str, order: str, first_year: int, day_zero: datetime) -> Literal:
    word, digits, _ = _parts(sql_type)
    return partial(_date, order, first_year, day_zero, None if word == "date" else digits)


def for_times(sql_type: str) -> Literal:
    return partial(_time, _parts(sql_type)[1])


def for_texts(sql_type: str, *, formulas: bool, decodes: bool) -> Literal:
    """Return the converter for a string column.

    formulas  keep an apostrophe before a formula as part of the text
    decodes   store the object or array that a JSON string holds in a JSON column, instead of the string
    """
    text = quote_plain if formulas else _without_apostrophe
    word, size, _ = _parts(sql_type)
    if family(sql_type) == "binary" or word in _GEOMETRIES:
        return partial(_binary, text)
    if word in _TEXT_BYTES:
        return partial(_spaces_fit, text, _TEXT_BYTES[word])
    if word in ("enum", "set"):
        return _for_members(text, sql_type, is_set=word == "set")
    if word in ("char", "varchar"):
        return partial(_spaces_kept, text, size, word == "char")
    return partial(_json, text, decodes) if word == "json" else text


def verbatim(sql_type: str, mark: str, example: str) -> blocks.Usual:
    """Return the cells that a column stores exactly, and that are written almost as in SQL, like the date `example`."""
    word, size, scale = _parts(sql_type)
    if word in ("datetime", "timestamp") and re.search("[TZ+]", example):
        return blocks.Usual(blocks.DAY, rf"(?:[ T]({blocks.clock(size)})(?:Z|\+00:00|)|)")
    if word in ("date", "datetime", "timestamp"):
        return blocks.Usual(blocks.DAY + f"(?: {blocks.clock(size)}|)" * (word != "date"))
    if word in ("varchar", "longtext", *_TEXT_BYTES) and (word, size) != ("varchar", 0):
        return blocks.Usual(chars=size if word == "varchar" else _TEXT_BYTES.get(word, 1 << 24) // 4)
    if word == "double" and scale is None:
        whole, fraction = "(?![-.,0-9]{16})" if mark == "," else "(?![-.0-9]{16})", "[0-9]++"
    elif word in ("tinyint", "smallint", "mediumint", "int", "bigint", "decimal") and (word, size) != ("tinyint", 1):
        whole, fraction = "", f"[0-9]{{1,{scale}}}+0*+" if scale else "0"
    else:
        return blocks.ANY
    whole += "-?+(?:[1-9][0-9]*+|0)"
    return blocks.Usual(rf"{whole}(?:\.{fraction}|)") if mark == "." else blocks.Usual(whole, f"(?:#({fraction})|)")


def members_of(sql_type: str) -> list[str]:
    """Return the members of an ENUM or SET type."""
    return [unescaped(each) for each in _MEMBER.findall(sql_type)]


def _for_members(text: Literal, sql_type: str, *, is_set: bool) -> Literal:
    listed = [each.replace("''", "'") for each in _MEMBER.findall(sql_type)]
    members = members_of(sql_type)
    by_name = partial(_member, text, frozenset(map(str.lower, listed + members)), is_set)
    if _HEX_MEMBER.search(sql_type):
        return by_name
    numbered = {each: 1 << at if is_set else at + 1 for at, each in enumerate(members) if each and not {"?", "\\"} & set(each)}
    return partial(_member_number, by_name, numbered, is_set)


def _member_number(by_name: Literal, numbered: dict[str, int], is_set: bool, value: str) -> str:
    """Write exact members by number, because by name the server takes the first member that its collation finds equal."""
    literal = by_name(value)
    parts = set(value.split(",")) if is_set else {value}
    is_exact = literal == quote_plain(value) and parts <= numbered.keys()
    number = sum(numbered[part] for part in parts) if is_exact else 0
    return str(number) if 0 < number < 1 << 63 else literal  # the number of a SET is signed


def changed_time(cell: str, literal: str) -> str | None:
    """Compare a date or time, ignoring the T of ISO 8601 and zeros at the end of a full time of day."""
    stored = literal.strip("'")
    return None if cell == stored or _ZERO_TAIL.fullmatch(cell.replace("T", " ").removeprefix(stored)) else stored


def is_rounded(value: str, sql_type: str) -> bool:
    """Return whether an exact numeric, date or time column would round or cut a value in SQL's notation."""
    kind = family(sql_type)
    try:
        if kind == "number" and _parts(sql_type)[0] != "double":
            for_numbers(sql_type, ".")(value)
        elif kind == "date":
            for_dates(sql_type, "ymd", dates.FIRST_YEAR, dates.SERIAL_ZERO)(value)
        elif kind == "time":
            for_times(sql_type)(value)
    except ValueError as problem:
        return isinstance(problem, Inexact)
    return False


def _is_missing(value: str) -> bool:
    return value.lower() in MISSING or not value.strip()


def _number(mark: str, fit: Literal, value: str) -> str:
    if isinstance(value, Code):
        return fit(f"{Decimal(value.number):f}")
    if mark == "." and numbers.PLAIN.fullmatch(value):
        return fit(value)
    if (mark == "." or isinstance(value, Number) or value.isdigit()) and _SERVERS_NUMBER.fullmatch(value):
        return fit(f"{Decimal(value):f}")
    return "NULL" if _is_missing(value) else fit(TRUTH.get(value.lower()) or numbers.number(value.strip(), mark))


def _fixed(scale: int, literal: str) -> str:
    point = literal.find(".")
    if point >= 0 and len(literal.rstrip("0")) - point - 1 > scale:
        raise Inexact(literal[: point + scale + 2])  # the server rounds by the first digit that it drops
    return literal


def _scaled_float(scale: int, form: str, literal: str) -> str:
    """Convert for FLOAT(M,D) or DOUBLE(M,D), which show their binary value with D decimal places.  form: that of `struct`."""
    value = float(literal)
    if math.isinf(value) or form == "f" and abs(value) > FLOAT_MAX:
        raise ValueError(literal)
    if form == "f" and value == single_precision(float(f"{value:.{scale}f}")):  # all digits of a FLOAT that this column holds
        literal = f"{value:.{scale}f}"
    if len(literal.partition(".")[2].rstrip("0")) > scale:
        raise Inexact(numbers.double_literal(value))
    whole, factor = math.floor(value), float(10**scale)
    value = whole + round((value - whole) * factor) / factor  # the server's rounding, which loses digits of a small negative
    stored = struct.unpack(form, struct.pack(form, value))[0]
    if Decimal(literal) not in (Decimal(f"{stored:.{scale}f}"), Decimal(repr(stored))):
        raise Inexact(literal)
    return literal


def _bit_field(mark: str, value: str) -> str:
    """Read a BIT as a number, or as the hexadecimal bytes that the export of a query writes."""
    return str(int(value, 16)) if _HEX.fullmatch(value) and value != "0x" else _number(mark, _bits, value)


def _bits(literal: str) -> str:
    if float(literal) < 0:  # BIT(64) would take its two's complement
        raise ValueError(literal)
    return _fixed(0, literal)


def _year_cell(mark: str, first_year: int, value: str) -> str:
    if value.strip() == "00":  # as in SQL, 0 and 0000 are the zero year
        raise Inexact(str(dates.full_year("00", first_year)))
    return _number(mark, partial(_year, first_year), value)


def _year(first_year: int, literal: str) -> str:
    year = Decimal(literal).to_integral_value(ROUND_HALF_UP)
    if 0 < year < 100:
        raise Inexact(str(dates.full_year(str(year), first_year)))
    return _fixed(0, literal)


def _double(literal: str) -> str:
    stored = float(literal)
    if abs(stored) == float("inf"):
        raise ValueError(literal)
    if not numbers.fits_double(literal):
        raise Inexact(numbers.double_literal(stored))
    return numbers.double_literal(stored)


def _float_cell(mark: str, value: str) -> str:
    return _number(mark, _float if _EXPONENT.search(value) else _plain_float, value)


def _plain_float(literal: str) -> str:
    """Convert a number without an exponent, whose zeros before the decimal point are significant."""
    converted, value = _float(literal), float(literal)
    if value.is_integer() and value != single_precision(float(converted)) and value != float(f"{value:.{_FLOAT_DIGITS}g}"):
        raise Inexact(converted)
    return converted


def _float(literal: str) -> str:
    stored = float(literal)
    if abs(stored) > _FLOAT_MAX_PRINTED:
        raise ValueError(literal)
    stored = max(-FLOAT_MAX, min(stored, FLOAT_MAX))
    if not numbers.converts_back(literal, single_precision(stored)):
        raise Inexact(numbers.double_literal(stored))
    return numbers.double_literal(stored)


def _date(order: str, first_year: int, day_zero: datetime, digits: int | None, value: str) -> str:
    """Convert a date.  `digits` is the fractional-second precision, or None for a column without a time of day."""
    found = dates.moment(value) or dates.compact(value)
    if found is not None:
        text = found.literal(order, first_year)
    elif _SERVERS_DATE.fullmatch(value) and ("-00" in value or value.startswith("0000")):
        text = value
    elif dates.is_serial(value):
        text = dates.of_serial(value, day_zero)
    elif _is_missing(value):
        return "NULL"
    else:
        raise ValueError(value)
    if digits is not None:
        return _with_fraction(text, digits)
    day, _, clock = text.partition(" ")
    if clock.strip("0:."):
        raise Inexact(f"'{day}'")
    return f"'{day}'"


def _time(digits: int, value: str) -> str:
    found = dates.clock(value)
    if found is not None:
        return _with_fraction(found, digits)
    if _is_missing(value):
        return "NULL"
    raise ValueError(value)


def _with_fraction(text: str, digits: int) -> str:
    seconds, _, fraction = text.partition(".")
    literal = f"'{seconds}.{fraction[:digits]}'" if fraction and digits else f"'{seconds}'"
    if fraction[digits:].strip("0"):
        raise Inexact(literal)
    return literal


def _without_apostrophe(value: str) -> str:
    """Remove the apostrophe that keeps a spreadsheet from running a text; only files without declared types have it."""
    guarded = value[:1] == "'" and not isinstance(value, Text) and FORMULA_TEXT.match(value)
    return quote_plain(value[1:] if guarded else value)


def _spaces_kept(text: Literal, chars: int, is_char: bool, value: str) -> str:
    """Raise Inexact if the server would silently drop white space beyond the length, or trailing spaces in a CHAR column."""
    if is_char and value[-1:] == " " or len(value) > chars >= len(value.rstrip(_WHITE_SPACE)):
        raise Inexact(text(value))
    return text(value)


def _spaces_fit(text: Literal, size: int, value: str) -> str:
    """Raise Inexact if the server would silently drop white space beyond the `size` bytes of a TEXT column."""
    if value[-1:].isspace() and len(value.encode()) > size >= len(value.rstrip(_WHITE_SPACE)):
        raise Inexact(text(value))
    return text(value)


def _member(text: Literal, members: frozenset[str], is_set: bool, value: str) -> str:
    """Refuse a value that the server would store as another member: digits by position, or a word with other accents."""
    literal = text(value)
    if _HEX.fullmatch(value) and value.lower() not in members:
        member = bytes.fromhex(value[2:]).decode()
        if text_of(member.encode(), binary=True) == value:  # as an export writes a binary member
            literal = quote_plain(member)
    stored = literal[1:-1].replace("''", "'").lower().rstrip(" ")
    for part in (stored.split(",") if is_set else [stored]) if stored else ():
        if members.isdisjoint((part, _FOUR_BYTES.sub("?", part), _FOUR_BYTES.sub("????", part))):
            raise ValueError(value)
    return literal


def _json(text: Literal, decodes: bool, value: str) -> str:
    if isinstance(value, JsonString) and not (decodes and is_encoded(value)):
        return quote_plain(json.dumps(value, ensure_ascii=False))
    return text(value)


def _binary(text: Literal, value: str) -> str:
    return f"X'{value[2:]}'" if _HEX.fullmatch(value) else text(value)
