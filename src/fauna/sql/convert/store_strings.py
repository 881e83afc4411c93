"""Assignment to character and byte string columns, ENUM and SET."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from fauna.catalog.charsets import SHOWN_BYTES, charset_of, string_codec, unfit_bytes
from fauna.catalog.values import format_double
from fauna.parser.encodings import QUESTION_MARKS
from fauna.parser.raw_text import as_text, is_text, kept, raw
from fauna.sql.convert.modes import Reporter
from fauna.sql.convert.numbers import (
    as_int64,
    cut,
    exact_reader,
    is_exact,
    is_float,
)
from fauna.sql.convert.operand import Converter, text_form
from fauna.sql.convert.temporal import (
    text_reader,
)
from fauna.sql.runtime import collation as collations
from fauna.sqltypes import (
    BLOBS,
    BYTES,
    BYTES_MAX,
    DATETIMES,
    INT64_MIN,
    INTEGERS,
    STRINGS,
    TEXTS,
    UINT64_MAX,
    Kind,
    SqlType,
    from_unsigned,
    to_unsigned,
)

# ── ENUM, SET ─────────────────────────────────────────────────────────────────────────────────────────────────────


def store_enum(source: SqlType, target: SqlType, reporter: Reporter) -> Converter | None:
    count = len(target.members)
    if source.kind is Kind.ENUM and source.members == target.members:
        return None
    find = _member_finder(target)

    def position(number: int) -> int:
        if 1 <= number <= count:
            return number
        reporter.truncated()
        return 0

    if (
        source.kind in (Kind.ENUM, Kind.SET)
        or not (is_exact(source) or is_float(source))
        or source.kind in DATETIMES
        or source.kind is Kind.TIME
    ):
        read = _member_text_reader(source, target, lambda text: find(text.rstrip(" ")) is not None)

        def of_text(value: Any) -> int:
            if source.kind is Kind.ENUM and value == 0:
                return 0  # the error value is no member, not even an empty one
            text = read(value)
            found = find(text.rstrip(" "))
            if found is not None:
                return found + 1
            if text == "" and source.kind is Kind.ENUM:
                return 0
            text = text.rstrip(" ")
            return position(int(text) if text.isascii() and text.removeprefix("+").isdigit() and len(text) < 6 else 0)

        return of_text
    if is_float(source):
        return lambda value: position(int(value) if abs(value) < 1e6 else 0)
    exact, scale = exact_reader(source)
    return lambda value: position(cut(exact(value), scale) if scale else exact(value))


def _member_text_reader(source: SqlType, target: SqlType, is_member: Callable[[str], bool]) -> Callable[[Any], str]:
    """Return a function that reads member names.  Bytes are in the column's character set, as in dumps, or else in UTF-8."""
    if source.kind not in BYTES:
        return text_reader(source) or text_form(source) or str
    own = string_codec(target.collation)

    def read(value: Any) -> str:
        if not isinstance(value, bytes):
            return str(value)
        text = kept(value, own)
        return text if own == "utf-8" or is_member(text) else kept(value, "utf-8")

    return read


def _member_finder(target: SqlType) -> Callable[[str], int | None]:
    key = collations.sort_key(target.collation or "utf8mb4_general_ci")
    positions: dict[bytes, int] = {}
    for index, member in enumerate(target.members):
        positions.setdefault(key(member), index)
    exact = {member: index for index, member in reversed(list(enumerate(target.members)))}

    def find(text: str) -> int | None:
        found = exact.get(text)
        return positions.get(key(text)) if found is None else found

    return find


def store_set(source: SqlType, target: SqlType, reporter: Reporter) -> Converter | None:
    if source.kind is Kind.SET and source.members == target.members:
        return None
    all_bits = (1 << len(target.members)) - 1
    find = _member_finder(target)

    def are_members(text: str) -> bool:
        return all(find(part.rstrip(" ")) is not None for part in text.split(","))

    def masked(number: int) -> Any:
        number &= UINT64_MAX
        if number & ~all_bits:
            reporter.truncated()
        return to_unsigned(number & all_bits)

    if (
        source.kind in (Kind.ENUM, Kind.SET)
        or not (is_exact(source) or is_float(source))
        or source.kind in DATETIMES
        or source.kind is Kind.TIME
    ):
        read = _member_text_reader(source, target, are_members)

        def of_text(value: Any) -> Any:
            return _set_of_text(read(value), find, masked, reporter)

        return of_text
    if is_float(source):
        return lambda value: masked(as_int64(value))
    exact, scale = exact_reader(source)
    return lambda value: masked(_clip64(cut(exact(value), scale) if scale else exact(value)))


def _clip64(number: int) -> int:
    return number if INT64_MIN <= number <= UINT64_MAX else INT64_MIN


def _set_of_text(text: str, find: Callable[[str], int | None], masked: Callable[[int], Any], reporter: Reporter) -> Any:
    if not text:
        return 0
    mask, unknown = 0, False
    for part in text.split(","):
        found = find(part.rstrip(" "))
        if found is None:
            unknown = True
        else:
            mask |= 1 << found
    if not unknown:
        return to_unsigned(mask)
    number = text.lstrip(" ")
    sign = number[:1] in ("-", "+")
    if number[sign:].isascii() and number[sign:].isdigit():
        value = int(number[:25])
        if -UINT64_MAX <= value <= UINT64_MAX:
            return masked(value)
    reporter.truncated()
    return to_unsigned(mask)


# ── strings ───────────────────────────────────────────────────────────────────────────────────────────────────────


def _shape(source: SqlType) -> Converter | None:
    """Return the text that a value is stored as; None when it is a string already.  Numbers go without ZEROFILL."""
    if source.kind in INTEGERS or source.kind in (Kind.YEAR, Kind.BIT):
        return str if not source.is_big_unsigned else _unsigned_text
    return format_double if is_float(source) else text_form(source.with_(zerofill=False))


def _unsigned_text(value: int | bytes) -> str:
    return str(from_unsigned(value))


def store_text(source: SqlType, target: SqlType, reporter: Reporter) -> Converter | None:
    put = _text_putter(source, target, reporter)
    if source.kind in BYTES:
        decode = _decoder(target, reporter)
        return lambda value: put(decode(value) if isinstance(value, bytes) else value)
    shape = _shape(source)
    if shape is None:
        return put
    if is_float(source) and target.kind in (Kind.CHAR, Kind.VARCHAR):
        return _double_to_text(target.length, put, reporter)
    return lambda value: put(shape(value))


def _double_to_text(limit: int, put: Converter, reporter: Reporter) -> Converter:
    """Convert a DOUBLE to text. If it is too long for the column, try fewer digits before refusing it."""

    def convert(value: float) -> Any:
        text = format_double(value)
        if len(text) <= limit:
            return put(text)
        shorter, mangled = fitting_double(value, limit)
        if mangled:
            reporter.too_long()
        return put(shorter[:limit])

    return convert


def fitting_double(value: float, width: int) -> tuple[str, bool]:
    """Return the double in at most `width` characters, in the form that keeps more digits, and whether too little of it is
    left.
    """
    best, best_digits, mangled = "", 0, True
    for digits in range(17, 0, -1):
        mantissa, _, exponent = f"{value:.{digits - 1}e}".partition("e")
        mantissa = mantissa.rstrip("0").rstrip(".") if "." in mantissa else mantissa
        text = f"{mantissa}e{int(exponent)}"
        best = text
        if len(text) <= width:
            # MariaDB keeps a place for the point whenever digits are lost, whether it comes to stand there or not.
            tight = len(text) == width and len(mantissa.lstrip("-")) == 1
            best, best_digits, mangled = text, digits, tight and float(text) != value
            break
    if abs(value) >= 1e15 and (value.is_integer() or len(f"{value:.0f}") >= width):  # MariaDB never writes these out
        return best, mangled
    for decimals in range(width, -1, -1):
        text = f"{value:.{decimals}f}"
        if len(text) <= width:
            kept = len(text.replace(".", "").lstrip("-0"))
            text = text.rstrip("0").rstrip(".") if "." in text else text
            if kept >= best_digits or best_digits and float(text) == float(best):
                # MariaDB lets a value round to zero only in a column that has room for its leading zeros.
                room = width - (value < 0)
                is_lost = not kept and (room <= 1 or abs(value) < 10.0 ** -max(room, 3))
                best, mangled = ("0" if text == "-0" else text), is_lost
            break
    return best, mangled


def _decoder(target: SqlType, reporter: Reporter) -> Callable[[bytes], str]:
    """Build the decoder for the column's character set. Malformed bytes give condition 1366, and are cut off or replaced by
    '?'."""
    charset = charset_of(target.collation)
    codec = charset.codec

    def decode(value: bytes) -> str:
        try:
            return value.decode(codec)
        except UnicodeDecodeError as failure:
            reporter.incorrect("string", _from_unfit(value[failure.start :]))
            return value.decode(codec, QUESTION_MARKS)

    return decode


def _from_unfit(rest: bytes) -> bytes:
    return rest if len(rest) <= SHOWN_BYTES else rest[:SHOWN_BYTES] + b"..."


def _text_putter(source: SqlType, target: SqlType, reporter: Reporter) -> Converter:
    fit = _charset_fitter(source, target, reporter)
    if target.kind in TEXTS or target.kind is Kind.JSON:
        return _blob_text_putter(target, fit, reporter)
    limit, is_char = target.length, target.kind is Kind.CHAR

    def put(text: Any) -> Any:
        if not text.isascii():
            text = fit(text)
        if len(text) > limit:
            # Cutting off only ASCII white space is no error; CHAR loses its trailing blanks anyway.
            if text[limit:].strip(" \t\n\v\f\r"):
                reporter.too_long()
            elif not is_char:
                reporter.truncated_note()
            text = text[:limit]
        return text.rstrip(" ") if is_char else text

    return put


def _charset_fitter(source: SqlType, target: SqlType, reporter: Reporter) -> Callable[[str], str]:
    """Build the check that a text has only valid characters of the column's character set."""
    charset = charset_of(target.collation)
    source_codec = string_codec(source.collation if source.kind in STRINGS else "")

    decode = _decoder(target, reporter)

    def fit(text: str | bytes) -> str:
        if isinstance(text, bytes):  # a client's text with bytes that are no characters
            return decode(text)
        if not is_text(text):
            text = as_text(text, source_codec)
        if charset.holds_all and is_text(text):
            return text
        found = unfit_bytes(charset, text, source_codec)
        if found is None:
            return text
        fitted, unfit = found
        reporter.incorrect("string", unfit)
        return fitted

    return fit


def _blob_text_putter(target: SqlType, fit: Callable[[str], str], reporter: Reporter) -> Converter:
    limit = BYTES_MAX[target.kind]
    per_character, codec = charset_of(target.collation).maxlen, string_codec(target.collation)

    def put(text: Any) -> Any:
        if not text.isascii():
            text = fit(text)
        if len(text) * per_character > limit:
            data = raw(text, codec)
            if len(data) > limit:
                if data[limit:].strip():
                    reporter.too_long()
                else:
                    reporter.truncated_note()
                text = data[:limit].decode(codec, "ignore")
        return text

    return put


def store_bytes(source: SqlType, target: SqlType, reporter: Reporter) -> Converter | None:
    is_blob = target.kind in BLOBS
    limit = BYTES_MAX[target.kind] if is_blob else target.length
    padded = target.kind is Kind.BINARY
    codec = string_codec(source.collation if source.kind in STRINGS else "")

    def put(value: Any) -> bytes:
        data: bytes = raw(value, codec) if isinstance(value, str) else value
        if len(data) > limit:
            reporter.too_long()
            data = data[:limit]
        return data.ljust(limit, b"\0") if padded else data

    shape = _shape(source)
    if shape is None:
        return put
    if is_float(source) and not is_blob:
        return _double_to_text(limit, put, reporter)
    return lambda value: put(shape(value))
