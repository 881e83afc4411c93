"""The character sets that clients speak: collation number -> set, and text to and from its bytes.

Names, numbers and codecs are the catalog's.  A client that asks for a collation that there is none of gets the server's, as with
MariaDB.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

from fauna.catalog import charsets as catalog
from fauna.parser.raw_text import of_statement


@dataclass(frozen=True, slots=True)
class Charset:
    """A character set: `codec` is Python's, lengths are bytes per character."""

    name: str
    codec: str
    bytes_max: int
    bytes_min: int
    collation_id: int

    def collated(self, collation: str) -> Charset:
        """The same set, strings in it having this collation."""
        number = collation_id(collation)
        return self if number == self.collation_id else replace(self, collation_id=number)

    def encode(self, text: str) -> bytes:
        """Characters the set lacks become '?', as MySQL's conversion does."""
        return text.encode(self.codec, "replace")

    def encode_message(self, text: str) -> bytes:
        """As `encode`, but a character that the set lacks is told by its number, as MariaDB does in errors: \\4E2D."""
        try:
            return text.encode(self.codec)
        except UnicodeEncodeError:
            return b"".join([self._told(char) for char in text])

    def _told(self, char: str) -> bytes:
        try:
            return char.encode(self.codec)
        except UnicodeEncodeError:
            sign = "." if self.name == "swe7" else "\\"  # in its place swe7 has a letter
            return self.encode(f"{sign}{ord(char):04X}" if char <= "\uffff" else "?")

    def decode(self, data: bytes) -> str:
        """Bytes that are no character of this set are kept as surrogates: they may be a picture, within quotes."""
        return of_statement(data, self.codec)


_BYTES_MIN: Final = {"ucs2": 2, "utf16": 2, "utf16le": 2, "utf32": 4}


def _charset(known: catalog.Charset) -> Charset:
    # What is text for a client that speaks `binary` (names, messages) is UTF-8.
    codec = "utf-8" if known.name == "binary" else known.codec
    default = catalog.COLLATIONS[known.default_collation].id
    return Charset(known.name, codec, known.maxlen, _BYTES_MIN.get(known.name, 1), default)


CHARSETS: Final = {name: _charset(known) for name, known in catalog.CHARSETS.items()}
COLLATION_NAMES: Final = {number: known.name for number, known in catalog.COLLATIONS_BY_ID.items()}
UTF8MB4: Final = CHARSETS["utf8mb4"]
BINARY: Final = CHARSETS["binary"]
DEFAULT_COLLATION_ID: Final = 45
LONG_BYTES: Final = 128 * 1024  # a text of more is not even read on an event loop


def charset_named(name: str) -> Charset | None:
    known = catalog.find_charset(name)
    return None if known is None else CHARSETS[known.name]


def charset_of_collation(collation_id: int) -> Charset:
    """utf8mb4 for a number that is no collation's."""
    known = catalog.COLLATIONS_BY_ID.get(collation_id)
    return UTF8MB4 if known is None else CHARSETS[known.charset]


def collation_id(name: str) -> int:
    """The number of a collation; the default's for an unknown one."""
    known = catalog.find_collation(name)
    return DEFAULT_COLLATION_ID if known is None else known.id
