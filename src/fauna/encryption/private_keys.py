"""Private keys in PEM form, which are encrypted in the way of PEM when the directory is that they are in."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes

from fauna.encryption import keyring
from fauna.encryption.directory_key import DirectoryKey

_ENCRYPTED: Final = b"-----BEGIN ENCRYPTED PRIVATE KEY-----"


def pem(key: PrivateKeyTypes, path: Path) -> bytes:
    """What is to be written to `path`."""
    return encoded(key, keyring.key_of(path))


def encoded(key: PrivateKeyTypes, directory: DirectoryKey | None) -> bytes:
    """For the directory that has this key; None: one that is not encrypted."""
    protection: serialization.KeySerializationEncryption = serialization.NoEncryption()
    if directory is not None:
        protection = serialization.BestAvailableEncryption(directory.of_private_keys)
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, protection)


def password_of(path: Path, data: bytes | None = None) -> bytes | None:
    """What opens the private key in a file, whose content may be at hand; None when nothing has to be given."""
    key = keyring.key_of(path)
    if key is None or _ENCRYPTED not in (path.read_bytes() if data is None else data):
        return None
    return key.of_private_keys
