"""Browser logins, the one-time link of `faunadb console`, and the rate limit."""

from __future__ import annotations

import hashlib
import hmac
import math
import secrets
import time
from collections.abc import Hashable
from dataclasses import dataclass
from typing import Final

from fauna.bounded_cache import BoundedCache
from fauna.errors import error
from fauna.web.api.deployment import Identity
from fauna.web.messages import HttpError

IDLE_S_MAX: Final = 12 * 3600
LOGINS_MAX: Final = 10_000
ACCOUNT_LOGINS_MAX: Final = 100
BURST_S: Final = 5  # a client may use this many seconds of its rate at once
_RATES_MAX: Final = 10_000


@dataclass(slots=True, eq=False)
class Login:
    """An authenticated client. A request with a token or a password makes a new one, which has no `cookie`.

    cookie  the hash of the cookie
    """

    identity: Identity
    cookie: bytes = b""
    csrf: str = ""
    used_s: float = 0.0
    ended: bool = False

    @property
    def owner(self) -> Hashable:
        """Return the key under which the client's sessions and event streams are found again."""
        return self.cookie or self.identity


class Cookies:
    """The logins of browsers. When a limit is reached, the oldest login ends."""

    def __init__(self) -> None:
        self._logins: dict[bytes, Login] = {}

    def begin(self, identity: Identity) -> tuple[Login, str]:
        """Return a new login and the value of its cookie."""
        own = [each for each in self._logins.values() if each.identity.account == identity.account]
        if len(own) >= ACCOUNT_LOGINS_MAX:
            self.end(min(own, key=lambda each: each.used_s))
        elif len(self._logins) >= LOGINS_MAX:
            self.end(min(self._logins.values(), key=lambda each: each.used_s))
        value = secrets.token_urlsafe(32)
        login = Login(identity, _hashed(value), secrets.token_urlsafe(24), time.monotonic())
        self._logins[login.cookie] = login
        return login, value

    def find(self, value: str) -> Login | None:
        login, now_s = self._logins.get(_hashed(value)), time.monotonic()
        if login is None:
            return None
        if now_s - login.used_s > IDLE_S_MAX:
            self.end(login)
            return None
        login.used_s = now_s
        return login

    def end(self, login: Login) -> None:
        login.ended = True
        self._logins.pop(login.cookie, None)


def _hashed(value: str) -> bytes:
    return hashlib.sha256(value.encode("utf-8", "replace")).digest()


def is_same(secret: str, given: str) -> bool:
    """Compare with a secret in constant time. An empty secret matches nothing."""
    return bool(secret) and hmac.compare_digest(_hashed(secret), _hashed(given))


class OneTimeToken:
    """The token in the link that `faunadb console` prints. Only the latest one is valid, and only once."""

    def __init__(self) -> None:
        self._token = ""

    def renew(self) -> str:
        self._token = secrets.token_urlsafe(24)
        return self._token

    def redeem(self, given: str) -> bool:
        if not is_same(self._token, given):
            return False
        self._token = ""
        return True


class RateLimit:
    """A token bucket for each key. A rate of 0 means no limit."""

    def __init__(self, per_s: int) -> None:
        self._per_s = per_s
        self._buckets: BoundedCache[Hashable, list[float]] = BoundedCache(_RATES_MAX)

    def take(self, key: Hashable, user: str) -> None:
        """Count a request; raise HttpError 429 if it exceeds the rate."""
        if not self._per_s:
            return
        now_s, full = time.monotonic(), float(self._per_s * BURST_S)
        bucket = self._buckets.get(key)
        if bucket is None:
            bucket = [full, now_s]
            self._buckets.put(key, bucket)
        bucket[:] = min(full, bucket[0] + (now_s - bucket[1]) * self._per_s), now_s
        if bucket[0] < 1:
            problem = error("USER_LIMIT_REACHED", user, "api_requests_per_s", self._per_s)
            raise HttpError(429, problem, ("Retry-After", str(math.ceil((1 - bucket[0]) / self._per_s))))
        bucket[0] -= 1
