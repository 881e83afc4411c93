"""`encryption.json` in a data directory: the random key of its files, wrapped with the key that its owner keeps.

    kdf, n, r, p, salt   how the wrapping key is made of the owner's: Scrypt
    key                  nonce and AES-256-GCM of the files' key, which 32 random bytes are

Without this file nothing in the directory can be read: it belongs to each copy of it.
"""

from __future__ import annotations

import json
import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

from fauna.errors import StartError

FILE: Final = "encryption.json"
_FORMAT: Final = 1
_KEY_BYTES: Final = 32
_NONCE_BYTES: Final = 12
_PURPOSE: Final = b"FaunaDB directory key 1"
# 32 MiB, and about a fifth of a second.
_SCRYPT: Final = {"n": 1 << 15, "r": 8, "p": 3}
_SCRYPT_BYTES_MAX: Final = 1 << 30


@dataclass(frozen=True, slots=True)
class DirectoryKey:
    """files: what the files are encrypted with; given: what its owner opens it with, with which its backups are encrypted."""

    files: bytes = field(repr=False)
    given: bytes = field(repr=False)

    @property
    def of_databases(self) -> str:
        """The key of SQLite's files, as `PRAGMA key` takes it: no key has to be derived at each opening."""
        return f"raw:{self._derived(b'databases').hex()}"

    @property
    def of_private_keys(self) -> bytes:
        """The password of private keys in PEM form."""
        return self._derived(b"private keys").hex().encode()

    def _derived(self, what: bytes) -> bytes:
        return HKDF(hashes.SHA256(), _KEY_BYTES, None, b"FaunaDB: " + what).derive(self.files)


def new_key(given: bytes) -> tuple[DirectoryKey, bytes]:
    """A random key for files, and what `encryption.json` is to hold."""
    key = DirectoryKey(os.urandom(_KEY_BYTES), given)
    salt, nonce = os.urandom(_KEY_BYTES), os.urandom(_NONCE_BYTES)
    wrapped = AESGCM(_wrapping(given, salt, _SCRYPT)).encrypt(nonce, key.files, _PURPOSE)
    document = {"format": _FORMAT, "kdf": "scrypt", **_SCRYPT, "salt": salt.hex(), "key": (nonce + wrapped).hex()}
    return key, (json.dumps(document, indent=1) + "\n").encode()


def read_key(directory: Path, given: bytes) -> DirectoryKey:
    """StartError when the given key is another one, or the file is damaged."""
    path = directory / FILE
    try:
        found = json.loads(path.read_bytes())
        if found["format"] != _FORMAT or found["kdf"] != "scrypt":
            raise StartError(f"'{path}' is of a newer version", "open the directory with the version that has written it")
        parameters = {name: int(found[name]) for name in _SCRYPT}
        _check(parameters)
        salt, wrapped = bytes.fromhex(found["salt"]), bytes.fromhex(found["key"])
    except OSError as failed:
        raise StartError(f"'{path}' cannot be read: {failed.strerror}", "without it the directory cannot be opened") from None
    except (ValueError, KeyError, TypeError):
        raise StartError(f"'{path}' is damaged", "put it back from a copy of the directory: nothing opens without it") from None
    try:
        files = AESGCM(_wrapping(given, salt, parameters)).decrypt(wrapped[:_NONCE_BYTES], wrapped[_NONCE_BYTES:], _PURPOSE)
    except (InvalidTag, ValueError):
        raise StartError(
            f"the key is not that of '{directory}', in which nothing has been changed",
            "give the key that it was encrypted with, or had changed to last",
        ) from None
    return DirectoryKey(files, given)


def _check(parameters: dict[str, Any]) -> None:
    n, r, p = parameters["n"], parameters["r"], parameters["p"]
    if n < 2 or n & (n - 1) or r < 1 or not 0 < p <= 64 or 128 * n * r > _SCRYPT_BYTES_MAX:
        raise ValueError("out of bounds")


def _wrapping(given: bytes, salt: bytes, parameters: dict[str, Any]) -> bytes:
    return Scrypt(salt, _KEY_BYTES, parameters["n"], parameters["r"], parameters["p"]).derive(given)
