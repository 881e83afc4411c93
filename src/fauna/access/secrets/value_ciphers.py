"""Values of ENCRYPTED columns as they are stored.

    1 byte    how: 1 AES-256-GCM, 2 AES-SIV, 3 AES-SIV of a text that a collation compares
    16 bytes  the number of the key
    1:        12 random bytes, the nonce; then what AES-256-GCM gives
    2:        what AES-SIV gives, the same for the same value: what is equal can be found, and nothing else of it
    3:        16 bytes, the synthetic IV of the text as the collation sees it, the same for all texts that are equal by it; then
              what AES-SIV gives for the text.  All this is stored as text, in base64: SQLite compares its beginning

What is encrypted is a letter for the kind of the stored value, and the value.  Bound to it is the place that it belongs to: a
value that was put elsewhere, behind the server's back, cannot be read there.
"""

from __future__ import annotations

import base64
import binascii
import os
import struct
from typing import Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM, AESSIV

from fauna.sqltypes import Stored

RANDOMISED: Final = 1
DETERMINISTIC: Final = 2
KEY_BYTES: Final = {RANDOMISED: 32, DETERMINISTIC: 64}
ID_BYTES: Final = 16
_FOLDED: Final = 3
_HEAD: Final = 1 + ID_BYTES
_EQUAL: Final = _HEAD + 16
_EQUAL_CHARACTERS: Final = _EQUAL // 3 * 4
_NONCE_BYTES: Final = 12
_REAL: Final = struct.Struct(">d")


class NotOurs(Exception):
    """A value is no ciphertext, or not one of this place and this key."""


def encode(value: int | float | str | bytes) -> bytes:
    """A stored value as bytes, from which `decode` has exactly that value again."""
    if isinstance(value, str):
        return b"t" + value.encode()
    if isinstance(value, bytes):
        return b"b" + value
    return b"r" + _REAL.pack(value) if isinstance(value, float) else b"i" + value.to_bytes(8, "big", signed=True)


def decode(data: bytes) -> int | float | str | bytes:
    kind, content = data[:1], data[1:]
    if kind == b"t":
        return content.decode()
    if kind == b"b":
        return content
    if kind == b"r":
        found: float = _REAL.unpack(content)[0]
        return found
    return int.from_bytes(content, "big", signed=True)


def place(column: str, key: tuple[Stored, ...] = ()) -> bytes:
    """What a value is bound to: its column, and its row by the values of the primary key."""
    parts = [column.encode(), *[b"" if part is None else encode(part) for part in key]]
    return b"".join([len(part).to_bytes(4, "big") + part for part in parts])


class RowCipher:
    """Randomised, with the key of one row."""

    __slots__ = ("_cipher", "_head")

    def __init__(self, number: bytes, key: bytes) -> None:
        self._head = bytes([RANDOMISED]) + number
        self._cipher = AESGCM(key)

    def encrypt(self, value: int | float | str | bytes, bound: bytes) -> bytes:
        nonce = os.urandom(_NONCE_BYTES)
        return self._head + nonce + self._cipher.encrypt(nonce, encode(value), bound)

    def decrypt(self, stored: bytes, bound: bytes) -> int | float | str | bytes:
        """NotOurs when it was not encrypted for this place with this key."""
        try:
            return decode(self._cipher.decrypt(stored[_HEAD : _HEAD + _NONCE_BYTES], stored[_HEAD + _NONCE_BYTES :], bound))
        except (InvalidTag, ValueError):
            raise NotOurs from None


class ColumnCipher:
    """Deterministic, with the one key of a column."""

    __slots__ = ("_cipher", "_head", "_number")

    def __init__(self, number: bytes, key: bytes) -> None:
        self._number = number
        self._head = bytes([DETERMINISTIC]) + number
        self._cipher = AESSIV(key)

    def encrypt(self, value: int | float | str | bytes, bound: bytes) -> bytes:
        return self._head + self._cipher.encrypt(encode(value), [bound])

    def encrypt_text(self, text: str, folded: str, bound: bytes) -> str:
        """folded: the same for all texts that are equal."""
        equal = self._cipher.encrypt(folded.encode("utf-8", "surrogatepass"), [bound, b"equal"])[:16]
        value = self._cipher.encrypt(encode(text), [bound])
        return base64.b64encode(bytes([_FOLDED]) + self._number + equal + value).decode()

    def decrypt(self, stored: bytes, bound: bytes) -> int | float | str | bytes:
        """As `RowCipher.decrypt`."""
        try:
            return decode(self._cipher.decrypt(stored[_EQUAL if stored[0] == _FOLDED else _HEAD :], [bound]))
        except (InvalidTag, ValueError):
            raise NotOurs from None

    def has_made(self, stored: object, bound: bytes) -> bool:
        """Whether this is a value that it has encrypted for this place."""
        try:
            packed = unpacked(stored)
            return number_of_key(packed) == self._number and self.decrypt(packed, bound) is not None
        except NotOurs:
            return False


Cipher = RowCipher | ColumnCipher
CIPHERS: Final[dict[int, type[RowCipher] | type[ColumnCipher]]] = {
    RANDOMISED: RowCipher, DETERMINISTIC: ColumnCipher, _FOLDED: ColumnCipher,
}  # fmt: skip


def unpacked(stored: object) -> bytes:
    """A stored value as bytes; NotOurs when it is no ciphertext."""
    if isinstance(stored, str) and len(stored) > _EQUAL_CHARACTERS:
        try:
            return base64.b64decode(stored, validate=True)
        except (binascii.Error, ValueError):
            raise NotOurs from None
    if not isinstance(stored, bytes):
        raise NotOurs
    return stored


def equal_part(stored: str) -> str:
    """What texts have in common that are equal by their column's collation."""
    return stored[:_EQUAL_CHARACTERS]


def number_of_key(stored: bytes) -> bytes:
    """NotOurs when it is no ciphertext."""
    if len(stored) <= _HEAD or stored[0] not in CIPHERS:
        raise NotOurs
    return stored[1:_HEAD]
