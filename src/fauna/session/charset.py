"""Client character sets: lookup by collation number, encoding and decoding.

Names, numbers and codecs come from the catalog.  As in MariaDB, a client that requests an unknown collation gets the
server's.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.catalog import charsets as catalog
from fauna.nodes import immutable
from fauna.parser.raw_text import of_statement


@immutable
class Charset:
    """A character set: `codec` is Python's, lengths are bytes per character."""

    name: str
    codec: str
    bytes_max: int
    bytes_min: int
    collation_id: int

    def collated(self, collation: str) -> Charset:
        """Return this character set with another collation."""
        number = collation_id(collation)
        return self if number == self.collation_id else replace(self, collation_id=number)

    def encode(self, text: str) -> bytes:
        """Encode text, replacing unsupported characters with '?' as MySQL does."""
        return text.encode(self.codec, "replace")

    def encode_message(self, text: str) -> bytes:
        """Encode an error message, writing unsupported characters as code points as MariaDB does: \\4E2D."""
        try:
            return text.encode(self.codec)
        except UnicodeEncodeError:
            return b"".join([self._encoded_char(char) for char in text])

    def _encoded_char(self, char: str) -> bytes:
        try:
            return char.encode(self.codec)
        except UnicodeEncodeError:
            sign = "." if self.name == "swe7" else "\\"  # swe7 has a letter in place of the backslash
            return self.encode(f"{sign}{ord(char):04X}" if char <= "\uffff" else "?")

    def decode(self, data: bytes) -> str:
        """Decode a statement.  Invalid bytes become surrogates, because they may be binary data in a string literal."""
        return of_statement(data, self.codec)


_BYTES_MIN: Final = {"ucs2": 2, "utf16": 2, "utf16le": 2, "utf32": 4}


def _charset(known: catalog.Charset) -> Charset:
    # Names and messages are UTF-8 for a client that uses `binary`.
    codec = "utf-8" if known.name == "binary" else known.codec
    default = catalog.COLLATIONS[known.default_collation].id
    return Charset(known.name, codec, known.maxlen, _BYTES_MIN.get(known.name, 1), default)


CHARSETS: Final = {name: _charset(known) for name, known in catalog.CHARSETS.items()}
COLLATION_NAMES: Final = {number: known.name for number, known in catalog.COLLATIONS_BY_ID.items()}
UTF8MB4: Final = CHARSETS["utf8mb4"]
BINARY: Final = CHARSETS["binary"]
DEFAULT_COLLATION_ID: Final = 45
LONG_BYTES: Final = 128 * 1024  # a longer text is not even decoded on an event loop


def charset_named(name: str) -> Charset | None:
    known = catalog.find_charset(name)
    return None if known is None else CHARSETS[known.name]


def charset_of_collation(collation_id: int) -> Charset:
    """Return the character set of a collation number, or utf8mb4 if the number is unknown."""
    known = catalog.COLLATIONS_BY_ID.get(collation_id)
    return UTF8MB4 if known is None else CHARSETS[known.charset]


def collation_id(name: str) -> int:
    """Return the number of a collation, or the default number if the name is unknown."""
    known = catalog.find_collation(name)
    return DEFAULT_COLLATION_ID if known is None else known.id
