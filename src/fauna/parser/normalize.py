"""Statement normalization: one pass, in C or by a regular expression, splits a text into its digest and its literals.

Two texts with the same digest have the same syntax tree except for the values of the literals, and their literals are of the
same classes: an integer's size in bits, a decimal's digits before and after the point, string, float, hex or bit.  Anything
else that a plan depends on is recorded with the cached plan (`CachedPlan`).  The text of comments is not part of the digest,
so a trace id does not defeat the cache.

    normalize("select a from t where id = 5")  ->  digest "select a from t where id = \\x01", literals (5,)

`INSERT … VALUES (…), (…), …` whose rows all have the same digest gets the digest of its first row alone, and `rows` gives
their number.  Rows with different digests come as several segments (`more`), in order.

Text that needs a real lexer (executable comments, @'a') is not normalized: `normalize` returns None and the caller parses it.
The lexer and the normalizer number literals identically, which a property test checks.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import chain
from typing import Any, Final, NamedTuple

from fauna import deferred
from fauna.errors import SqlError
from fauna.long_strings import PIECE, split_in_steps
from fauna.native.library import split_literals
from fauna.nodes import immutable
from fauna.parser.lexer import (
    ANSI_QUOTES,
    GAP,
    NO_BACKSLASH_ESCAPES,
    bits_to_bytes,
    decode_string,
    hex_to_bytes,
    name_class,
    read_float,
    read_integer,
    string_pattern,
)
from fauna.parser.long_lists import LISTED_MIN, shorten
from fauna.parser.long_literals import LongText

LiteralValue = int | float | str | bytes
_NAME: Final = name_class()

# Placeholders: control characters, which no valid text has outside of quotes.
INT32: Final = "\x01"
INT64: Final = "\x02"
UINT64: Final = "\x03"
BIGGER: Final = "\x04"  # more than 64 bits: a decimal of as many digits as follow
DECIMAL: Final = "\x05"  # followed by two characters: digits before and after the point
FLOAT: Final = "\x06"
STRING: Final = "\x07"
HEX: Final = "\x08"
BIT: Final = "\x0e"
BYTES: Final = "\x11"  # x'41', which is no number among numbers as 0x41 is
COMMENT: Final = "/**/"

DIGEST_CHARACTERS_MAX: Final = 65_536  # a longer digest is not worth caching
ROW_DIGESTS_MAX: Final = 64  # distinct row digests in one INSERT
_DIGITS_BASE: Final = 0x100  # digit counts are written as characters from here on


class Normalized(NamedTuple):
    """A normalized statement.

    digest    the key of the plan cache
    literals  the values in the lexer's order; a long IN list is one tuple; a multi-row INSERT lists its rows' values in turn
    text      a text with this digest, for the parser: the statement without leading comments, or cut to one row
    rows      the number of rows that share the digest (1 except for an INSERT)
    tail      the literals after the rows, if rows > 1 or `more` is not empty (ON DUPLICATE KEY UPDATE a = 5)
    more      the further segments of an INSERT whose rows have different digests, each with its own rows and literals
    """

    digest: str
    literals: tuple[LiteralValue, ...]
    text: str
    rows: int = 1
    tail: tuple[LiteralValue, ...] = ()
    more: tuple[Normalized, ...] = ()

    def first_row(self) -> tuple[Any, ...]:
        """Return the literals of `text`, which are the arguments of its plan: those of the first row, then the tail."""
        return (*self.literals[: len(self.literals) // self.rows], *self.tail)


@immutable
class Spelling:
    """The literals and comments of `text` that appear in column names, each with its position among the text's pieces."""

    flags: int
    text: str
    parts: tuple[tuple[int, str], ...]

    def __call__(self, text: str) -> bool:
        """Check that a text of the same shape writes them the same way."""
        if text == self.text:
            return True
        parts = _split(text, self.flags)
        return all(place < len(parts) and parts[place] == part for place, part in self.parts)


# ── finding literals ──
#
# Each pattern begins with one character class, so that the regex engine skips to candidates quickly; the branches then
# look back at the character just read.

_CONTROL: Final = r"\x01-\x08\x0e-\x1f"
_NUMBER: Final = (
    rf"(?<=[0-9])(?<!{name_class('@')}[0-9])(?<!{name_class('`')}\.[0-9])"
    rf"(?:(?<=0)x[0-9A-Fa-f]+(?!{_NAME})|(?<=0)b[01]+(?!{_NAME})"
    rf"|[0-9]*(?:\.[0-9]*(?:[eE][-+]?[0-9]+)?|[eE][-+]?[0-9]+|(?!{_NAME})))"
    rf"|(?<=\.)(?<!{name_class('`')}\.)[0-9]+(?:[eE][-+]?[0-9]+)?"
)
# What makes a text not liftable.  A quote or comment that never closes takes all the rest, lest the search for its end
# be repeated from each quote after it.
_ODD: Final = rf"(?<=[{_CONTROL}])|(?<=[xXbB@]')|(?<=@\")|(?<=['\"`])[\s\S]*|(?<=/)\*(?!M?!)[\s\S]*"


def _literal_pattern(flags: int, quiet: bool) -> re.Pattern[str]:
    """Build the pattern that captures literals and, unless `quiet`, quoted names and comments."""
    single = rf"(?<=')(?<![xXbB@]'){string_pattern(chr(39), flags)[1:]}"
    double = rf'(?<=")(?<!@"){string_pattern(chr(34), flags)[1:]}'
    if flags & ANSI_QUOTES:
        double = f'(?<="){string_pattern(chr(34), NO_BACKSLASH_ESCAPES)[1:]}'
    first = rf"['\"0-9.{_CONTROL}]"
    others = ""
    if not quiet:
        first = rf"['\"0-9.{_CONTROL}`\#/-]"
        others = (
            rf"|(?<=`){string_pattern('`', NO_BACKSLASH_ESCAPES)[1:]}"
            r"|(?<=\#)[^\n]*"
            r"|(?<=-)-(?=[\x00-\x20]|\Z)[^\n]*"
            r"|(?<=/)\*(?!M?!).*?\*/"
        )
    return re.compile(rf"({first}(?:{_NUMBER}|{single}|{double}{others}|{_ODD}))", re.S)


_Splitter = Callable[[str], list[str]]
_QUOTED_BYTES: Final = deferred.pattern(rf"(?<!{name_class('@.')})(?:[xX]'(?:[0-9A-Fa-f]{{2}})*+'|[bB]'[01]*+')")
_BYTES_SPLITTERS: Final[dict[int, _Splitter]] = {}


def _bytes_splitter(flags: int) -> _Splitter:
    """Return the splitter for texts with x'41' or b'101'.  It is slower, as these do not begin with a distinctive character."""
    found = _BYTES_SPLITTERS.get(flags)
    if found is None:
        others = _literal_pattern(flags, False).pattern[1:]
        found = _BYTES_SPLITTERS[flags] = re.compile(f"({_QUOTED_BYTES.pattern}|{others}", re.S).split
    return found


_SPLITTERS: Final[dict[int, tuple[_Splitter, _Splitter]]] = {}


def _splitters(flags: int) -> tuple[_Splitter, _Splitter]:
    """Return the splitter for texts without backticks and comments, and the one for all other texts."""
    found = _SPLITTERS.get(flags)
    if found is None:
        found = _SPLITTERS[flags] = (_literal_pattern(flags, True).split, _literal_pattern(flags, False).split)
    return found


def _long_splitter(flags: int) -> _Splitter:
    """Return the splitter for texts so long that other threads must be able to run meanwhile."""
    return partial(split_in_steps, _literal_pattern(flags, False))


_SCAN_FLAGS: Final = ANSI_QUOTES | NO_BACKSLASH_ESCAPES
_LEADING_COMMENTS: Final = deferred.pattern(GAP)


def normalize(text: str, flags: int = 0) -> Normalized | None:
    """Return the text's digest and literals; None if it has to be parsed each time."""
    flags &= _SCAN_FLAGS
    if type(text) is LongText:
        normalized = normalize(str(text), flags)
        return _with_long_literals(normalized, text) if normalized is not None else None
    text = text.strip(" \t\r\n;")
    if text[:1] in "/-#":
        text = _LEADING_COMMENTS.sub("", text, 1)
    try:
        if text[:1] in "iIrR" and _SEVERAL_ROWS.search(text):
            normalized = _normalize_rows(text, flags)
            if normalized is not None:
                return normalized
        normalized = _normalize_plain(text, flags) or _normalize_with_bytes(text, flags)
        if normalized is not None and len(normalized.literals) >= LISTED_MIN:
            normalized = _with_lists(normalized, flags)
        return normalized if normalized is not None and len(normalized.digest) <= DIGEST_CHARACTERS_MAX else None
    except SqlError:  # a number beyond DOUBLE: the parser tells
        return None


def _with_long_literals(normalized: Normalized, text: LongText) -> Normalized:
    return normalized._replace(
        literals=text.with_values(normalized.literals),
        text=LongText.of(normalized.text, text.values),
        tail=text.with_values(normalized.tail),
        more=tuple([_with_long_literals(segment, text) for segment in normalized.more]),
    )


# Every dump reads its tables with this executable comment, the only one known to contain no literal.
_SKIPS_CACHE: Final = deferred.pattern(r"\A(SELECT) /\*!40001 (SQL_NO_CACHE) \*/", re.I)


def _normalize_plain(text: str, flags: int, split: _Splitter | None = None) -> Normalized | None:
    plain = split_literals(text)
    if plain is not None:
        return tuple.__new__(Normalized, (plain[0], plain[1], text, 1, (), ()))  # its constructor is interpreted code
    quiet, full = _SPLITTERS.get(flags) or _splitters(flags)
    if len(text) > PIECE:
        quiet = full = _long_splitter(flags)
    if split is not None:
        parts = split(text)
    elif "`" in text or "--" in text or "#" in text or "/*" in text:
        if "/*!" in text or "/*M!" in text:
            text = _SKIPS_CACHE.sub(r"\1 \2", text)
            if "/*!" in text or "/*M!" in text:
                return None
        parts = full(text)
    else:
        parts = quiet(text)
    literals: list[LiteralValue] = []
    add = literals.append
    if not parts[-1] and len(parts) > 1 and parts[-2][0] in "'\"" and not _closed(flags).fullmatch(parts[-2]):
        return None
    for position in range(1, len(parts), 2):
        source = parts[position]
        first = source[0]
        if first == "'":
            if len(source) == 1:
                return None
            body = source[1:-1]
            add(decode_string(source, flags) if "'" in body or "\\" in body else body)
            parts[position] = STRING
        elif source.isdigit():
            value = int(source) if len(source) < 4000 else read_integer(source)
            add(value)
            parts[position] = INT32 if value <= 0x7FFFFFFF else _wide_integer(value)
        elif first in _STAY:
            if first == '"' and not flags & ANSI_QUOTES:
                if len(source) == 1 or parts[position - 1].endswith(("n", "N")):  # unlike n'a', n"a" is a name and an alias
                    return None
                add(decode_string(source, flags))
                parts[position] = STRING
            elif first in "#-" or first == "/" and source.endswith("*/", 2):
                parts[position] = COMMENT
        elif first in "0123456789.":
            value_, parts[position] = _number(source)
            add(value_)
        elif first in "xXbB":
            value_, parts[position] = _quoted_bytes(source)
            add(value_)
        else:
            return None
    return Normalized("".join(parts), tuple(literals), text)


def _with_lists(normalized: Normalized, flags: int) -> Normalized:
    """Replace each long list of constants by one literal."""
    short = shorten(normalized.digest, normalized.literals, partial(pieces, normalized.text, flags))
    return Normalized(short.digest, short.literals, short.text) if short is not None else normalized  # type: ignore[arg-type]


def _split(text: str, flags: int) -> list[str]:
    flags &= _SCAN_FLAGS
    if _QUOTED_BYTES.search(text):
        return _bytes_splitter(flags)(text)
    return _long_splitter(flags)(text) if len(text) > PIECE else _splitters(flags)[1](text)


def spelling_of(text: str, flags: int, spans: Sequence[tuple[int, int]]) -> Spelling | None:
    """Record how the literals and comments inside `spans` (sorted offsets) are written; None if there are none."""
    if not spans:
        return None
    found: list[tuple[int, str]] = []
    offset = span = 0
    for place, part in enumerate(_split(text, flags)):
        while span < len(spans) and spans[span][1] <= offset:
            span += 1
        if place % 2 and part[0] != "`" and span < len(spans) and spans[span][0] <= offset:
            found.append((place, part))
        offset += len(part)
    return Spelling(flags, text, tuple(found)) if found else None


def pieces(text: str, flags: int) -> tuple[list[str], list[int]]:
    """Split the text into pieces, and list which of them are literals."""
    parts = _split(text, flags)
    stay = _STAY if flags & ANSI_QUOTES else _STAY - {'"'}
    return parts, [place for place in range(1, len(parts), 2) if parts[place][0] not in stay]


def _normalize_with_bytes(text: str, flags: int) -> Normalized | None:
    """Normalize a text that may contain x'41' or b'101'."""
    if "/*!" in text or "/*M!" in text or not _QUOTED_BYTES.search(text):
        return None
    return _normalize_plain(text, flags, _bytes_splitter(flags))


_CLOSED: Final[dict[int, re.Pattern[str]]] = {}


def _closed(flags: int) -> re.Pattern[str]:
    """Return the pattern of a string literal with its closing quote."""
    found = _CLOSED.get(flags)
    if found is None:
        found = _CLOSED[flags] = re.compile(f"{string_pattern(chr(39), flags)}|{string_pattern(chr(34), flags)}", re.S)
    return found


_STAY: Final = frozenset('`#-/"')


def _wide_integer(value: int) -> str:
    if value <= 0x7FFFFFFFFFFFFFFF:
        return INT64
    return UINT64 if value <= 0xFFFFFFFFFFFFFFFF else BIGGER + chr(_DIGITS_BASE + len(str(value)))


def _quoted_bytes(source: str) -> tuple[LiteralValue, str]:
    """Return the value and placeholder of x'41' or b'101'."""
    return (hex_to_bytes(source[2:-1]), BYTES) if source[0] in "xX" else (bits_to_bytes(source[2:-1]), BIT)


def _number(source: str) -> tuple[LiteralValue, str]:
    """Return the value and placeholder of a number that is not plain digits."""
    second = source[1:2]
    if second == "x":
        return hex_to_bytes(source[2:]), HEX
    if second == "b":
        return bits_to_bytes(source[2:]), BIT
    if "e" in source or "E" in source:
        return read_float(source), FLOAT
    whole, _, fraction = source.partition(".")
    return source, f"{DECIMAL}{chr(_DIGITS_BASE + min(len(whole), 255))}{chr(_DIGITS_BASE + min(len(fraction), 255))}"


# ── INSERT of many rows ──

_SEVERAL_ROWS: Final = deferred.pattern(r"\)\s*,\s*\(")
_FEW_ROWS_MAX: Final = 8
_NOTHING: Final = re.compile("(?!)")
_COMMA: Final = deferred.pattern(rf"{GAP},{GAP}(?=\()")
# The clauses that apply to each row separately; any other tail needs the whole statement.
_TAIL: Final = deferred.pattern(rf"{GAP}(?:\Z|(?:ON|AS|RETURNING)\b)", re.I)


class _Grammar(NamedTuple):
    """The patterns for the text of an INSERT up to its first row, and for one row."""

    head: re.Pattern[str]
    row: re.Pattern[str]


_GRAMMARS: Final[dict[int, _Grammar]] = {}


def _grammar(flags: int) -> _Grammar:
    found = _GRAMMARS.get(flags)
    if found is None:
        found = _GRAMMARS[flags] = _build_grammar(flags)
    return found


def _build_grammar(flags: int) -> _Grammar:
    name = rf"(?:{_NAME}+|`[^`]*`)"
    head = re.compile(
        rf"(?:INSERT|REPLACE)(?:\s+(?:LOW_PRIORITY|DELAYED|HIGH_PRIORITY|IGNORE))*(?:\s+INTO)?\s*{name}(?:\s*\.\s*{name})?"
        rf"\s*(?:\((?:\s*{name}\s*,?)*+\)\s*)?VALUES?\s*(?=\()",
        re.I,
    )
    single = string_pattern("'", flags)
    double = string_pattern('"', flags | NO_BACKSLASH_ESCAPES if flags & ANSI_QUOTES else flags)
    atom = rf"[^()'\"`\#/\-;]++|{single}|{double}|`[^`]*`|-(?!-)|/(?!\*)"
    row = re.compile(rf"\((?:{atom}|\((?:{atom}|\((?:{atom})*+\))*+\))*+\)", re.S)
    return _Grammar(head, row)


class _RowDigest:
    """A decoder for the rows with one digest: a pattern with a group per literal, and a converter for each group.

    Without `is_reused` the pattern matches nothing, because building it costs more than reading a few rows one by one.
    """

    __slots__ = ("digest", "pattern", "decoders", "sample")

    def __init__(self, digest: str, row: str, flags: int, *, is_reused: bool) -> None:
        parts = _split(row, flags) if is_reused else []
        pattern = [r"\s*,\s*"]
        self.decoders: list[Callable[[str], LiteralValue] | None] = []
        for position, part in enumerate(parts):
            if position % 2 == 0 or (part[0] in _STAY and not (part[0] == '"' and not flags & ANSI_QUOTES)):
                pattern.append(re.escape(part))
            else:
                group, decoder = _literal_group(part, flags)
                pattern.append(group)
                self.decoders.append(decoder)
        self.digest = digest
        self.sample = row
        self.pattern = re.compile("".join(pattern), re.S) if is_reused else _NOTHING

    def decode(self, rows: list[tuple[str, ...]]) -> list[LiteralValue]:
        """Return the literals of the rows, one row after another."""
        flat: list[LiteralValue] = list(chain.from_iterable(rows))
        width = len(self.decoders)
        for column, decoder in enumerate(self.decoders):
            if decoder is not None:
                flat[column::width] = map(decoder, flat[column::width])  # type: ignore[arg-type]
        return flat


# Approximate digit counts of each integer class.  Values outside them are still correct, but are read row by row.
_INTEGER_GROUPS: Final = {
    INT32: r"([0-9]{1,9}|1[0-9]{9}|20[0-9]{8}|21[0-3][0-9]{7})",
    INT64: r"([3-9][0-9]{9}|2[2-9][0-9]{8}|[1-9][0-9]{10,17}|[1-8][0-9]{18})",
}


def _literal_group(source: str, flags: int) -> tuple[str, Callable[[str], LiteralValue] | None]:
    """Return a pattern with one group for literals of the same class, and the group's decoder (None: as it is)."""
    first = source[0]
    if first in "'\"":
        body = string_pattern(first, flags)[1:-1]

        def decode(inner: str) -> LiteralValue:
            return decode_string(first + inner + first, flags) if "\\" in inner or first in inner else inner

        return f"{first}({body}){first}", decode
    if source.isdigit():
        value = int(source) if len(source) < 4000 else read_integer(source)
        wanted = INT32 if value <= 0x7FFFFFFF else _wide_integer(value)
        return _INTEGER_GROUPS.get(wanted, f"({re.escape(source)})"), int
    if first in "xX":
        return "[xX]'((?:[0-9A-Fa-f]{2})*+)'", hex_to_bytes
    if first in "bB":
        return "[bB]'([01]*+)'", bits_to_bytes
    value_, placeholder = _number(source)
    if placeholder == HEX:
        return "0x([0-9A-Fa-f]+)", hex_to_bytes
    if placeholder == BIT:
        return "0b([01]+)", bits_to_bytes
    if placeholder == FLOAT:
        return r"([0-9]*\.?[0-9]*[eE][-+]?[0-9]+)", read_float
    whole, _, fraction = source.partition(".")
    return rf"([0-9]{{{len(whole)}}}\.[0-9]{{{len(fraction)}}})", None


class _Segment:
    """Consecutive rows that share a digest."""

    __slots__ = ("row_digest", "literals", "rows")

    def __init__(self, row_digest: _RowDigest) -> None:
        self.row_digest = row_digest
        self.literals: list[LiteralValue] = []
        self.rows = 0

    def add(self, literals: Iterable[LiteralValue], rows: int) -> None:
        self.literals.extend(literals)
        self.rows += rows


# Rows with these calls cannot share a plan: each has its own ROWNUM(), and its own series for RAND(seed).
_OF_ONE_ROW: Final = deferred.pattern(r"ROWNUM|\bRAND\s*\((?!\s*\))", re.I)


def _normalize_rows(text: str, flags: int) -> Normalized | None:
    """Normalize a multi-row INSERT; return None if it cannot be split into rows."""
    grammar = _grammar(flags)
    head = grammar.head.match(text)
    if head is None or "/*!" in text[:64]:
        return None
    known: dict[str, _RowDigest] = {}
    segments: list[_Segment] = []
    position = head.end()
    has_many = text.count("(", position) > _FEW_ROWS_MAX
    while True:
        row = grammar.row.match(text, position)
        if row is None:
            return None
        normalized = _normalize_plain(row[0], flags) or _normalize_with_bytes(row[0], flags)
        if normalized is None:
            return None
        row_digest = known.get(normalized.digest)
        if row_digest is None:
            if len(known) == ROW_DIGESTS_MAX or _OF_ONE_ROW.search(normalized.digest):
                return None
            row_digest = known[normalized.digest] = _RowDigest(normalized.digest, row[0], flags, is_reused=has_many)
        _segment(segments, row_digest).add(normalized.literals, 1)
        position = _read_known_rows(text, row.end(), segments, known) if has_many else row.end()
        comma = _COMMA.match(text, position)
        if comma is None:
            return _assembled(text[: head.end()], segments, text[position:], flags)
        position = comma.end()


@immutable
class InsertFrame:
    """A multi-row INSERT without its rows: the text before and after them, and the number of fields in a row."""

    head: str
    tail: str
    width: int
    flags: int

    def with_row(self, fields: dict[int, str]) -> Normalized | None:
        """Normalize the statement with one row, which has these texts at their positions and NULL elsewhere."""
        row = ", ".join([fields.get(place, "NULL") for place in range(self.width)])
        return self.around(f"({row})")

    def around(self, row: str) -> Normalized | None:
        """Normalize the statement with this row alone; return None if its tail does not apply to each row separately."""
        return normalize(f"{self.head}{row} {self.tail}", self.flags) if _TAIL.match(self.tail) else None


def normalize_values(text: str, flags: int) -> tuple[str, tuple[LiteralValue, ...]] | None:
    """Return the digest and the literals of one or more fields of a row; None if they have to be parsed."""
    body = text[1:-1]
    if body and text[0] == "'" == text[-1] and "'" not in body and "\\" not in body:
        return STRING, (body,)
    found = _normalize_plain(text, flags & _SCAN_FLAGS) or _normalize_with_bytes(text, flags & _SCAN_FLAGS)
    return (found.digest, found.literals) if found is not None else None


def first_row(text: str, flags: int = 0) -> tuple[str, str] | None:
    """Return the text before the rows of a multi-row INSERT, and its first row; None if the text does not begin like one."""
    grammar = _grammar(flags & _SCAN_FLAGS)
    comments = _LEADING_COMMENTS.match(text)
    head = grammar.head.match(text, comments.end() if comments is not None else 0)
    row = grammar.row.match(text, head.end()) if head is not None else None
    if head is None or row is None or _COMMA.match(text, row.end()) is None:
        return None
    return text[: head.end()], row[0]


def _segment(segments: list[_Segment], row_digest: _RowDigest) -> _Segment:
    """Return the last segment if it has this digest, otherwise a new one."""
    if not segments or segments[-1].row_digest is not row_digest:
        segments.append(_Segment(row_digest))
    return segments[-1]


def _read_known_rows(text: str, position: int, segments: list[_Segment], known: dict[str, _RowDigest]) -> int:
    """Read rows for as long as they have shapes already met; returns where they end."""
    end = _read_rows(text, position, segments[-1])
    while True:
        before = end
        for row_digest in known.values():
            found = row_digest.pattern.match(text, end)
            if found is not None:
                segment = _segment(segments, row_digest)
                segment.add(row_digest.decode([found.groups()]), 1)
                end = _read_rows(text, found.end(), segment)
                break
        if end == before:
            return end


def _read_rows(text: str, position: int, segment: _Segment) -> int:
    """Read further rows of the segment's shape; returns where they end."""
    scan = segment.row_digest.pattern.scanner(text, position).match  # type: ignore[attr-defined]
    rows: list[tuple[str, ...]] = []
    add = rows.append
    last: re.Match[str] | None = None
    for last in iter(scan, None):
        add(last.groups())
    if last is None:
        return position
    segment.add(segment.row_digest.decode(rows), len(rows))
    return last.end()


def _assembled(head: str, segments: list[_Segment], tail_text: str, flags: int) -> Normalized | None:
    if not _TAIL.match(tail_text):
        return None
    tail = _normalize_plain(tail_text, flags) if tail_text else Normalized("", (), "")
    if tail is None:
        return None
    texts: dict[str, tuple[str, str]] = {}
    found: list[Normalized] = []
    for segment in segments:
        row = segment.row_digest
        if row.digest not in texts:
            texts[row.digest] = head + row.digest + tail.digest, head + row.sample + tail_text
        digest, text = texts[row.digest]
        if segment.rows == 1:  # then the tail's literals simply follow the row's
            found.append(Normalized(digest, (*segment.literals, *tail.literals), text))
        else:
            found.append(Normalized(digest, tuple(segment.literals), text, segment.rows, tail.literals))
    if len(found[0].digest) > DIGEST_CHARACTERS_MAX:
        return None
    if len(texts) > 1 and any(not digest.strip("() ") for digest in texts):  # an empty row is valid only among empty ones
        return None
    return found[0]._replace(more=tuple(found[1:])) if len(found) > 1 else found[0]
