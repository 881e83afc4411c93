"""Extraction of long literals from statements of several megabytes, before anything else reads the text.

Such a statement is a few words and some long values.  `extract_long_literals` scans the client's bytes in chunks, so that other
threads
can run in between, and builds each value directly.  The text keeps a placeholder: a short literal of the same kind and with
the same beginning.  A `LongText` is that text with its values; code that reads literals from it passes them to `with_values`.
"""

from __future__ import annotations

import re
import secrets
from binascii import Error as NotHexadecimal
from binascii import unhexlify
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple, Protocol

from fauna import deferred
from fauna.parser.encodings import WITH_ASCII_HALVES
from fauna.parser.lexer import ANSI_QUOTES, ESCAPES, NO_BACKSLASH_ESCAPES

PIECE_BYTES: Final = 128 * 1024  # read at a time; a literal that is longer is taken out
_HEAD_CHARACTERS: Final = 300  # characters of a long literal kept for errors and column names

Value = str | bytes

_FIRST_WORD: Final = deferred.pattern(r"(?:[\s(]|/\*(?!M?!).*?\*/|(?:--(?=\s)|\#)[^\n]*+)*+(\w+)", re.S)


class Charset(Protocol):
    """The client's character set. `codec` is Python's name for it, and `decode` never fails."""

    @property
    def codec(self) -> str: ...
    def decode(self, data: bytes) -> str: ...


class LongText(str):
    """A text with placeholders for its long literals.  `values` maps each placeholder's value to the real one."""

    __slots__ = ("values",)
    values: Mapping[object, Value]

    @staticmethod
    def of(text: str, values: Mapping[object, Value]) -> LongText:
        found = LongText(text)
        found.values = values
        return found

    def with_values(self, literals: Iterable[Any]) -> tuple[Any, ...]:
        """Return the literals with the real values in place of their placeholders."""
        known = self.values
        return tuple([
            self.with_values(literal) if type(literal) is tuple else known.get(literal, literal) for literal in literals
        ])  # fmt: skip

    def for_definitions(self, flags: int) -> str:
        """Return the text, with its long literals restored if it is DDL, which is stored as written."""
        first = _FIRST_WORD.match(self)
        return self.whole(flags) if first is not None and first[1].upper() in ("CREATE", "ALTER") else self

    def whole(self, flags: int) -> str:
        """Return the text with its long literals restored."""
        text = str(self)
        for stand_in, value in self.values.items():
            if isinstance(stand_in, bytes) and isinstance(value, bytes):
                text = text.replace(stand_in.hex(), value.hex())
            else:
                written = str(value) if flags & NO_BACKSLASH_ESCAPES else str(value).replace("\\", "\\\\")
                text = text.replace(str(stand_in), written.replace("'", "''"))
        return text


def extract_long_literals(data: bytes, start: int, flags: int, charset: Charset) -> str:
    """Decode `data` from `start` on; return a LongText if it has long literals."""
    if charset.codec in WITH_ASCII_HALVES:
        return charset.decode(data[start:])
    reader = _Reader(data, start, flags, charset)
    reader.read()
    text = "".join(reader.texts)
    return LongText.of(text, reader.values) if reader.values else text


class _Patterns(NamedTuple):
    """The scanner's patterns.

    passed   a run of complete short constructs
    strings  by quote: the content of a string, or as much of it as is available
    escapes  by quote: an escape sequence
    """

    passed: re.Pattern[bytes]
    strings: Mapping[int, re.Pattern[bytes]]
    escapes: Mapping[int, re.Pattern[bytes]]


_KNOWN: Final[dict[int, _Patterns]] = {}
_SINGLE: Final = ord("'")
_DOUBLE: Final = ord('"')
_BACKSLASH: Final = ord("\\")
_NAME: Final = rb"0-9A-Za-z_$\x80-\xff"
_NAME_CHAR: Final = re.compile(b"[" + _NAME + b"]")
_WORD_BEFORE: Final = re.compile(b"([@" + _NAME + rb"]*)[ \t\r\n]*\Z")
_BEFORE_BYTES: Final = 64  # that are looked at before a string
_HEX_DIGITS: Final = re.compile(rb"[0-9A-Fa-f]*+")
_QUOTES: Final = re.compile(rb"['\"`]++")
_UNBROKEN: Final = deferred.pattern(r"[^'\"\\]*+")
_CHARACTERS: Final = {
    **{b"\\" + bytes((c,)): ESCAPES.get(chr(c), "").encode() or bytes((c,)) for c in range(256)},
    b"''": b"'",
    b'""': b'"',
}


_USUAL: Final = [(pair, char) for pair, char in _CHARACTERS.items() if pair[0] == _BACKSLASH and pair[1] in b"'\"nr0Zt"]
_SELDOM: Final = [bytes((c,)) for c in range(1, 9)]  # in text
_LEFT: Final = re.compile(rb"\\([^%_])", re.S)


def _without_escapes(part: bytes) -> bytes:
    """Unescape a part of a string that contains no escaped backslash."""
    if b"\\" in part:
        for pair, char in _USUAL:
            part = part.replace(pair, char)
        if b"\\" in part:
            part = _LEFT.sub(lambda found: _CHARACTERS[found[0]], part)
    return part


def _patterns(flags: int) -> _Patterns:
    flags &= ANSI_QUOTES | NO_BACKSLASH_ESCAPES
    found = _KNOWN.get(flags)
    if found is None:
        found = _KNOWN[flags] = _compile(flags)
    return found


def _compile(flags: int) -> _Patterns:
    plain = flags & NO_BACKSLASH_ESCAPES
    body = {q: f"[^{q}]*+(?:{q}{q}[^{q}]*+)*+" if plain else rf"[^{q}\\]*+(?:(?:\\.|{q}{q})[^{q}\\]*+)*+" for q in "'\""}
    double = '"[^"]*+"' if flags & ANSI_QUOTES else f'"{body[chr(_DOUBLE)]}"'
    # Both characters of `--`, `/*` and the like must be in the chunk.
    passed = (
        rf"(?:[^'\"`\#/-]++|'{body[chr(_SINGLE)]}'|{double}|`[^`]*+`|\#[^\n]*+\n"
        r"|-(?=[^-])|--(?:\n|[\x00-\x09\x0b-\x20][^\n]*+\n|(?=[^\x00-\x20]))|/(?=[^*])|/\*.*?\*/)*+"
    )
    return _Patterns(
        re.compile(passed.encode(), re.S),
        {ord(q): re.compile(pattern.encode(), re.S) for q, pattern in body.items()},
        {ord(q): re.compile((f"({q}{q})" if plain else rf"({q}{q}|\\.)").encode(), re.S) for q in body},
    )


class _Reader:
    """A single-pass scanner of the bytes.  `texts` holds the text read so far, and `values` its placeholders' values."""

    def __init__(self, data: bytes, start: int, flags: int, charset: Charset) -> None:
        self.texts: list[str] = []
        self.values: dict[object, Value] = {}
        self._data = data
        self._position = start  # up to which `texts` goes
        self._patterns = _patterns(flags)
        self._quicker = _patterns(flags | NO_BACKSLASH_ESCAPES)  # the same where there is no backslash
        self._quotes = (_SINGLE,) if flags & ANSI_QUOTES else (_SINGLE, _DOUBLE)
        self._escapes = not flags & NO_BACKSLASH_ESCAPES
        self._charset = charset
        self._key = secrets.token_bytes(12)

    def read(self) -> None:
        data = self._data
        while self._position < len(data):
            start = self._position
            quotes = _QUOTES.match(data, start + PIECE_BYTES - 1)  # the first half of a doubled quote would end its string
            limit = quotes.end() if quotes is not None else start + PIECE_BYTES
            found = (self._patterns if data.find(b"\\", start, limit) >= 0 else self._quicker).passed.match(data, start, limit)
            assert found is not None, "the pattern also matches the empty string"
            end = found.end()
            if end == start:
                self._long_construct(start)
            elif end < start + PIECE_BYTES or not self._take_number(start, end):
                self._copy(end)

    def _copy(self, end: int) -> None:
        """Copy the text up to `end` unchanged, stopping earlier if `end` is inside a character."""
        data = self._data
        if self._charset.codec == "utf-8" and end < len(data):
            lead = next((end - back for back in range(4) if data[end - back] & 0xC0 != 0x80), end)
            end = lead if lead > self._position else end
        self.texts.append(self._charset.decode(data[self._position : end]))
        self._position = end

    def _long_construct(self, start: int) -> None:
        """Handle a construct that begins at `start` and does not end within a chunk."""
        first = self._data[start]
        if first in self._quotes and self._take_string(start, first):
            return
        closing = {_SINGLE: b"'", _DOUBLE: b'"', ord("`"): b"`", ord("/"): b"*/"}.get(first, b"\n")
        end = self._data.find(closing, start + 1)
        self._copy(end + len(closing) if end >= 0 and first not in self._quotes else len(self._data))

    # ── strings ──

    def _take_string(self, start: int, quote: int) -> bool:
        """Extract the string that begins at `start` if possible; return whether it was extracted."""
        before = self._data[max(start - _BEFORE_BYTES, 0) : start]
        found = _WORD_BEFORE.search(before)
        word = found[1].lower() if found is not None else b""
        touches = found is not None and bool(word) and found.end(1) == len(before)
        if touches and word == b"x":
            return self._take_hexadecimal(start)
        if touches and (word[:1] == b"@" or word == b"b"):
            return False
        read = self._string(start + 1, quote)
        if read is None:
            return False
        value, self._position = read
        if word == b"_binary":
            self._stand_in_bytes(" X'", value, "'")
            return True
        try:
            text = value.decode() if self._charset.codec == "utf-8" else self._charset.decode(value)
        except UnicodeDecodeError:
            if not touches:  # it is no text in any character set that we know of
                self._stand_in_bytes("X'", value, "'")
                return True
            text = self._charset.decode(value)
        self._stand_in_text(text)
        return True

    def _string(self, position: int, quote: int) -> tuple[bytes, int] | None:
        """Return the value and the end of the string whose content begins at `position`; None if it is unterminated."""
        data, body = self._data, self._patterns.strings[quote]
        pieces: list[bytes] = []
        while True:
            found = body.match(data, position, position + PIECE_BYTES)
            assert found is not None, "the pattern also matches the empty string"
            end = found.end()
            pieces.append(self._unescaped(data[position:end], quote))
            if end == len(data):
                return None
            pair = data[end : end + 2]
            if pair[0] == quote and pair[1:] != pair[:1]:
                return b"".join(pieces), end + 1
            if pair[0] == quote or pair[0] == _BACKSLASH and self._escapes:  # cut in two by the end of the piece
                if len(pair) == 1:
                    return None
                pieces.append(_CHARACTERS[pair])
                end += 2
            position = end

    def _unescaped(self, piece: bytes, quote: int) -> bytes:
        if self._escapes and b"\\" in piece and bytes((quote, quote)) not in piece:
            free = next((byte for byte in _SELDOM if byte not in piece), None)
            if free is not None:
                return _without_escapes(piece.replace(b"\\\\", free)).replace(free, b"\\")
            return b"\\".join([_without_escapes(part) for part in piece.split(b"\\\\")])
        parts = self._patterns.escapes[quote].split(piece)
        if len(parts) == 1:
            return piece
        parts[1::2] = map(_CHARACTERS.__getitem__, parts[1::2])
        return b"".join(parts)

    # ── hexadecimal literals ──

    def _take_hexadecimal(self, start: int) -> bool:
        """Extract the X'…' literal whose opening quote is at `start`."""
        end = self._data.find(b"'", start + 1)
        value = self._bytes(start + 1, end) if end >= 0 else None
        if value is None:
            return False
        self._position = end + 1
        self._stand_in_bytes("'", value, "'")
        return True

    def _take_number(self, start: int, end: int) -> bool:
        """Extract a long 0x… literal if the chunk from `start` to `end` ends inside one; return whether it did."""
        data = self._data
        at = data.rfind(b"0x", start, end)
        if at < 0 or _NAME_CHAR.match(data, at - 1):
            return False
        stop = at + 2
        while (found := _HEX_DIGITS.match(data, stop, stop + PIECE_BYTES)) and found.end() > stop:
            stop = found.end()
        if stop < at + PIECE_BYTES or stop <= end or _NAME_CHAR.match(data, stop):
            return False
        odd = stop - at & 1
        value = self._bytes(at + 2 + odd, stop)
        if value is None:
            return False
        if at > start:
            self._copy(at)
        self._position = stop
        self._stand_in_bytes("0x", bytes((int(data[at + 2 : at + 3], 16),)) + value if odd else value, "")
        return True

    def _bytes(self, start: int, end: int) -> bytes | None:
        """Decode hexadecimal digits; return None if there is any other character."""
        try:
            return b"".join([unhexlify(self._data[i : min(i + PIECE_BYTES, end)]) for i in range(start, end, PIECE_BYTES)])
        except NotHexadecimal:
            return None

    # ── stand-ins ──

    def _stand_in_text(self, value: str) -> None:
        head = _UNBROKEN.match(value[:_HEAD_CHARACTERS])
        assert head is not None, "the pattern also matches the empty string"
        stand_in = f"{head[0]}{self._key.hex()}{len(self.values):08x}"
        self.values[stand_in] = value
        self.texts.append(f"'{stand_in}'")

    def _stand_in_bytes(self, opening: str, value: bytes, closing: str) -> None:
        stand_in = value[:_HEAD_CHARACTERS] + self._key + len(self.values).to_bytes(4, "big")
        self.values[stand_in] = value
        self.texts.append(f"{opening}{stand_in.hex()}{closing}")
