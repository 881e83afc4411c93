"""The password cache: digests for logins without TLS, preserved across restarts.

An account's row holds a slow, salted hash, which can verify a password but not a scramble.  A scramble needs a fast digest
that can only be computed from the password itself.  So whenever the server sees a plaintext password (when it is set, or sent
over TLS or encrypted), its digests are cached in memory and in a file in the data directory.

The file is encrypted with a key derived from the server's RSA key.  Neither is copied into rows, blocks, backups or
followers, which expose only the slow hash.
"""

from __future__ import annotations

import hashlib
import json
import logging
import os
import threading
from collections import OrderedDict
from collections.abc import Callable
from pathlib import Path
from typing import Final, Protocol

from fauna.directories import write_private
from fauna.nodes import immutable

log = logging.getLogger("fauna")
FILE: Final = "known-passwords"
ACCOUNTS_MAX: Final = 1024
_FORM: Final = b"FaunaDB known passwords 1"
_NONCE_BYTES: Final = 12


class Account(Protocol):
    @property
    def user(self) -> str: ...
    @property
    def host(self) -> str: ...
    @property
    def authentication_string(self) -> str: ...
    @property
    def passwords(self) -> tuple[str, ...]: ...


@immutable
class Digests:
    """The fast digests of a password.

    sha2    SHA256(SHA256(password)), for caching_sha2_password
    native  SHA1(SHA1(password)), for mysql_native_password
    """

    sha2: bytes
    native: bytes

    @classmethod
    def of(cls, password: str) -> Digests:
        clear = password.encode()
        sha256, sha1 = hashlib.sha256, hashlib.sha1
        return cls(sha256(sha256(clear).digest()).digest(), sha1(sha1(clear).digest()).digest())


class PasswordCache:
    """A thread-safe cache of the digests of the 1,024 most recently seen accounts.

    The key includes the stored hash that the password was verified against, so a changed password is a cache miss.
    """

    def __init__(self, file: Path | None = None, secret: Callable[[], bytes] = lambda: b"") -> None:
        """Create the cache.  file: None for memory only; secret: returns the file's 32-byte key, and is called on demand."""
        self._file = file
        self._secret = secret
        self._changing = threading.Lock()
        self._digests: OrderedDict[tuple[str, str, str], Digests] | None = None if file is not None else OrderedDict()

    def __len__(self) -> int:
        return len(self._all())

    def of(self, account: Account) -> Digests | None:
        """Return the digests of the account's current password, if they are cached."""
        return self._all().get((account.user, account.host, account.authentication_string))

    def each_of(self, account: Account) -> list[Digests | None]:
        """Return the cached digests of each of the account's passwords, in order."""
        known = self._all()
        return [known.get((account.user, account.host, stored)) for stored in account.passwords]

    def remember(self, account: Account, password: str, stored: str = "") -> None:
        """Cache a verified password and write it to disk if possible.  stored: its hash, if it is not the current password."""
        key = account.user, account.host, stored or account.authentication_string
        digests = Digests.of(password)
        known = self._all()
        with self._changing:
            if known.get(key) == digests:
                return
            for other in [each for each in known if each[:2] == key[:2] and (each == key or each[2] not in account.passwords)]:
                del known[other]
            known[key] = digests
            while len(known) > ACCOUNTS_MAX:
                known.popitem(last=False)
            if self._file is not None:
                self._write(self._file, known)

    def _all(self) -> OrderedDict[tuple[str, str, str], Digests]:
        if self._digests is None:
            with self._changing:
                if self._digests is None:
                    self._digests = self._read()
        return self._digests

    def _read(self) -> OrderedDict[tuple[str, str, str], Digests]:
        """Read the cache file.  A missing or unreadable file gives an empty cache, which refills as passwords are seen."""
        from cryptography.exceptions import InvalidTag
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM

        known: OrderedDict[tuple[str, str, str], Digests] = OrderedDict()
        if self._file is None or not self._file.exists():
            return known
        try:
            data = self._file.read_bytes()
            plain = AESGCM(self._secret()).decrypt(data[:_NONCE_BYTES], data[_NONCE_BYTES:], _FORM)
        except (OSError, ValueError, InvalidTag) as problem:
            log.warning(
                "cannot read the password cache '%s' (%s): each account must log in once over TLS before it can log in "
                "without TLS",
                self._file,
                problem,
            )
            return known
        for user, host, stored, sha2, native in json.loads(plain):
            known[user, host, stored] = Digests(bytes.fromhex(sha2), bytes.fromhex(native))
        return known

    def _write(self, file: Path, known: OrderedDict[tuple[str, str, str], Digests]) -> None:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM

        plain = json.dumps([[*key, digests.sha2.hex(), digests.native.hex()] for key, digests in known.items()]).encode()
        nonce = os.urandom(_NONCE_BYTES)
        try:
            write_private(file, nonce + AESGCM(self._secret()).encrypt(nonce, plain, _FORM))
        except OSError as problem:
            log.warning("cannot write the password cache '%s': %s", file, problem)
