"""The ciphertext format of ENCRYPTED columns.

    1 byte    the scheme: 1 AES-256-GCM, 2 AES-SIV, 3 AES-SIV of a text that is compared by a collation
    16 bytes  the key number
    1:        a random 12-byte nonce, then the AES-256-GCM output
    2:        the AES-SIV output, which is equal for equal values: it allows equality lookups and reveals nothing else
    3:        the 16-byte synthetic IV of the folded text, equal for texts that the collation treats as equal, then the
              AES-SIV output for the text.  The whole is stored as base64 text, and SQLite compares its prefix.

The plaintext is a letter for the storage class, followed by the value.  The value's location is authenticated as associated
data, so a value moved elsewhere without going through the server cannot be decrypted.
"""

from __future__ import annotations

import binascii
import os
import struct
from typing import Final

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


class InvalidCiphertext(Exception):
    """The error for a value that is not a ciphertext for this location and key."""


def encode(value: int | float | str | bytes) -> bytes:
    """Encode a stored value as bytes, from which `decode` recovers it exactly."""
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
    """Return the associated data of a value: its column and the primary key of its row."""
    stored = [0.0 if part == 0 and type(part) is float else part for part in key]  # the engines store -0.0 as 0.0
    parts = [column.encode(), *[b"" if part is None else encode(part) for part in stored]]
    return b"".join([len(part).to_bytes(4, "big") + part for part in parts])


class RowCipher:
    """A randomised cipher with the key of one row."""

    __slots__ = ("_cipher", "_head")

    def __init__(self, number: bytes, key: bytes) -> None:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM

        self._head = bytes([RANDOMISED]) + number
        self._cipher = AESGCM(key)

    def encrypt(self, value: int | float | str | bytes, bound: bytes) -> bytes:
        nonce = os.urandom(_NONCE_BYTES)
        return self._head + nonce + self._cipher.encrypt(nonce, encode(value), bound)

    def decrypt(self, stored: bytes, bound: bytes) -> int | float | str | bytes:
        """Decrypt a value; raise InvalidCiphertext if it was not encrypted for this location with this key."""
        import cryptography.exceptions

        try:
            return decode(self._cipher.decrypt(stored[_HEAD : _HEAD + _NONCE_BYTES], stored[_HEAD + _NONCE_BYTES :], bound))
        except cryptography.exceptions.InvalidTag, ValueError:
            raise InvalidCiphertext from None


class ColumnCipher:
    """A deterministic cipher with the single key of a column."""

    __slots__ = ("_cipher", "_head", "_number")

    def __init__(self, number: bytes, key: bytes) -> None:
        from cryptography.hazmat.primitives.ciphers.aead import AESSIV

        self._number = number
        self._head = bytes([DETERMINISTIC]) + number
        self._cipher = AESSIV(key)

    def encrypt(self, value: int | float | str | bytes, bound: bytes) -> bytes:
        return self._head + self._cipher.encrypt(encode(value), [bound])

    def encrypt_text(self, text: str, folded: str, bound: bytes) -> str:
        """Encrypt a collated text.  folded: a form that is identical for all equal texts."""
        import base64

        equal = self._cipher.encrypt(folded.encode("utf-8", "surrogatepass"), [bound, b"equal"])[:16]
        value = self._cipher.encrypt(encode(text), [bound])
        return base64.b64encode(bytes([_FOLDED]) + self._number + equal + value).decode()

    def decrypt(self, stored: bytes, bound: bytes) -> int | float | str | bytes:
        """Decrypt a value, like `RowCipher.decrypt`."""
        import cryptography.exceptions

        try:
            return decode(self._cipher.decrypt(stored[_EQUAL if stored[0] == _FOLDED else _HEAD :], [bound]))
        except cryptography.exceptions.InvalidTag, ValueError:
            raise InvalidCiphertext from None

    def has_made(self, stored: object, bound: bytes) -> bool:
        """Return whether this cipher encrypted the value for this location."""
        try:
            packed = unpacked(stored)
            return number_of_key(packed) == self._number and self.decrypt(packed, bound) is not None
        except InvalidCiphertext:
            return False


Cipher = RowCipher | ColumnCipher
CIPHERS: Final[dict[int, type[RowCipher] | type[ColumnCipher]]] = {
    RANDOMISED: RowCipher, DETERMINISTIC: ColumnCipher, _FOLDED: ColumnCipher,
}  # fmt: skip


def unpacked(stored: object) -> bytes:
    """Return a stored ciphertext as bytes; raise InvalidCiphertext if it is not a ciphertext."""
    import base64

    if isinstance(stored, str) and len(stored) > _EQUAL_CHARACTERS:
        try:
            return base64.b64decode(stored, validate=True)
        except binascii.Error, ValueError:
            raise InvalidCiphertext from None
    if not isinstance(stored, bytes):
        raise InvalidCiphertext
    return stored


def equal_part(stored: str) -> str:
    """Return the ciphertext prefix shared by texts that are equal in their column's collation."""
    return stored[:_EQUAL_CHARACTERS]


def number_of_key(stored: bytes) -> bytes:
    """Return the key number in a ciphertext; raise InvalidCiphertext if it is not a ciphertext."""
    if len(stored) <= _HEAD or stored[0] not in CIPHERS:
        raise InvalidCiphertext
    return stored[1:_HEAD]
