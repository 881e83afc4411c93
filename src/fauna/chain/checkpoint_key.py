"""The checkpoint signing key, which is generated on first use, stored in the data directory and never overwritten."""

from __future__ import annotations

import os
import stat
from contextlib import suppress
from pathlib import Path
from typing import Final

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from fauna.chain.checkpoint import CheckpointError
from fauna.chain.lines import replace_file
from fauna.encryption.private_keys import password_of, pem

KEY_FILE: Final = "checkpoint-key.pem"
_KEY_MAX: Final = 64 * 1024


def load_or_make(directory: Path) -> Ed25519PrivateKey:
    """Return the database's key; raise CheckpointError if the file is damaged or accessible to other users."""
    path = directory / KEY_FILE
    try:
        if not os.path.lexists(path):
            with suppress(FileExistsError):  # a concurrent caller's key came first and is used
                replace_file(path, pem(Ed25519PrivateKey.generate(), path), mode=0o600, move=os.link)
        return _load(path)
    except OSError as problem:
        raise CheckpointError(
            f"cannot use the checkpoint signing key '{path}': {problem.strerror}",
            "make the data directory and the file readable and writable for this user only",
        ) from None


def public_pem(public_key: bytes) -> str:
    """Return a 32-byte public key in PEM form."""
    return (
        Ed25519PublicKey.from_public_bytes(public_key)
        .public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
        .decode("ascii")
    )


def _forbidden_bits(key: os.stat_result, directory: os.stat_result) -> int:
    """Return the permissions that a key must not have.

    A group that can write the directory can replace the key anyway. Kubernetes gives its `fsGroup` such access at every mount.
    """
    is_shared = key.st_gid == directory.st_gid and directory.st_mode & stat.S_IWGRP
    return stat.S_IRWXO if is_shared else stat.S_IRWXG | stat.S_IRWXO


def _load(path: Path) -> Ed25519PrivateKey:
    # Check and read through one descriptor, without following links, so that the file cannot be swapped.
    descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
    with os.fdopen(descriptor, "rb") as file:
        status = os.fstat(descriptor)
        if not stat.S_ISREG(status.st_mode):
            raise CheckpointError(f"the checkpoint signing key '{path}' is not a file", "restore the key from a backup")
        if status.st_mode & _forbidden_bits(status, path.parent.stat()):
            raise CheckpointError(
                f"the checkpoint signing key '{path}' is accessible to other users (mode {stat.S_IMODE(status.st_mode):04o})",
                "run chmod 600 on the file; if others may have read it, move it away: a new key is then generated, "
                "and you must distribute its public key",
            )
        data = file.read(_KEY_MAX)
    try:
        key = serialization.load_pem_private_key(data, password_of(path, data))
    except ValueError, TypeError, UnsupportedAlgorithm:
        key = None
    if not isinstance(key, Ed25519PrivateKey):
        raise CheckpointError(
            f"the checkpoint signing key '{path}' is damaged: it is not an Ed25519 private key in PEM form",
            "restore it from a backup, or move it away: a new key is then generated, and you must distribute its public key",
        )
    return key
