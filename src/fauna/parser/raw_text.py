"""Text that carries bytes which are invalid in its character set, such as binary data inside a statement's quotes.

`kept` decodes any bytes, and `raw` restores exactly those bytes.  An invalid byte becomes the surrogate U+DC00 + byte, and so
do the bytes of a character that would not survive a round trip.  Two bytes in the form of a character stay a pair even if the
set does not define it: the second may equal a quote or a backslash, and MariaDB does not treat it as one.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import cache
from typing import Final

from fauna import deferred
from fauna.parser.encodings import BYTE_0, CODEC_PREFIX, PAIRS, RAW_BYTES, WITH_ASCII_HALVES


def kept(data: bytes, codec: str) -> str:
    """Decode any bytes so that `raw` restores them exactly."""
    if codec == "utf-8":  # Python's own handler is quick, and right: what is no character there has no byte of ASCII in it
        return data.decode(codec, "surrogateescape")
    text = data.decode(codec, RAW_BYTES)
    ambiguous = None if data.isascii() else _ambiguous(codec)
    return text if ambiguous is None or raw(text, codec) == data else _in_pieces(data, codec, ambiguous, _decoded)


def raw(text: str, codec: str) -> bytes:
    """Return the bytes of a text in a character set; a character that the set lacks is a question mark."""
    try:
        return text.encode(codec, "surrogateescape")
    except UnicodeEncodeError:
        return text.encode(codec, RAW_BYTES)


def is_text(text: str) -> bool:
    """Return whether the text contains only characters, and no raw bytes."""
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True


def as_text(text: str, codec: str) -> str:
    """Decode the raw bytes in a text that form valid characters, and leave the others raw."""
    data = raw(text, codec)
    try:
        return data.decode(codec)
    except UnicodeDecodeError:
        return text


def with_shown_bytes(text: str) -> str:
    """Return the text with its invalid bytes written as MariaDB does: \\xFF."""
    return text if is_text(text) else _BYTE.sub(lambda found: f"\\x{ord(found[0]) - BYTE_0:02X}", text)


_BYTE: Final = deferred.pattern("[\udc00-\udcff]")


def _in_pieces(data: bytes, codec: str, cut: re.Pattern[bytes], read: Callable[[bytes, str], str]) -> str:
    """Decode `data` with `read`, but escape the bytes in the pattern's group. The pattern skips only whole characters."""
    pieces: list[str] = []
    position = 0
    while found := cut.match(data, position):
        start, end = found.span(1)
        pieces += read(data[position:start], codec), "".join([chr(BYTE_0 + byte) for byte in data[start:end]])
        position = end
    return "".join(pieces) + read(data[position:], codec)


def _decoded(data: bytes, codec: str) -> str:
    return data.decode(codec, RAW_BYTES)


def _one_of(values: frozenset[int] | set[int]) -> bytes:
    """Return a pattern for one of these bytes."""
    return b"[" + b"".join([b"\\x%02x" % byte for byte in sorted(values)]) + b"]"


@cache
def _ambiguous(codec: str) -> re.Pattern[bytes] | None:
    """Return a pattern for the codes that do not survive decoding and encoding, or None. Match it from the start of a text."""
    firsts, seconds = PAIRS.get(codec.removeprefix(CODEC_PREFIX), (frozenset[int](), frozenset[int]()))
    codes = [bytes((byte,)) for byte in range(0x80, 0x100) if byte not in firsts]
    codes += [bytes((first, second)) for first in firsts for second in seconds]
    texts = b"\n".join(codes).decode(codec, RAW_BYTES)
    found: dict[bytes, set[int]] = {}
    for code, back in zip(codes, raw(texts, codec).split(b"\n"), strict=True):
        if code != back:
            found.setdefault(code[:-1], set()).add(code[-1])
    if not found:
        return None
    ambiguous = b"|".join([(b"\\x%02x" % first[0] if first else b"") + _one_of(lasts) for first, lasts in found.items()])
    pair = _one_of(firsts) + _one_of(seconds) + b"|" if firsts else b""
    return re.compile(b"(?:(?!%b)(?:%b.))*+(%b)" % (ambiguous, pair, ambiguous), re.S)


# ── statements ──


def of_statement(data: bytes, codec: str) -> str:
    """Decode a statement like `kept`, but take the byte after a backslash alone even if it could begin a character.

    libmariadb escapes such a byte so that it does not consume the next backslash.
    """
    escaped = _escaped_first_byte(codec) if codec in WITH_ASCII_HALVES else None
    if escaped is None or not escaped[0].search(data):
        return kept(data, codec)
    return _in_pieces(data, codec, escaped[1], kept)


@cache
def _escaped_first_byte(codec: str) -> tuple[re.Pattern[bytes], re.Pattern[bytes]]:
    """Return a pattern for a quick search, and one that matches from the previous escaped lead byte up to the next."""
    first, second = map(_one_of, PAIRS[codec.removeprefix(CODEC_PREFIX)])
    other = b"[^\\\\" + first[1:]
    run = b"(?:%b%b|%b|%b(?!%b)|\\\\(?:[^%b|%b(?!\\\\)))*+" % (first, second, other, first, second, first[1:], first)
    return re.compile(b"\\\\%b\\\\" % first), re.compile(b"%b\\\\(%b)(?=\\\\)" % (run, first), re.S)
