"""What a client without TLS proves its password by, kept from one start to the next.

An account's row has a salted, slow hash.  It can check a password, and no scramble: for that a quick digest is needed, which
only the password itself gives.  So each time that one is seen in clear (it is set, or a client has sent it inside TLS or
encrypted) its digests are kept here, in memory and in a file of the data directory.

The file is sealed with a key that is made from the server's RSA key.  Neither is in a row, a block, a backup or a follower:
these have the slow hash alone, and so has whoever sees them.
"""

from __future__ import annotations

import hashlib
import json
import logging
import os
import threading
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from fauna.directories import write_private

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


@dataclass(frozen=True, slots=True)
class Digests:
    """sha2: SHA256(SHA256(password)), for caching_sha2_password; native: SHA1(SHA1(password)), for mysql_native_password."""

    sha2: bytes
    native: bytes

    @classmethod
    def of(cls, password: str) -> Digests:
        clear = password.encode()
        sha256, sha1 = hashlib.sha256, hashlib.sha1
        return cls(sha256(sha256(clear).digest()).digest(), sha1(sha1(clear).digest()).digest())


class PasswordCache:
    """The digests of at most 1,024 accounts, the ones seen last.  Safe to use from any thread.

    Each is kept under the stored hash that its password was verified with: a changed password is not known.
    """

    def __init__(self, file: Path | None = None, secret: Callable[[], bytes] = lambda: b"") -> None:
        """file: None keeps them in memory alone; secret: 32 bytes that the file is sealed with, asked for when it is needed."""
        self._file = file
        self._secret = secret
        self._changing = threading.Lock()
        self._digests: OrderedDict[tuple[str, str, str], Digests] | None = None if file is not None else OrderedDict()

    def __len__(self) -> int:
        return len(self._all())

    def of(self, account: Account) -> Digests | None:
        """Those of the account's present password, when it has been seen."""
        return self._all().get((account.user, account.host, account.authentication_string))

    def each_of(self, account: Account) -> list[Digests | None]:
        """Of all its passwords, in their order."""
        known = self._all()
        return [known.get((account.user, account.host, stored)) for stored in account.passwords]

    def remember(self, account: Account, password: str, stored: str = "") -> None:
        """`password` is the account's: on disk on return, if the disk takes it.  stored: which, if not the present."""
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
        """None of them when the file is missing or cannot be opened: passwords are then seen anew."""
        known: OrderedDict[tuple[str, str, str], Digests] = OrderedDict()
        if self._file is None or not self._file.exists():
            return known
        try:
            data = self._file.read_bytes()
            plain = AESGCM(self._secret()).decrypt(data[:_NONCE_BYTES], data[_NONCE_BYTES:], _FORM)
        except (OSError, ValueError, InvalidTag) as problem:
            log.warning("'%s' cannot be read (%s): clients without TLS wait for the first login inside it", self._file, problem)
            return known
        for user, host, stored, sha2, native in json.loads(plain):
            known[user, host, stored] = Digests(bytes.fromhex(sha2), bytes.fromhex(native))
        return known

    def _write(self, file: Path, known: OrderedDict[tuple[str, str, str], Digests]) -> None:
        plain = json.dumps([[*key, digests.sha2.hex(), digests.native.hex()] for key, digests in known.items()]).encode()
        nonce = os.urandom(_NONCE_BYTES)
        try:
            write_private(file, nonce + AESGCM(self._secret()).encrypt(nonce, plain, _FORM))
        except OSError as problem:
            log.warning("'%s' cannot be written: %s", file, problem)
