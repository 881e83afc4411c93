"""Python codecs for MariaDB's character sets: `mariadb_latin1`, `mariadb_gbk` …

They cover the multibyte sets, and the sets for which Python has no codec or one that differs in some characters
(tools/character_sets.py recorded these from MariaDB).  Importing this module registers the codecs; `catalog.charsets` names
the codec of each set.

Text that carries invalid bytes is handled by `raw_text`, which needs only the error handler RAW_BYTES from a codec.
"""

from __future__ import annotations

import codecs
import json
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer as Buffer

# Sets with characters of several bytes -> Python's codec that comes nearest.
BASES: Final = {
    "big5": "big5", "cp932": "cp932", "eucjpms": "euc_jp", "euckr": "cp949", "gb2312": "gb2312", "gbk": "gbk",
    "sjis": "shift_jis", "ujis": "euc_jp",
}  # fmt: skip
CODEC_PREFIX: Final = "mariadb_"
_NONE: Final = "\ufffe"  # in a table: this byte is no character
BYTE_0: Final = 0xDC00  # the surrogate that stands for it
RAW_BYTES: Final = "fauna-raw"


def _raw_bytes(problem: UnicodeError) -> tuple[str | bytes, int]:
    """Map an invalid byte to its surrogate and back.  Any other missing character becomes '?', or three bytes in UTF-8."""
    if isinstance(problem, UnicodeDecodeError):
        return chr(BYTE_0 + problem.object[problem.start]), problem.start + 1
    if not isinstance(problem, UnicodeEncodeError):
        raise problem
    utf8 = problem.encoding == "utf-8"
    data = bytearray()
    for char in problem.object[problem.start : problem.end]:
        byte = ord(char) - BYTE_0
        data += bytes((byte,)) if 0 <= byte <= 0xFF else char.encode("utf-8", "surrogatepass") if utf8 else b"?"
    return bytes(data), problem.end


codecs.register_error(RAW_BYTES, _raw_bytes)

QUESTION_MARKS: Final = "fauna-question-marks"
"""The error handler that decodes malformed bytes as MariaDB does: in UTF-8, each becomes a question mark."""


def _question_marks(problem: UnicodeError) -> tuple[str, int]:
    assert isinstance(problem, UnicodeDecodeError)
    return "?" * (problem.end - problem.start if problem.encoding == "utf-8" else 1), problem.end


codecs.register_error(QUESTION_MARKS, _question_marks)


def _bytes(*ranges: tuple[int, int]) -> frozenset[int]:
    return frozenset(byte for first, last in ranges for byte in range(first, last + 1))


# What the first and the second byte of a character may be.
_HIGH: Final = _bytes((0xA1, 0xFE))
PAIRS: Final = {
    "big5": (_bytes((0xA1, 0xF9)), _bytes((0x40, 0x7E), (0xA1, 0xFE))),
    "cp932": (_bytes((0x81, 0x9F), (0xE0, 0xFC)), _bytes((0x40, 0x7E), (0x80, 0xFC))),
    "eucjpms": (_HIGH, _HIGH),
    "euckr": (_bytes((0x81, 0xFE)), _bytes((0x41, 0x5A), (0x61, 0x7A), (0x81, 0xFE))),
    "gb2312": (_HIGH, _HIGH),
    "gbk": (_bytes((0x81, 0xFE)), _bytes((0x40, 0x7E), (0x80, 0xFE))),
    "sjis": (_bytes((0x81, 0x9F), (0xE0, 0xFC)), _bytes((0x40, 0x7E), (0x80, 0xFC))),
    "ujis": (_HIGH, _HIGH),
}
# In these a byte below 0x80 may be half of a character, and look like a quote or a backslash.
WITH_ASCII_HALVES: Final = frozenset({CODEC_PREFIX + charset for charset, (_, seconds) in PAIRS.items() if min(seconds) < 0x80})
_THREE_BYTES: Final = 0x8F  # in EUC-JP: two more follow


@cache
def _tables() -> dict[str, Any]:
    text = Path(__file__).parents[1].joinpath("catalog/encodings.json").read_text(encoding="utf-8")
    tables: dict[str, Any] = json.loads(text)
    return tables


def codec_of(charset: str, python: str) -> str:
    """Return the codec's name for a set: `python`, where that is MariaDB's."""
    return CODEC_PREFIX + charset if charset in BASES or charset in _tables() else python


def _one_byte_codec(name: str, table: str) -> codecs.CodecInfo:
    # Where two bytes are one character, the first is meant.
    distinct = "".join([char if table.index(char) == byte else _NONE for byte, char in enumerate(table)])
    places = codecs.charmap_build(distinct)  # ten times as fast as a dictionary

    def encode(text: str, errors: str = "strict") -> tuple[bytes, int]:
        return codecs.charmap_encode(text, errors, places)

    def decode(data: Buffer, errors: str = "strict", /) -> tuple[str, int]:
        return codecs.charmap_decode(data, errors, table)

    class Decoder(codecs.IncrementalDecoder):
        def decode(self, data: Any, final: bool = False) -> str:
            return codecs.charmap_decode(data, self.errors, table)[0]

    return codecs.CodecInfo(encode, decode, incrementaldecoder=Decoder, name=name)


class _Differences:
    """The differences between a MariaDB character set and Python's codec.

    by_code, by_char   characters for which Python's codec has no code
    shown, meant       codes that Python maps to another character: from Python's to MariaDB's, and back
    """

    def __init__(self, base: str, own: dict[str, str]) -> None:
        self.by_code: dict[bytes, str] = {}
        self.by_char: dict[str, bytes] = {}
        self.shown: dict[int, str] = {}
        for first, chars in own.items():
            start, size = int(first, 16), len(first) // 2
            for number, char in enumerate(chars, start):
                self._add(base, number.to_bytes(size, "big"), char)
        self.meant = {ord(char): chr(other) for other, char in self.shown.items()}

    def _add(self, base: str, code: bytes, char: str) -> None:
        try:
            other = code.decode(base)
        except UnicodeDecodeError:
            self.by_code[code] = char
            self.by_char.setdefault(char, code)
            return
        if other > "\x7f" and char > "\x7f":
            self.shown[ord(other)] = char


def _several_bytes_codec(name: str, charset: str) -> codecs.CodecInfo:
    table = _tables().get(charset, {})
    base = BASES[charset]
    differences = _Differences(base, table.get("own", {}))
    by_code, by_char, shown, meant = differences.by_code, differences.by_char, differences.shown, differences.meant
    first_bytes, second_bytes = PAIRS[charset]

    def handler(errors: str) -> str:
        """Return the name of an error handler that looks at the differences first."""
        own_name = f"{name}-{errors}"
        try:
            codecs.lookup_error(own_name)
        except LookupError:
            codecs.register_error(own_name, lambda problem: handled(problem, errors))
        return own_name

    def handled(problem: Any, errors: str) -> tuple[str | bytes, int]:
        if isinstance(problem, UnicodeDecodeError):
            data, start = problem.object, problem.start
            for size in (2, 3):
                char = by_code.get(data[start : start + size])
                if char is not None:
                    return char, start + size
            if errors == RAW_BYTES and data[start] in first_bytes and start + 1 < len(data) and data[start + 1] in second_bytes:
                return "".join(chr(BYTE_0 + byte) for byte in data[start : start + 2]), start + 2
            if errors == RAW_BYTES and data[start] == _THREE_BYTES and base == "euc_jp":
                size = 3 if min(data[start + 1 : start + 3], default=0) > 0xA0 else 1
                return "".join(chr(BYTE_0 + byte) for byte in data[start : start + size]), min(start + size, len(data))
        elif isinstance(problem, UnicodeEncodeError):
            code = by_char.get(problem.object[problem.start])
            if code is not None:
                return code, problem.start + 1
        return codecs.lookup_error(errors)(problem)

    def encode(text: str, errors: str = "strict") -> tuple[bytes, int]:
        size = len(text)
        if meant and not text.isascii():
            text = text.translate(meant)
        return text.encode(base, handler(errors)), size

    def decode(data: Buffer, errors: str = "strict", /) -> tuple[str, int]:
        given = bytes(data)
        text = given.decode(base, handler(errors))
        return (text.translate(shown) if shown and not text.isascii() else text), len(given)

    class Decoder(codecs.IncrementalDecoder):
        def __init__(self, errors: str = "strict") -> None:
            super().__init__(errors)
            self._base = codecs.getincrementaldecoder(base)(handler(errors))

        def decode(self, data: Any, final: bool = False) -> str:
            return self._base.decode(data, final).translate(shown)

    return codecs.CodecInfo(encode, decode, incrementaldecoder=Decoder, name=name)


def _codec(name: str) -> codecs.CodecInfo | None:
    """Find a codec by name, for `codecs.register`."""
    charset = name.removeprefix(CODEC_PREFIX)
    if charset == name:
        return None
    if charset in BASES:
        return _several_bytes_codec(name, charset)
    table = _tables().get(charset)
    return _one_byte_codec(name, table["bytes"]) if table is not None else None


codecs.register(_codec)
