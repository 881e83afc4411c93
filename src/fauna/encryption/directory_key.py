"""The file `encryption.json`, which holds a data directory's random file key, wrapped with the owner's key.

    kdf, n, r, p, salt   the Scrypt parameters that derive the wrapping key from the owner's key
    key                  the nonce and the AES-256-GCM ciphertext of the file key (32 random bytes)

Nothing in the directory can be read without this file, so every copy of the directory must include it.
"""

from __future__ import annotations

import json
import os
from dataclasses import field
from pathlib import Path
from typing import Any, Final

from fauna.errors import StartError
from fauna.nodes import immutable

FILE: Final = "encryption.json"
_FORMAT: Final = 1
_KEY_BYTES: Final = 32
_NONCE_BYTES: Final = 12
_PURPOSE: Final = b"FaunaDB directory key 1"
# 32 MiB, and about a fifth of a second.
_SCRYPT: Final = {"n": 1 << 15, "r": 8, "p": 3}
_SCRYPT_BYTES_MAX: Final = 1 << 30


@immutable
class DirectoryKey:
    """The keys of a data directory: `files` encrypts its files; `given` is the owner's key, which also encrypts its backups."""

    files: bytes = field(repr=False)
    given: bytes = field(repr=False)

    @property
    def of_databases(self) -> str:
        """Return the key of the SQLite files as a raw `PRAGMA key` value, which avoids a key derivation at each opening."""
        return f"raw:{self._derived(b'databases').hex()}"

    @property
    def of_private_keys(self) -> bytes:
        """Return the password for PEM private keys."""
        return self._derived(b"private keys").hex().encode()

    @property
    def of_commit_log(self) -> bytes:
        return self._derived(b"commit log")

    @property
    def of_joining(self) -> bytes:
        return self._derived(b"joining")

    def _derived(self, what: bytes) -> bytes:
        from cryptography.hazmat.primitives import hashes
        from cryptography.hazmat.primitives.kdf.hkdf import HKDF

        return HKDF(hashes.SHA256(), _KEY_BYTES, None, b"FaunaDB: " + what).derive(self.files)


def new_key(given: bytes) -> tuple[DirectoryKey, bytes]:
    """Return a new random file key and the content of `encryption.json` for it."""
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    key = DirectoryKey(os.urandom(_KEY_BYTES), given)
    salt, nonce = os.urandom(_KEY_BYTES), os.urandom(_NONCE_BYTES)
    wrapped = AESGCM(_wrapping(given, salt, _SCRYPT)).encrypt(nonce, key.files, _PURPOSE)
    document = {"format": _FORMAT, "kdf": "scrypt", **_SCRYPT, "salt": salt.hex(), "key": (nonce + wrapped).hex()}
    return key, (json.dumps(document, indent=1) + "\n").encode()


def read_key(directory: Path, given: bytes) -> DirectoryKey:
    """Unwrap the directory's key; raise StartError if the given key is wrong or the file is damaged."""
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    path = directory / FILE
    try:
        found = json.loads(path.read_bytes())
        if found["format"] != _FORMAT or found["kdf"] != "scrypt":
            raise StartError(f"'{path}' was written by a newer version", "open the directory with the version that wrote it")
        parameters = {name: int(found[name]) for name in _SCRYPT}
        _check(parameters)
        salt, wrapped = bytes.fromhex(found["salt"]), bytes.fromhex(found["key"])
    except OSError as failed:
        raise StartError(
            f"cannot read '{path}': {failed.strerror}", "the data directory cannot be opened without this file"
        ) from None
    except ValueError, KeyError, TypeError:
        raise StartError(
            f"'{path}' is damaged", "restore it from a copy of the directory: nothing can be opened without it"
        ) from None
    try:
        files = AESGCM(_wrapping(given, salt, parameters)).decrypt(wrapped[:_NONCE_BYTES], wrapped[_NONCE_BYTES:], _PURPOSE)
    except InvalidTag, ValueError:
        raise StartError(
            f"wrong key for '{directory}'; nothing in it was changed",
            "give the key that it was last encrypted with",
        ) from None
    return DirectoryKey(files, given)


def _check(parameters: dict[str, Any]) -> None:
    n, r, p = parameters["n"], parameters["r"], parameters["p"]
    if n < 2 or n & (n - 1) or r < 1 or not 0 < p <= 64 or 128 * n * r > _SCRYPT_BYTES_MAX:
        raise ValueError("out of bounds")


def _wrapping(given: bytes, salt: bytes, parameters: dict[str, Any]) -> bytes:
    from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

    return Scrypt(salt, _KEY_BYTES, parameters["n"], parameters["r"], parameters["p"]).derive(given)
