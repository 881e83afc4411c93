"""Authentication exchanges of `caching_sha2_password` and `mysql_native_password`.

https://dev.mysql.com/doc/dev/mysql-server/latest/page_caching_sha2_authentication_exchanges.html
https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_connection_phase_authentication_methods_native_password_authentication.html

An exchange is a generator that yields steps (`Send` a packet and await the reply, `SendOnly` the client something, run a slow
`Verify` in a worker thread) and returns whether the client is authenticated. It uses no socket and no thread, so every path
can be tested without them.

An unknown user goes through the same exchange against a decoy account, with the same packets and the same 5,000 hash rounds,
so that neither the reply nor its timing reveals whether the user exists.
"""

from __future__ import annotations

import hashlib
import hmac
from collections.abc import Callable, Generator
from dataclasses import dataclass
from operator import xor
from typing import Any, Final

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from fauna.access.login_delays import LoginDelays
from fauna.access.password_cache import Digests, PasswordCache
from fauna.access.passwords import (
    CACHING_SHA2_PASSWORD,
    MYSQL_NATIVE_PASSWORD,
    PASSWORD_BYTES_MAX,
    PLUGINS,
    decoy_password,
    is_stored_password,
    verify_password,
)
from fauna.errors import error
from fauna.wire.backend import Account

_REQUEST_PUBLIC_KEY: Final = b"\x02"
_FAST_AUTH_SUCCESS: Final = b"\x01\x03"
_PERFORM_FULL_AUTHENTICATION: Final = b"\x01\x04"
_AUTH_MORE_DATA: Final = b"\x01"


# --- scrambles: the client's proof that it knows the password ---


def _xor(a: bytes, b: bytes) -> bytes:
    return bytes(map(xor, a, b, strict=False))


def native_matches(twice: bytes, response: bytes, nonce: bytes) -> bool:
    """Check that response = SHA1(password) XOR SHA1(nonce + twice), where `twice` is SHA1(SHA1(password))."""
    if len(response) != 20:
        return False
    once = _xor(response, hashlib.sha1(nonce + twice).digest())
    return hmac.compare_digest(hashlib.sha1(once).digest(), twice)


def caching_sha2_matches(digest: bytes, response: bytes, nonce: bytes) -> bool:
    """Check that response = SHA256(password) XOR SHA256(digest + nonce), where `digest` is SHA256(SHA256(password))."""
    if len(response) != 32:
        return False
    once = _xor(response, hashlib.sha256(digest + nonce).digest())
    return hmac.compare_digest(hashlib.sha256(once).digest(), digest)


# --- the exchange ----------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Send:
    """An exchange step: send this payload, and resume with the client's reply."""

    payload: bytes


@dataclass(frozen=True, slots=True)
class SendOnly:
    """An exchange step: send this payload, and resume at once with None."""

    payload: bytes


@dataclass(frozen=True, slots=True)
class Verify:
    """An exchange step: run this check in a worker thread (it takes milliseconds), and resume with its result."""

    check: Callable[[], bool]


@dataclass(frozen=True, slots=True)
class Wait:
    """An exchange step: resume with None after this delay."""

    seconds: float


Exchange = Generator[Send | SendOnly | Verify | Wait, Any, bool]


@dataclass(slots=True)
class Attempt:
    """A login attempt, starting from the client's first response.

    password_sent  selects YES or NO in error 1045
    account        the matched account's user and host, once known
    waited_s       the delay imposed before the password was checked
    """

    user: str
    host: str
    plugin: str
    response: bytes
    nonce: bytes
    can_switch: bool
    secure: bool
    password_sent: bool = False
    account: tuple[str, str] | None = None
    waited_s: float = 0.0


@dataclass(frozen=True, slots=True)
class _Decoy:
    user: str
    host: str
    plugin: str
    authentication_string: str

    @property
    def passwords(self) -> tuple[str, ...]:
        return (self.authentication_string,)


class Authenticator:
    """The authenticator, which checks logins against the account store.

    `account` looks up an account. `default_plugin` is announced in the handshake and used for unknown users. Each correct
    cleartext password is cached in `known`. After that, the account's clients can log in with a scramble alone, including
    those that support only mysql_native_password or refuse to send a password without TLS.
    """

    def __init__(
        self,
        account: Callable[[str, str], Account | None],
        rsa_key: rsa.RSAPrivateKey,
        default_plugin: str,
        known: PasswordCache | None = None,
        delays: LoginDelays | None = None,
    ) -> None:
        self._account = account
        self._rsa_key = rsa_key
        self.public_key_pem = rsa_key.public_key().public_bytes(
            serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
        )
        self.default_plugin = default_plugin
        self._decoy_string = decoy_password(default_plugin)
        self._slow_decoy_string = decoy_password(CACHING_SHA2_PASSWORD)
        self._known = known if known is not None else PasswordCache()
        self.delays = delays if delays is not None else LoginDelays()

    def exchange(self, attempt: Attempt) -> Exchange:
        """Run the exchange for one login, after a delay if earlier ones failed. Raise 1251 if the client is too old for the
        plugin.
        """
        user, host = attempt.user, attempt.host
        attempt.password_sent = attempt.response not in (b"", b"\0")
        wait_s = attempt.waited_s = self.delays.before(user, host)
        accepted: bool | None = None
        try:
            if wait_s:
                yield Wait(wait_s)
            accepted = yield from self._exchange(attempt)
            return accepted
        finally:
            self.delays.ended(user, host, accepted=accepted)

    def _exchange(self, attempt: Attempt) -> Exchange:
        account = self._account(attempt.user, attempt.host)
        if account is None or account.plugin not in PLUGINS:
            account = _Decoy(attempt.user, attempt.host, self.default_plugin, self._decoy_string)
        attempt.account = account.user, account.host
        if attempt.plugin != account.plugin:
            if attempt.plugin == MYSQL_NATIVE_PASSWORD and attempt.password_sent:
                if self._native(attempt, account):
                    return True
                if not attempt.can_switch and self._scramble_decides(account):
                    return False
            if not attempt.can_switch:
                raise error("NOT_SUPPORTED_AUTH_MODE")
            # The same nonce again, as MySQL and MariaDB send: in COM_CHANGE_USER libmariadb answers with the one it
            # has, whatever the request says.
            attempt.response = yield Send(auth_switch_request(account.plugin, attempt.nonce))
            attempt.password_sent = attempt.response not in (b"", b"\0")
        if not attempt.password_sent:
            return not account.authentication_string
        if account.plugin == MYSQL_NATIVE_PASSWORD:
            return self._native(attempt, account)
        return (yield from self._caching_sha2(attempt, account))

    def _native(self, attempt: Attempt, account: Account) -> bool:
        """Return whether the response is the scramble of one of the account's passwords, as far as that can be determined."""
        for stored, digests in zip(account.passwords, self._known.each_of(account), strict=True):
            twice = digests.native if digests is not None else b""
            if is_stored_password(MYSQL_NATIVE_PASSWORD, stored):
                twice = bytes.fromhex(stored[1:])
            if twice and native_matches(twice, attempt.response, attempt.nonce):
                return True
        return False

    def remembers(self, user: str, host: str, password: str) -> bool | None:
        """Check a cleartext password against the cache in microseconds. None means that it is not cached: use `verify_clear`."""
        if not password or len(password.encode()) > PASSWORD_BYTES_MAX:
            return False
        account = self._account(user, host)
        if account is None:
            return False if len(self._known) else None  # respond as existing accounts do
        known, given = self._known.each_of(account), Digests.of(password)
        if any(each is not None and hmac.compare_digest(each.sha2, given.sha2) for each in known):
            return True
        return None if None in known else False

    def verify_clear(self, user: str, host: str, password: str) -> bool:
        """Return whether a cleartext password is the account's; an empty one never is.

        This takes milliseconds, so call it in a thread. It takes as long for a missing account as for a wrong password.
        """
        if not password or len(password.encode()) > PASSWORD_BYTES_MAX:
            return False
        account = self._account(user, host)
        stored = account.authentication_string if account is not None else ""
        if account is not None and stored and self._is(account, password):
            return True
        if not stored.startswith("$"):  # timing must not reveal a fast hash or a missing account
            verify_password(self._slow_decoy_string, password)
        return False

    def _is(self, account: Account, password: str) -> bool:
        for stored in account.passwords:
            if verify_password(stored, password):
                if not isinstance(account, _Decoy):
                    self._known.remember(account, password, stored)
                return True
        return False

    def _caching_sha2(self, attempt: Attempt, account: Account) -> Exchange:
        known = [each for each in self._known.each_of(account) if each is not None]
        if any(caching_sha2_matches(each.sha2, attempt.response, attempt.nonce) for each in known):
            yield SendOnly(_FAST_AUTH_SUCCESS)
            return True
        if self._scramble_decides(account):
            return False  # fail now, so that a client that will not send its password without TLS also gets 1045
        answer: bytes = yield Send(_PERFORM_FULL_AUTHENTICATION)
        if answer == _REQUEST_PUBLIC_KEY:  # some clients ask for it on a Unix socket too
            attempt.secure = False
            answer = yield Send(_AUTH_MORE_DATA + self.public_key_pem)
        ok: bool = yield Verify(lambda: self._verify(account, answer, attempt))
        return ok

    def _scramble_decides(self, account: Account) -> bool:
        """Return whether a mismatched scramble proves a wrong password. A missing account behaves like the existing ones."""
        return None not in self._known.each_of(account) or isinstance(account, _Decoy) and len(self._known) > 0

    def _verify(self, account: Account, answer: bytes, attempt: Attempt) -> bool:
        password = self._plain_password(answer, attempt)
        return password is not None and self._is(account, password)

    def _plain_password(self, answer: bytes, attempt: Attempt) -> str | None:
        """Return the NUL-terminated password, sent in clear over TLS and otherwise encrypted with our public key and the
        nonce.
        """
        if not attempt.secure:
            try:
                answer = self._rsa_key.decrypt(answer, padding.OAEP(padding.MGF1(hashes.SHA1()), hashes.SHA1(), None))
            except ValueError:
                return None
            nonce = attempt.nonce
            answer = _xor(answer, nonce * (len(answer) // len(nonce) + 1))
        password = answer[:-1] if answer.endswith(b"\0") else answer
        if len(password) > PASSWORD_BYTES_MAX:
            return None
        try:
            return password.decode()
        except UnicodeDecodeError:
            return None


def auth_switch_request(plugin: str, nonce: bytes) -> bytes:
    """Build an AuthSwitchRequest, which restarts authentication with this plugin and nonce."""
    return b"\xfe" + plugin.encode() + b"\0" + nonce + b"\0"
