"""The master key: where it comes from, and the keys that are made of it.

It is never written anywhere by the server.  A file, the environment and a command give the same key for the same text, so that
it can move from one to another.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from fauna.encryption.key_source import BYTES_MAX, content_of, output_of
from fauna.errors import StartError
from fauna.settings import Settings

BYTES_MIN: Final = 32
_ENVIRONMENT: Final = ("FAUNADB_MASTER_KEY_FILE", "FAUNADB_MASTER_KEY", "FAUNADB_MASTER_KEY_COMMAND")
_NONCE_BYTES: Final = 12
_HANDING_OVER: Final = b"another master key"
_EXPECTED: Final = f"{BYTES_MIN} random bytes at least were expected, as `openssl rand -hex 32` makes them"


class MasterKey:
    """name: tells keys apart, and nothing of the key."""

    __slots__ = ("_secret", "name")

    def __init__(self, secret: bytes) -> None:
        self._secret = secret
        self.name = self.derived(b"name", 8).hex()

    def derived(self, purpose: bytes, length: int = 32) -> bytes:
        """The key for one purpose, by HKDF-SHA256; it tells nothing of those for others."""
        return HKDF(hashes.SHA256(), length, None, b"FaunaDB master key: " + purpose).derive(self._secret)

    def hand_over(self, other: MasterKey) -> bytes:
        """This key, for whoever has the other."""
        nonce = os.urandom(_NONCE_BYTES)
        return nonce + AESGCM(other.derived(_HANDING_OVER)).encrypt(nonce, self._secret, None)

    def taken(self, given: bytes) -> MasterKey:
        """The other key that was handed over to this one.  StartError when it was not."""
        try:
            secret = AESGCM(self.derived(_HANDING_OVER)).decrypt(given[:_NONCE_BYTES], given[_NONCE_BYTES:], None)
        except InvalidTag:
            raise StartError("the keys of encrypted columns have been altered") from None
        return MasterKey(secret)


def master_key_of(settings: Settings) -> MasterKey | None:
    return find_master_key(settings.master_key_file, settings.master_key, settings.master_key_command)


def find_master_key(file: str, text: str, command: str) -> MasterKey | None:
    """The key from the one of the three that is given, here or else in the environment, for whoever opens a database without the
    server's settings; None: none is.  StartError when it cannot be had."""
    if not (file or text or command):
        file, text, command = (os.environ.get(name, "") for name in _ENVIRONMENT)
    if sum(map(bool, (file, text, command))) > 1:
        raise StartError("master_key, master_key_file and master_key_command exclude each other", "give one of them")
    if file:
        return _key(content_of(Path(file), "master key"), f"'{file}'")
    if text:
        return _key(text.encode(), "FAUNADB_MASTER_KEY")
    return _key(output_of(command, "master_key_command"), "what master_key_command printed") if command else None


def _key(found: bytes, source: str) -> MasterKey:
    """A line break at the end of text is not part of it."""
    secret = found.rstrip(b"\r\n") if found.isascii() else found
    if not BYTES_MIN <= len(secret) <= BYTES_MAX:
        raise StartError(f"the master key in {source} has {len(secret)} bytes: {_EXPECTED}")
    return MasterKey(secret)
