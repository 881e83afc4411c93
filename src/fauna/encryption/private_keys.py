"""PEM private keys, which use PEM's own encryption when their directory is encrypted."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes

from fauna.encryption import keyring
from fauna.encryption.directory_key import DirectoryKey

_ENCRYPTED: Final = b"-----BEGIN ENCRYPTED PRIVATE KEY-----"


def pem(key: PrivateKeyTypes, path: Path) -> bytes:
    """Return the PEM content to write to `path`."""
    return encoded(key, keyring.key_of(path))


def encoded(key: PrivateKeyTypes, directory: DirectoryKey | None) -> bytes:
    """Encode a private key for a directory with this key, or for an unencrypted one if `directory` is None."""
    protection: serialization.KeySerializationEncryption = serialization.NoEncryption()
    if directory is not None:
        protection = serialization.BestAvailableEncryption(directory.of_private_keys)
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, protection)


def password_of(path: Path, data: bytes | None = None) -> bytes | None:
    """Return the password of the private key in a file, or None if it needs none. `data` is the content, if already read."""
    key = keyring.key_of(path)
    if key is None or _ENCRYPTED not in (path.read_bytes() if data is None else data):
        return None
    return key.of_private_keys
