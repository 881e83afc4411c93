"""Decoding of fields in the file's character set.

A file is split byte by byte.  Each byte is held as one character of a `str`, U+0000 to U+00FF, because Python searches and
slices those quickly.  Only fields that are not plain ASCII are decoded.  An invalid byte becomes U+DC00 + the byte.
"""

from __future__ import annotations

import codecs
import re
from typing import Final

from fauna.catalog.charsets import Charset
from fauna.errors import unsupported

RAW: Final = "latin-1"  # how the file's bytes are characters
_LOST_FIRST: Final = 0xDC00
_LOST: Final = re.compile("[\udc00-\udcff]")
_LONG: Final = re.compile("[\U00010000-\U0010ffff]")
_WIDE_SETS: Final = frozenset({"ucs2", "utf16", "utf16le", "utf32"})

# Characters of several bytes as MariaDB reads them from a file, of sets in which a later byte may look like a separator.
# After the first byte of a long UTF-8 character it takes what follows for a part of it, whatever that is: a line of latin1
# that ends in `é` goes on in the next one.
LONG_UTF8: Final = r"[\xe0-\xef](?:[\x80-\xbf]{2}|[\s\S])"
IN_FIELDS: Final = {
    "utf8mb3": rf"[\xc2-\xdf][\x80-\xbf]|{LONG_UTF8}",
    "utf8mb4": rf"[\xc2-\xdf][\x80-\xbf]|{LONG_UTF8}|[\xf0-\xf4](?:[\x80-\xbf]{{3}}|[\s\S]{{2}})",
    "gbk": r"[\x81-\xfe][\x40-\x7e\x80-\xfe]",
    "big5": r"[\xa1-\xf9][\x40-\x7e\xa1-\xfe]",
    "sjis": r"[\x81-\x9f\xe0-\xfc][\x40-\x7e\x80-\xfc]",
    "cp932": r"[\x81-\x9f\xe0-\xfc][\x40-\x7e\x80-\xfc]",
    "euckr": r"[\x81-\xfe][\x41-\x5a\x61-\x7a\x81-\xfe]",
}
# The same, where a line is passed by: first bytes, and how many bytes come along unseen.
IN_PASSING: Final = {
    "utf8mb3": ((r"\xc2-\xdf", 1), (r"\xe0-\xef", 2)),
    "utf8mb4": ((r"\xc2-\xdf", 1), (r"\xe0-\xef", 2), (r"\xf0-\xf4", 3)),
    "gbk": ((r"\x81-\xfe", 1),),
    "big5": ((r"\xa1-\xf9", 1),),
    "sjis": ((r"\x81-\x9f\xe0-\xfc", 1),),
    "cp932": ((r"\x81-\x9f\xe0-\xfc", 1),),
    "euckr": ((r"\x81-\xfe", 1),),
}


def _keep_bytes(problem: UnicodeError) -> tuple[str | bytes, int]:
    """Handle a codec error by mapping each invalid byte to a surrogate, and back."""
    if isinstance(problem, UnicodeDecodeError):
        return chr(_LOST_FIRST + problem.object[problem.start]), problem.start + 1
    assert isinstance(problem, UnicodeEncodeError)
    code = ord(problem.object[problem.start])
    return (bytes((code & 0xFF,)) if 0xDC00 <= code <= 0xDCFF else b"?"), problem.start + 1


def _keep_latin1(problem: UnicodeError) -> tuple[str | bytes, int]:
    """Handle a codec error for MariaDB's latin1, which is cp1252 with its five undefined bytes mapped to themselves."""
    if isinstance(problem, UnicodeDecodeError):
        return chr(problem.object[problem.start]), problem.start + 1
    assert isinstance(problem, UnicodeEncodeError)
    code = ord(problem.object[problem.start])
    return (bytes((code,)) if 0x80 <= code <= 0x9F else b"?"), problem.start + 1


codecs.register_error("fauna-infile", _keep_bytes)
codecs.register_error("fauna-infile-latin1", _keep_latin1)


class FileText:
    """A decoder for the fields of a file in `charset`."""

    def __init__(self, charset: Charset) -> None:
        if charset.name in _WIDE_SETS or not charset.codec:
            raise unsupported(f"LOAD DATA of a file in {charset.name}")
        self.charset = charset
        self.binary = charset.name == "binary"
        self._errors = "fauna-infile-latin1" if charset.name == "latin1" else "fauna-infile"

    def text_of(self, field: str) -> str:
        """Return the text of a field that is not plain ASCII."""
        text = field.encode(RAW).decode(self.charset.codec, self._errors)
        if self.charset.name == "utf8mb3":
            return _LONG.sub(lambda found: "".join(chr(_LOST_FIRST + byte) for byte in found[0].encode()), text)
        return text

    def invalid_bytes(self, field: str | None) -> bytes | None:
        """Return the bytes of a field that is not valid in the character set, and None for any other."""
        is_valid = field is None or field.isascii() or _LOST.search(self.text_of(field)) is None
        return None if field is None or is_valid else field.encode(RAW)

    def bytes_of(self, text: str) -> bytes:
        """Return the bytes that `text` was in the file."""
        return text.encode(self.charset.codec, self._errors)


def separator(text: str) -> str:
    """Convert a separator to its form in the file. MariaDB compares bytes, whatever the file's character set."""
    return text.encode("utf-8", "surrogateescape").decode(RAW)


def shown(text: str) -> str:
    """Return `text` with a question mark for each byte that is no character."""
    return _LOST.sub("?", text)
