"""HTTP Basic authentication (RFC 7617) over TLS, with the accounts of the MySQL port."""

from __future__ import annotations

import asyncio
import base64
import binascii
from collections.abc import Coroutine, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, Final, Protocol

from fauna.access.acl import USER_CHARACTERS_MAX
from fauna.errors import SqlError, error
from fauna.session.client_info import ClientInfo
from fauna.web.messages import HttpError, Request
from fauna.wire.auth import Authenticator

VERIFY_THREADS: Final = 1  # hashing is CPU-bound: more threads would only compete with the loop
WAITING_MAX: Final = 32  # logins whose password is still to be hashed
_CHALLENGE: Final = ("WWW-Authenticate", 'Basic realm="FaunaDB", charset="UTF-8"')


class Admission(Protocol):
    """The admission checks and audit hooks that the HTTPS front end needs.

    look_up            returns a lookup to await before an account is requested
    must_admit         raises SqlError if an authenticated client may not connect now
    must_read_changes  raises SqlError if the user may not read these tables now (all tables if none is given)
    came, refused      audit a client that reads without a session, and a failed login
    """

    def look_up(self, user: str, host: str) -> Coroutine[Any, Any, None] | None: ...
    def must_admit(self, client: ClientInfo) -> None: ...
    def must_read_changes(self, user: str, host: str, tables: Sequence[str]) -> None: ...
    def came(self, user: str, host: str) -> None: ...
    def refused(self, user: str, host: str, problem: SqlError) -> None: ...


class Logins:
    """The credential check for requests. A password that was verified before needs no hashing and no thread."""

    def __init__(self, authenticator: Authenticator, admission: Admission) -> None:
        self.admission = admission
        self._authenticator = authenticator
        self._threads = ThreadPoolExecutor(VERIFY_THREADS, "fauna-web-auth")
        self._waiting = 0

    async def user(self, request: Request) -> str:
        """Return the authenticated user. Raise HttpError 401 for wrong or missing credentials, 503 if too many logins are
        queued.
        """
        credentials = read_credentials(request.headers.get("authorization", ""))
        if credentials is None:
            raise _denied("", request.peer_host, "NO")
        await self.verify(*credentials, request)
        return credentials[0]

    async def verify(self, user: str, password: str, request: Request) -> None:
        """Check a password and the account's admission rules; raise HttpError as `user` does."""
        host, delays = request.peer_host, self._authenticator.delays
        looking_up = self.admission.look_up(user, host)
        if looking_up is not None:
            await looking_up
        wait_s = delays.before(user, host)
        accepted: bool | None = None
        try:
            if wait_s:
                await asyncio.sleep(wait_s)
            accepted = await self._is_right(user, host, password)
        except SqlError as problem:  # the account is blocked
            raise HttpError(403, problem) from None
        finally:
            delays.ended(user, host, accepted=accepted)
        if not accepted:
            refusal = self._refused(user, host, "YES" if password else "NO")
            await asyncio.sleep(delays.refusal_delay_s(wait_s))
            raise refusal
        try:
            cipher, certificate = request.tls_cipher, request.tls_certificate
            version = "TLS" if cipher else ""
            self.admission.must_admit(
                ClientInfo(0, user, host, None, tls_version=version, tls_cipher=cipher, tls_certificate=certificate)
            )
        except SqlError as problem:
            self.admission.refused(user, host, problem)
            raise HttpError(403, problem) from None

    def came(self, user: str, request: Request) -> None:
        """Audit the connection of a user who reads without a session."""
        self.admission.came(user, request.peer_host)

    def _refused(self, user: str, host: str, password_sent: str) -> HttpError:
        denied = _denied(user, host, password_sent)
        self.admission.refused(user, host, denied.problem)
        return denied

    async def _is_right(self, user: str, host: str, password: str) -> bool:
        remembered = self._authenticator.remembers(user, host, password)
        if remembered is not None:
            return remembered
        if self._waiting >= WAITING_MAX:
            raise HttpError(503, error("CON_COUNT"), ("Retry-After", "1"))
        self._waiting += 1
        check = partial(self._authenticator.verify_clear, user, host, password)
        verdict = asyncio.get_running_loop().run_in_executor(self._threads, check)
        verdict.add_done_callback(self._checked)
        return await verdict

    def _checked(self, _: asyncio.Future[bool]) -> None:
        self._waiting -= 1

    def close(self) -> None:
        """Block until the running checks have finished."""
        self._threads.shutdown(cancel_futures=True)


def read_credentials(header: str) -> tuple[str, str] | None:
    """Return the user and password of an Authorization header, or None if it is not valid Basic authentication."""
    scheme, _, encoded = header.partition(" ")
    if scheme.lower() != "basic":
        return None
    try:
        user, colon, password = base64.b64decode(encoded.strip(), validate=True).decode().partition(":")
    except binascii.Error, ValueError:
        return None
    return (user[:USER_CHARACTERS_MAX], password) if colon else None


def _denied(user: str, host: str, password_sent: str) -> HttpError:
    """Return the 401 error, which is identical whether or not the user exists."""
    return HttpError(401, error("ACCESS_DENIED", user, host, password_sent), _CHALLENGE)
