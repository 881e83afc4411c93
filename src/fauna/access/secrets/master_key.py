"""The master key: loading it, and deriving other keys from it.

The server never writes it anywhere.  A file, the environment and a command give the same key for the same text, so the key
can be moved between them.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from fauna.encryption.key_source import BYTES_MAX, content_of, output_of
from fauna.errors import StartError
from fauna.settings import Settings

BYTES_MIN: Final = 32
_ENVIRONMENT: Final = ("FAUNADB_MASTER_KEY_FILE", "FAUNADB_MASTER_KEY", "FAUNADB_MASTER_KEY_COMMAND")
_NONCE_BYTES: Final = 12
_HANDING_OVER: Final = b"another master key"
_EXPECTED: Final = f"at least {BYTES_MIN} random bytes are required; generate them with `openssl rand -hex 32`"


class MasterKey:
    """A master key.  name: identifies the key without revealing anything about it."""

    __slots__ = ("_secret", "name")

    def __init__(self, secret: bytes) -> None:
        self._secret = secret
        self.name = self.derived(b"name", 8).hex()

    def derived(self, purpose: bytes, length: int = 32) -> bytes:
        """Derive the key for one purpose with HKDF-SHA256; it reveals nothing about the keys for other purposes."""
        from cryptography.hazmat.primitives import hashes
        from cryptography.hazmat.primitives.kdf.hkdf import HKDF

        return HKDF(hashes.SHA256(), length, None, b"FaunaDB master key: " + purpose).derive(self._secret)

    def hand_over(self, other: MasterKey) -> bytes:
        """Return this key encrypted with `other`."""
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM

        nonce = os.urandom(_NONCE_BYTES)
        return nonce + AESGCM(other.derived(_HANDING_OVER)).encrypt(nonce, self._secret, None)

    def taken(self, given: bytes) -> MasterKey:
        """Decrypt a key that `hand_over` encrypted with this one; raise StartError if that fails."""
        from cryptography.exceptions import InvalidTag
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM

        try:
            secret = AESGCM(self.derived(_HANDING_OVER)).decrypt(given[:_NONCE_BYTES], given[_NONCE_BYTES:], None)
        except InvalidTag:
            raise StartError("the stored keys of encrypted columns are damaged or have been altered") from None
        return MasterKey(secret)


def master_key_of(settings: Settings) -> MasterKey | None:
    return find_master_key(settings.master_key_file, settings.master_key, settings.master_key_command)


def find_master_key(file: str, text: str, command: str) -> MasterKey | None:
    """Load the master key from whichever of the three sources is given, or return None.  If no argument is set, use the
    environment, for programs that open a database without the server's settings.  Raise StartError if loading fails.
    """
    if not (file or text or command):
        file, text, command = (os.environ.get(name, "") for name in _ENVIRONMENT)
    if sum(map(bool, (file, text, command))) > 1:
        raise StartError("master_key, master_key_file and master_key_command are mutually exclusive", "set only one of them")
    if file:
        return _key(content_of(Path(file), "master key"), f"'{file}'")
    if text:
        return _key(text.encode(), "FAUNADB_MASTER_KEY")
    return _key(output_of(command, "master_key_command"), "the output of master_key_command") if command else None


def _key(found: bytes, source: str) -> MasterKey:
    """Build the key, ignoring a trailing line break if it is text."""
    secret = found.rstrip(b"\r\n") if found.isascii() else found
    if not BYTES_MIN <= len(secret) <= BYTES_MAX:
        raise StartError(f"the master key in {source} has {len(secret)} bytes: {_EXPECTED}")
    return MasterKey(secret)
