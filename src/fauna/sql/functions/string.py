"""String functions.

Most work on characters of `str` and on bytes of `bytes` alike, so they take either (`bytes_too`); where both kinds
meet, `_same` makes them bytes.
"""

from __future__ import annotations

import binascii
import re
import sys
from collections.abc import Callable, Iterator, Sequence
from decimal import ROUND_HALF_UP, Context, Decimal
from typing import Any, Final

from fauna.catalog.charsets import CHARSETS, Charset, find_charset
from fauna.catalog.values import format_time
from fauna.ir.operations import Joined, Native
from fauna.long_strings import PIECE, replaced
from fauna.plan.context import current
from fauna.sql.convert.modes import report
from fauna.sql.convert.numbers import round_real
from fauna.sql.functions.collate import compare_key, fold
from fauna.sql.functions.intervals import integer_of
from fauna.sql.functions.limits import bounded, fits, size_of, when_affordable
from fauna.sql.functions.locales import ENGLISH, find_locale, locale_or_english
from fauna.sql.functions.registry import Arg, ArgInfo, Function, TypeRule, register
from fauna.sql.functions.results import (
    BLOB_WIDTH,
    NOT_FIXED,
    bigint_type,
    bytes_per_char,
    collation_of,
    constant_int,
    int_type,
    octets,
    same_width,
    string_type,
    sum_of_widths,
    text_of,
    width,
)
from fauna.sql.runtime.collation import compare, is_supported, translated, weight_string
from fauna.sqltypes import FLOATS, STRINGS, TEMPORAL, Kind, SqlType

Text = str | bytes
_S: Final = (Arg.STRING,)
_PIECE: Final = 65_536
_FORMAT_DIGITS_MAX: Final = 38
_DOUBLE_MAX: Final = sys.float_info.max
_DOUBLE_WHOLE_DIGITS: Final = 309
_CONTEXT: Final = Context(prec=400)


def as_bytes(text: Text) -> bytes:
    return text if isinstance(text, bytes) else text.encode("utf-8", "surrogatepass")


def as_str(text: Text) -> str:
    return text if isinstance(text, str) else text.decode("latin-1")


def _same(first: Text, *others: Text) -> tuple[Text, ...]:
    """Return the texts, all str or all bytes."""
    texts = (first, *others)
    if any(isinstance(text, bytes) for text in texts):
        return tuple(as_bytes(text) for text in texts)
    return texts


# --- lengths and codes ------------------------------------------------------------------------------------------


def _ord(text: Text) -> int:
    data = as_bytes(text[:1])
    return int.from_bytes(data, "big")


def _ascii(text: Text) -> int:
    return as_bytes(text[:1])[0] if text else 0


_ALL_BITS: Final = (1 << 64) - 1


def _whole(value: float) -> int:
    """Round a DOUBLE for HEX. A value that does not fit 64 bits has all bits set."""
    return int(value + (0.5 if value > 0 else -0.5)) if -(2.0**63) < value < 2.0**64 else _ALL_BITS


def _hex(value: Any, letters: str) -> str | None:
    if letters[0] in "ibrd":
        return format((value if isinstance(value, int) else _whole(float(value))) & _ALL_BITS, "X")
    if letters[0] == "t":
        value = format_time(value, 0)
    return as_bytes(value).hex().upper() if fits(2 * size_of(value), "hex") else None


def _unhex(text: Text) -> bytes | None:
    data = as_bytes(text)
    try:
        return bytes.fromhex(("0" if len(data) % 2 else "") + data.decode("ascii")) if (not data or data.isalnum()) else None
    except ValueError, UnicodeDecodeError:
        return None


def _hex_rule(args: Sequence[ArgInfo]) -> SqlType:
    if args[0].type.kind in STRINGS or args[0].type.kind in TEMPORAL:
        return string_type(octets(args[0]) * 2)
    return string_type(40 if args[0].type.is_big_unsigned else 16)


register(
    Function(
        "LENGTH",
        _S,
        1,
        1,
        int_type(10),
        lambda s: len(as_bytes(s)),
        native=Native("LENGTH"),
        nullable=False,
        own_bytes=True,
        bytes_too=True,
    ),
    "OCTET_LENGTH",
    "LENGTHB",
)
register(Function("CHAR_LENGTH", _S, 1, 1, int_type(10), len, nullable=False, bytes_too=True), "CHARACTER_LENGTH")
register(
    Function(
        "BIT_LENGTH",
        _S,
        1,
        1,
        bigint_type(11),
        lambda s: 8 * len(as_bytes(s)),
        native=Native("BIT_LENGTH"),
        nullable=False,
        own_bytes=True,
        bytes_too=True,
    )
)
register(Function("ASCII", _S, 1, 1, int_type(3), _ascii, nullable=False, bytes_too=True, own_bytes=True))
register(Function("ORD", _S, 1, 1, int_type(7), _ord, nullable=False, bytes_too=True))
register(Function("HEX", (Arg.ANY,), 1, 1, _hex_rule, _hex, pass_types=True, own_bytes=True))
register(Function("UNHEX", _S, 1, 1, lambda args: string_type((1 + octets(args[0])) // 2, "binary"), _unhex, bytes_too=True))


def keyword_of(info: ArgInfo) -> str | None:
    """Return the keyword argument's text; None when the argument is a value."""
    value = info.constant() if info.type.kind in (Kind.NULL, *STRINGS) else None
    return value if isinstance(value, str) else None


def _char_rule(args: Sequence[ArgInfo]) -> SqlType:
    charset = find_charset(keyword_of(args[-1]) or "") if len(args) > 1 else None
    if charset is None or charset.name == "binary":
        return string_type(4 * (len(args) - (charset is not None)), "binary")
    return string_type(4 * (len(args) - 1) // charset.maxlen, charset.default_collation)


def _char(*values: Any) -> Text | None:
    """Compute CHAR(). The last argument may be the character set of USING."""

    *numbers, letters = values
    charset = find_charset(numbers[-1]) if len(numbers) > 1 and isinstance(numbers[-1], str) else None
    if charset is not None:
        numbers.pop()
    numbers = [
        int(format_time(n, 0).replace(":", "")) if letter == "t" and n else n for n, letter in zip(numbers, letters, strict=False)
    ]
    unit = _UNITS.get(charset.name, 1) if charset is not None else 1
    data = b"".join(
        _number_bytes(integer_of(n, letter), unit) for n, letter in zip(numbers, letters, strict=False) if n is not None
    )
    return data if charset is None or charset.name == "binary" else _decoded(data, charset)


_UNITS: Final = {"ucs2": 2, "utf16": 2, "utf16le": 2, "utf32": 4}  # bytes that each number fills


def _decoded(data: bytes, charset: Charset) -> str | None:
    """Decode bytes; warn and return None if they are invalid. Every byte is valid in a single-byte character set."""
    try:
        return data.decode(charset.codec, "strict" if charset.maxlen > 1 else "replace").replace("\ufffd", "?")
    except UnicodeDecodeError as err:
        report("INVALID_CHARACTER_STRING", charset.name, data[err.start : err.start + 3].hex().upper())
        return None


def _number_bytes(number: int, unit: int = 1) -> bytes:
    number &= 0xFFFF_FFFF
    size = max(1, (number.bit_length() + 7) // 8)
    return number.to_bytes(-(-size // unit) * unit, "big")


register(Function("CHAR", (Arg.ANY,), 1, None, _char_rule, _char, null_aware=True, pass_types=True))


def _chr(number: int) -> str | None:
    return _decoded(_number_bytes(number), CHARSETS["utf8mb4"])


register(Function("CHR", (Arg.INTEGER,), 1, 1, text_of(1), _chr))

# --- joining ----------------------------------------------------------------------------------------------------


def _join(separator: Text, texts: Sequence[Text]) -> Text:
    if isinstance(separator, str):
        try:
            return separator.join(texts)  # type: ignore[arg-type]
        except TypeError:  # some are byte strings
            pass
    return as_bytes(separator).join(as_bytes(text) for text in texts)


def _joined(separator: Text, texts: Sequence[Text], name: str) -> Text | None:
    size = sum(map(size_of, texts)) + size_of(separator) * (len(texts) - 1)
    return _join(separator, texts) if fits(size, name) else None


def _concat(*texts: Text) -> Text | None:
    return _joined("", texts, "concat")


def _concat_ws(separator: Text | None, *texts: Text | None) -> Text | None:
    return None if separator is None else _joined(separator, [text for text in texts if text is not None], "concat_ws")


def _elt(index: int | None, *texts: Text | None) -> Text | None:
    return texts[index - 1] if index is not None and 1 <= index <= len(texts) else None


def _elt_rule(args: Sequence[ArgInfo]) -> SqlType:
    return string_type(max(width(arg.type) for arg in args[1:]), collation_of(args[1:]))


def _make_set(bits: int | None, *texts: Text | None) -> Text | None:
    if bits is None:
        return None
    chosen = [text for index, text in enumerate(texts) if bits >> index & 1 and text is not None]
    return _joined(",", chosen, "make_set")


def _make_set_rule(args: Sequence[ArgInfo]) -> SqlType:
    chars = sum(width(arg.type) for arg in args[1:]) + len(args) - 2
    return string_type(chars, collation_of(args[1:]))


def _export_set(bits: int, on: Text, off: Text, *rest: Any) -> Text | None:
    count = rest[1] if len(rest) > 1 and 0 <= rest[1] <= 64 else 64
    on, off, separator = _same(on, off, rest[0] if rest else ",")
    return _joined(separator, [on if bits >> index & 1 else off for index in range(count)], "export_set")


def _export_set_rule(args: Sequence[ArgInfo]) -> SqlType:
    separator = width(args[3].type) if len(args) > 3 else 1
    longest = max(width(args[1].type), width(args[2].type))
    return string_type(64 * longest + 63 * separator, collation_of(args[1:4]))


register(Function("CONCAT", _S, 1, None, sum_of_widths(), _concat, native=Joined(), bytes_too=True))
register(Function("CONCAT_WS", _S, 2, None, sum_of_widths(1, separator=True), _concat_ws, null_aware=True, bytes_too=True))
register(Function("ELT", (Arg.INTEGER, Arg.STRING), 2, None, _elt_rule, _elt, null_aware=True, bytes_too=True))
register(Function("MAKE_SET", (Arg.INTEGER, Arg.STRING), 2, None, _make_set_rule, _make_set, null_aware=True, bytes_too=True))
register(
    Function(
        "EXPORT_SET",
        (Arg.INTEGER, Arg.STRING, Arg.STRING, Arg.STRING, Arg.INTEGER),
        3,
        5,
        _export_set_rule,
        _export_set,
        bytes_too=True,
    )
)

# --- cutting ----------------------------------------------------------------------------------------------------


def _left(text: Text, count: int) -> Text:
    return text[:count] if count > 0 else text[:0]


def _right(text: Text, count: int) -> Text:
    return text[-count:] if count > 0 else text[:0]


def _substring(text: Text, start: int, *rest: int) -> Text:
    size = len(text)
    if start < 0:
        start += size
    else:
        start -= 1
    if not 0 <= start < size or (rest and rest[0] <= 0):
        return text[:0]
    return text[start : start + rest[0]] if rest else text[start:]


def _cut_rule(args: Sequence[ArgInfo]) -> SqlType:
    chars = width(args[0].type)
    count = _length_argument(args[1])
    return string_type(chars if count is None else max(0, min(chars, count)), collation_of(args[:1]))


def _substring_rule(args: Sequence[ArgInfo]) -> SqlType:
    collation = collation_of(args[:1])
    chars = width(args[0].type) * bytes_per_char(collation)
    start = constant_int(args[1])
    if start is not None:
        chars = min(chars, -start) if start < 0 else max(0, chars - (start - 1 if start else 0)) if start else 0
    count = constant_int(args[2]) if len(args) > 2 else None
    if count is not None:
        chars = max(0, min(chars, count))
    return string_type(chars, collation)


def _substring_index(text: Text, delimiter: Text, count: int, single_byte: int = 0) -> Text:
    """Compute SUBSTRING_INDEX.  MariaDB counts overlapping delimiters from the right only in single-byte character sets."""
    text, delimiter = _same(text, delimiter)
    if not delimiter or not count or not text:
        return text[:0]
    whole: Any = text
    if len(text) <= _PIECE:
        parts = whole.rsplit(delimiter) if single_byte and count < 0 else whole.split(delimiter)
        return text if abs(count) >= len(parts) else delimiter.join(parts[:count] if count > 0 else parts[count:])
    total = whole.count(delimiter)
    if abs(count) > total:
        return text
    if single_byte and count < 0:
        end = len(text)
        for _ in range(-count):
            end = whole.rfind(delimiter, 0, end)
        return text[end + len(delimiter) :]
    end = 0
    for _ in range(count if count > 0 else total + count + 1):
        end = whole.find(delimiter, end) + len(delimiter)
    return text[: end - len(delimiter)] if count > 0 else text[end:]


def _insert(text: Text, start: int, count: int, new: Text) -> Text | None:
    text, new = _same(text, new)
    if not 1 <= start <= len(text):
        return text
    start -= 1
    end = len(text) if count < 0 else start + count
    return _joined(text[:0], (text[:start], new, text[end:]), "insert")


register(Function("LEFT", (Arg.STRING, Arg.INTEGER), 2, 2, _cut_rule, _left, bytes_too=True))
register(Function("RIGHT", (Arg.STRING, Arg.INTEGER), 2, 2, _cut_rule, _right, bytes_too=True))
register(
    Function("SUBSTRING", (Arg.STRING, Arg.INTEGER, Arg.INTEGER), 2, 3, _substring_rule, _substring, bytes_too=True),
    "SUBSTR",
    "MID",
)
register(
    Function(
        "SUBSTRING_INDEX", (Arg.STRING, Arg.STRING, Arg.INTEGER), 3, 3, same_width(strings=2), _substring_index, bytes_too=True
    )
)
register(
    Function(
        "INSERT",
        (Arg.STRING, Arg.INTEGER, Arg.INTEGER, Arg.STRING),
        4,
        4,
        lambda args: string_type(width(args[0].type) + width(args[3].type), collation_of((args[0], args[3]))),
        _insert,
        bytes_too=True,
    )
)


def _trim_start(text: Any, remove: Any) -> Text:
    start = 0
    while remove and text.startswith(remove, start):
        start += len(remove)
    return text[start:]  # type: ignore[no-any-return]


def _trim_end(text: Any, remove: Any) -> Text:
    end = len(text)
    while remove and text.endswith(remove, 0, end):
        end -= len(remove)
    return text[:end]  # type: ignore[no-any-return]


def _trimmer(*, start: bool, end: bool) -> Callable[..., Text]:
    def call(text: Text, *remove: Text) -> Text:
        if remove and remove[0] not in (" ", b" "):
            text, what = _same(text, remove[0])
            if start:
                text = _trim_start(text, what)
            return _trim_end(text, what) if end else text
        blank: Any = b" " if isinstance(text, bytes) else " "
        if start:
            text = text.lstrip(blank)
        return text.rstrip(blank) if end else text

    return call


for _name, _start, _end in (
    ("TRIM", True, True),
    ("LTRIM", True, False),
    ("RTRIM", False, True),
    ("TRIM_LEADING", True, False),
    ("TRIM_TRAILING", False, True),
):
    register(
        Function(_name, (Arg.STRING, Arg.STRING), 1, 2, same_width(strings=2), _trimmer(start=_start, end=_end), bytes_too=True)
    )

# --- changing ---------------------------------------------------------------------------------------------------


def _replace(text: Text, old: Text, new: Text) -> Text | None:
    text, old, new = _same(text, old, new)
    if not old:
        return text
    growth = size_of(new) - size_of(old)
    if growth > 0 and not fits(size_of(text) + text.count(old) * growth, "replace"):  # type: ignore[arg-type]
        return None
    return text.replace(old, new) if len(text) <= PIECE else replaced(text, old, new)  # type: ignore[arg-type, type-var]


def _replace_rule(args: Sequence[ArgInfo]) -> SqlType:
    chars, old, new = (width(arg.type) for arg in args[:3])
    known = args[1].constant() if new > 1 and old > 1 and args[1].type.kind in STRINGS else None
    old = max(len(known), 1) if isinstance(known, (str, bytes)) else 1  # a column's value may be shorter than its type
    if new > old:
        chars += chars // old * (new - old)
    return string_type(chars, collation_of(args))


def _length_argument(info: ArgInfo) -> int | None:
    return 0 if info.type.kind is Kind.NULL else constant_int(info)


def _count_rule(name: str) -> TypeRule:
    """Derive the type of REPEAT or SPACE: the text's length times the count, if the count is constant."""

    def rule(args: Sequence[ArgInfo]) -> SqlType:
        count = _length_argument(args[-1])
        unit = width(args[0].type) if name == "REPEAT" else 1
        collation = collation_of(args[:1]) if name == "REPEAT" else ""
        return string_type(BLOB_WIDTH if count is None else unit * max(count, 0), collation)

    return rule


def _repeat(text: Text, count: int) -> Text | None:
    if count <= 0 or not text:
        return text[:0]
    return text * count if fits(size_of(text) * count, "repeat") else None


def _padder(name: str, *, left: bool) -> Callable[..., Text | None]:
    def call(text: Text, size: int, *pad: Text) -> Text | None:
        if size < 0:
            return None
        is_narrow = isinstance(text, bytes) or text.isascii() and all(each.isascii() for each in pad)
        if not fits(size if is_narrow else size * 4, name):
            return None
        fill: Any
        text, fill = _same(text, pad[0] if pad else " ")
        missing = size - len(text)
        if missing <= 0:
            return text[:size]
        if not fill:
            return None
        if len(fill) == 1:
            return text.rjust(size, fill) if left else text.ljust(size, fill)
        times, rest = divmod(missing, len(fill))
        block = PIECE // len(fill) + 1  # repetitions; joining blocks writes the result only once
        padding = [*[fill * min(block, times)] * (times // block), fill * (times % block), fill[:rest]]
        padding.insert(len(padding) if left else 0, text)
        padded: Text = fill[:0].join(padding)
        return padded

    return call


def _pad_rule(args: Sequence[ArgInfo]) -> SqlType:
    count = _length_argument(args[1])
    return string_type(BLOB_WIDTH if count is None else max(count, 0), collation_of((args[0], *args[2:3])))


def _quote(text: Text | None) -> Text:
    if text is None:
        return "NULL"
    if isinstance(text, bytes):
        return as_bytes(_quote(text.decode("latin-1"))) if text.isascii() else _quote_bytes(text)
    return "'" + translated(text, _QUOTED) + "'"


def _quote_rule(args: Sequence[ArgInfo]) -> SqlType:
    chars = width(args[0].type) or int(args[0].constant() is None)  # NULL gives the word
    return string_type(chars * 2 + 2, collation_of(args))


def _quote_bytes(data: bytes) -> bytes:
    return b"'" + data.replace(b"\\", b"\\\\").replace(b"'", b"\\'").replace(b"\0", b"\\0").replace(b"\x1a", b"\\Z") + b"'"


_QUOTED: Final = {ord("'"): "\\'", ord("\\"): "\\\\", 0: "\\0", 26: "\\Z"}
_SOUNDEX: Final = "01230120022455012623010202"


def _soundex(text: str) -> str:
    """Compute MariaDB's SOUNDEX: vowels do not separate equal codes, and the result may exceed four characters."""
    letters = [char for char in text if char.isalpha()]
    if not letters:
        return ""
    codes = [_ascii_upper(letters[0])]
    last = _soundex_code(letters[0])
    for char in letters[1:]:
        code = _soundex_code(char)
        if code not in ("0", last):
            last = code
            codes.append(code)
    return "".join(codes).ljust(4, "0")


def _ascii_upper(char: str) -> str:
    return char.upper() if char.isascii() else char


def _soundex_code(char: str) -> str:
    upper = _ascii_upper(char)
    return _SOUNDEX[ord(upper) - 65] if "A" <= upper <= "Z" else "0"


register(Function("REVERSE", _S, 1, 1, same_width(), lambda s: s[::-1], bytes_too=True))
register(Function("REPLACE", _S, 3, 3, _replace_rule, _replace, bytes_too=True))
register(Function("REPEAT", (Arg.STRING, Arg.INTEGER), 2, 2, _count_rule("REPEAT"), _repeat, bytes_too=True))
register(
    Function(
        "SPACE", (Arg.INTEGER,), 1, 1, _count_rule("SPACE"), lambda n: (" " * n if fits(n, "space") else None) if n > 0 else ""
    )
)
register(Function("LPAD", (Arg.STRING, Arg.INTEGER, Arg.STRING), 2, 3, _pad_rule, _padder("lpad", left=True), bytes_too=True))
register(Function("RPAD", (Arg.STRING, Arg.INTEGER, Arg.STRING), 2, 3, _pad_rule, _padder("rpad", left=False), bytes_too=True))
register(Function("QUOTE", _S, 1, 1, _quote_rule, bounded("quote", _quote), null_aware=True, bytes_too=True))
register(Function("SOUNDEX", _S, 1, 1, lambda args: string_type(max(width(args[0].type), 4), collation_of(args)), _soundex))

# --- searching and comparing ------------------------------------------------------------------------------------


def _find(text: Text, wanted: Text, collation: str, start: int = 1) -> int:
    text, wanted = _same(text, wanted)
    if start < 1 or start > max(len(text), 1):
        return 0
    if isinstance(text, bytes):
        return text.find(wanted, start - 1) + 1  # type: ignore[arg-type]
    folded, key = fold(text, collation), fold(wanted, collation)  # type: ignore[arg-type]
    at = folded.find(key, start - 1)
    if collation.startswith("utf8") and not (text.isascii() and wanted.isascii()):
        # MariaDB compares runs of as many bytes as the wanted text has, so 'a' does not find 'á'.
        size = size_of(wanted)

        def first_of_that_size(at: int) -> int:
            while at >= 0 and size_of(text[at : at + len(wanted)]) != size:
                at = folded.find(key, at + 1)
            return at + 1

        return when_affordable(len(text) * len(wanted) if at >= 0 else 0, lambda: first_of_that_size(at))
    return at + 1


def _locate(wanted: Text, text: Text, *rest: Any) -> int:
    *start, collation = rest
    return _find(text, wanted, collation, start[0] if start else 1)


def _strcmp(left: Text, right: Text, collation: str) -> int:
    left, right = _same(left, right)
    if isinstance(left, str) and isinstance(right, str) and is_supported(collation):
        return int(compare(collation)(left, right))
    first, second = compare_key(left, collation), compare_key(right, collation)
    return 0 if first == second else -1 if first < second else 1  # type: ignore[operator]


def _find_in_set(wanted: Text, texts: Text, collation: str) -> int:
    wanted, texts = _same(wanted, texts)
    if not texts or as_bytes(b"," if isinstance(wanted, bytes) else ",") in as_bytes(wanted):
        return 0
    end: Any = b"x" if isinstance(wanted, bytes) else "x"  # spaces at the end count here
    comma: Any = b"," if isinstance(texts, bytes) else ","
    key: Any = wanted + end

    def find() -> int:
        found = (index for index, text in enumerate(_members(texts, comma), 1) if not _strcmp(text + end, key, collation))
        return next(found, 0)

    return when_affordable(len(wanted) * texts.count(comma), find)


def _members(text: Any, separator: Any) -> Iterator[Any]:
    """Split a piece at a time: all members of a long text together would need many times its memory."""
    start = 0
    while (end := text.find(separator, start + _PIECE)) >= 0:
        yield from text[start:end].split(separator)
        start = end + 1
    yield from text[start:].split(separator)


def _field(wanted: Any, *rest: Any) -> int:
    *values, collation, letters = rest
    if wanted is None:
        return 0
    if all(letter in "sjn" for letter in letters):
        found = (index for index, text in enumerate(values, 1) if text is not None and not _strcmp(wanted, text, collation))
        return next(found, 0)
    key = _field_key(letters, collation)
    target = key(wanted)
    for index, value in enumerate(values, 1):
        if value is not None and key(value) == target:
            return index
    return 0


def _field_key(letters: str, collation: str) -> Callable[[Any], Any]:
    if "x" in letters and all(letter in "sxjn" for letter in letters):
        return as_bytes
    if all(letter in "sxjnDTt" for letter in letters):
        return lambda value: compare_key(value if isinstance(value, (str, bytes)) else str(value), collation)
    if all(letter in "ibn" for letter in letters):
        return lambda value: value
    if all(letter in "ibnd" for letter in letters):
        return Decimal
    return to_float


_FLOAT_PREFIX = re.compile(r"\s*[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d+)?", re.ASCII)


def to_float(value: Any) -> float:
    """Convert a number, or the numeric prefix of a text, to a float."""
    if isinstance(value, (int, float)):
        return float(value)
    text = as_str(value)
    match = _FLOAT_PREFIX.match(text)
    if match is None or match.end() < len(text.rstrip()):
        report("TRUNCATED_WRONG_VALUE", "DOUBLE", text)
    number = float(match.group()) if match else 0.0
    return min(max(number, -_DOUBLE_MAX), _DOUBLE_MAX)


register(Function("INSTR", _S, 2, 2, int_type(11), _find, nullable=False, bytes_too=True, collate_args=True))
register(
    Function(
        "LOCATE",
        (Arg.STRING, Arg.STRING, Arg.INTEGER),
        2,
        3,
        int_type(11),
        _locate,
        nullable=False,
        bytes_too=True,
        collate_args=True,
    ),
    "POSITION",
)
register(Function("STRCMP", _S, 2, 2, int_type(2), _strcmp, nullable=False, bytes_too=True, collate_args=True))
register(Function("FIND_IN_SET", _S, 2, 2, int_type(3), _find_in_set, nullable=False, bytes_too=True, collate_args=True))
register(
    Function(
        "FIELD",
        (Arg.ANY,),
        2,
        None,
        int_type(3),
        _field,
        null_aware=True,
        nullable=False,
        collate_args=True,
        pass_types=True,
    )
)

# --- base 64, numbers as text -----------------------------------------------------------------------------------


def _to_base64(text: Text) -> str | None:
    import base64

    if not fits(_base64_size(size_of(text)), "to_base64"):
        return None
    encoded = base64.b64encode(as_bytes(text)).decode("ascii")
    return "\n".join(encoded[i : i + 76] for i in range(0, len(encoded), 76))


def _from_base64(text: Text) -> bytes | None:
    import base64

    data = as_bytes(text)
    try:
        encoded = data.translate(None, b" \t\n\r\f\v")
        if len(encoded) % 4:
            raise ValueError(len(encoded))
        return base64.b64decode(encoded, validate=True)
    except binascii.Error, ValueError:
        bad = re.search(rb"[^A-Za-z0-9+/=\s]", data)
        report("BAD_BASE64_DATA", bad.start() if bad else len(data) - (len(data) % 4 == 1 and data.endswith(b"=")))
        return None


def _base64_size(size: int) -> int:
    encoded = (size + 2) // 3 * 4
    return encoded + max(encoded - 1, 0) // 76


def _to_base64_rule(args: Sequence[ArgInfo]) -> SqlType:
    return string_type(_base64_size(octets(args[0])))


def _format(value: Any, digits: int | None, *rest: Any) -> str | None:
    *given, letters = rest
    if value is None or digits is None:
        return None
    digits = min(max(digits, 0), _FORMAT_DIGITS_MAX)
    locale = locale_or_english(given[0]) if given else ENGLISH
    number = Decimal(value if letters[0] in "idb" else repr(round_real(to_float(value), digits)))
    text = f"{number.quantize(Decimal(1).scaleb(-digits), ROUND_HALF_UP, _CONTEXT):f}"
    body = text.removeprefix("-")
    sign = "-" if body != text and body.strip("0.") else ""
    whole, _, fraction = body.partition(".")
    grouped = locale.grouped(whole)
    return f"{sign}{grouped}{locale.point}{fraction}" if fraction else sign + grouped


def _smallest_group(locale: Sequence[ArgInfo]) -> int:
    """Return the fewest digits between two separators in the locale of FORMAT, if it is given one."""
    name = keyword_of(locale[0]) if locale else ENGLISH.name
    return min((find_locale(name) or ENGLISH).groups, default=3) if name is not None else 2


def _format_rule(args: Sequence[ArgInfo]) -> SqlType:
    """Derive FORMAT's length: the digits, a possible carry, the thousands separators, a sign and the fraction."""
    sql_type = args[0].type
    digits = constant_int(args[1])
    known = digits is not None
    digits = min(max(digits, 0), _FORMAT_DIGITS_MAX) if digits is not None else _FORMAT_DIGITS_MAX
    scale = sql_type.scale if sql_type.kind is Kind.DECIMAL else 0
    whole = max((sql_type.length if sql_type.kind is Kind.DECIMAL else width(sql_type)) - scale, 1)
    if sql_type.kind is Kind.BIT:
        whole = len(str((1 << sql_type.length) - 1))
    elif sql_type.kind in FLOATS or sql_type.kind in STRINGS or sql_type.kind is Kind.NULL:
        whole, scale = _DOUBLE_WHOLE_DIGITS, 0 if sql_type.kind is Kind.NULL else NOT_FIXED
    whole += scale > 0 and (not known or digits < scale)
    return string_type(whole + whole // _smallest_group(args[2:]) + (digits > 0) + 1 + digits)


register(Function("TO_BASE64", _S, 1, 1, _to_base64_rule, _to_base64, bytes_too=True, own_bytes=True))
register(
    Function("FROM_BASE64", _S, 1, 1, lambda args: string_type(octets(args[0]) * 3 // 4, "binary"), _from_base64, bytes_too=True)
)
register(Function("FORMAT", (Arg.ANY, Arg.INTEGER, Arg.STRING), 2, 3, _format_rule, _format, null_aware=True, pass_types=True))


_WIDE_FIELD = re.compile(r"\d{5}")  # a width or a precision that asks for too much memory
_PLACEHOLDER = re.compile(r"\{\{|\}\}|\{(\d{0,16}+)(?::([^{}]{0,256}+))?\}|[{}]|[^{}]{1,65536}+")
_NO_PRECISION = re.compile(r"(?:.?[<>^])?[-+ ]?\d*")


class _BadFormat(Exception):  # noqa: N818
    """A format string has an unmatched brace, or a field that is too wide."""


def _sformat(pattern: str, *rest: Any) -> str | None:
    """Compute SFORMAT, for the fmt syntax that Python shares. Attribute and item access are not allowed."""
    *values, letters = rest
    automatic = iter(range(len(values)))

    size, limit = 0, current().limits.max_allowed_packet

    def fill(match: re.Match[str]) -> str:
        nonlocal size
        piece = match.group()
        if piece in ("{", "}") or (match[1] is not None and _WIDE_FIELD.search(piece)):
            raise _BadFormat
        if match[1] is None:
            return piece[0] if piece in ("{{", "}}") else piece
        index = int(match[1]) if match[1] else next(automatic)
        value = values[index]
        if letters[index + 1] in "d":
            value = float(value)
        elif letters[index + 1] == "t":
            value = format_time(value, 6 if value % 1_000_000 else 0)
        if isinstance(value, float) and value.is_integer() and abs(value) < 1e16 and _NO_PRECISION.fullmatch(match[2] or ""):
            value = int(value)  # fmt writes no ".0"
        text = format(as_str(value) if isinstance(value, bytes) else value, match[2] or "")
        size += len(text)
        return text if size <= limit else ""

    try:
        result = _PLACEHOLDER.sub(fill, pattern)
        return result if fits(max(size, size_of(result)), "sformat") else None
    except _BadFormat:
        current().warn("SFORMAT_ERROR", "invalid format string")
    except IndexError, StopIteration:
        current().warn("SFORMAT_ERROR", "argument not found")
    except ValueError:
        current().warn("SFORMAT_ERROR", "invalid format specifier")
    return None


register(Function("SFORMAT", (Arg.STRING, Arg.ANY), 1, None, text_of(BLOB_WIDTH), _sformat, pass_types=True))


def _natural_sort_key(text: str) -> str:
    """Prefix each run of digits with its length, so that 'a10' sorts after 'a9'."""

    def key(match: re.Match[str]) -> str:
        if match.lastgroup:
            return match.group()
        digits = match.group().lstrip("0") or "0"
        size = len(digits) - 1
        return ("9" * (size // 9) + str(size % 9) if size < 27 else f"9990{len(str(size)) - 1}{size}") + digits

    return re.sub(r"\d+" if len(text) <= PIECE else r"\d+|(?P<pause>\D{1,65536})", key, text, flags=re.ASCII)


def _natural_sort_key_rule(args: Sequence[ArgInfo]) -> SqlType:
    return string_type((width(args[0].type) * 3 + 1) // 2, collation_of(args))


register(Function("NATURAL_SORT_KEY", _S, 1, 1, _natural_sort_key_rule, bounded("natural_sort_key", _natural_sort_key)))


def _weight_string(value: Any, *rest: Any) -> bytes | None:
    """Compute WEIGHT_STRING. A length, from `AS CHAR(length)`, cuts or pads the value first."""
    *length, collation, letters = rest
    if letters[0] not in "sxj" or length and (length[0] < 0 or not fits(length[0], "weight_string")):
        return None
    if length:
        value = value[: length[0]].ljust(length[0], b"\0" if isinstance(value, bytes) else " ")
    return value if isinstance(value, bytes) else weight_string(collation, value)


def _weight_string_rule(args: Sequence[ArgInfo]) -> SqlType:
    length = constant_int(args[1]) if len(args) > 1 else width(args[0].type)
    return string_type(BLOB_WIDTH if length is None else max(length, 0) * 16, "binary")


register(
    Function(
        "WEIGHT_STRING", (Arg.ANY, Arg.INTEGER), 1, 2, _weight_string_rule, bounded("weight_string", _weight_string),
        collate_args=True, pass_types=True,
    )
)  # fmt: skip
