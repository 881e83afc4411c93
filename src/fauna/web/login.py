"""Who sends a request: HTTP Basic (RFC 7617) over TLS, with the accounts of the MySQL port."""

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

VERIFY_THREADS: Final = 1  # password hashing is CPU: more threads would only take the loop's turn
WAITING_MAX: Final = 32  # logins whose password is still to be hashed
_CHALLENGE: Final = ("WWW-Authenticate", 'Basic realm="FaunaDB", charset="UTF-8"')


class Admission(Protocol):
    """look_up     what is to be awaited before an account is asked for
    must_admit  SqlError for who may not come in now, though he has proved who he is
    must_read_changes  SqlError for who may not read these tables now; none: all of them
    came, refused  somebody reads what no session does, or could not log in, and is told this"""

    def look_up(self, user: str, host: str) -> Coroutine[Any, Any, None] | None: ...
    def must_admit(self, client: ClientInfo) -> None: ...
    def must_read_changes(self, user: str, host: str, tables: Sequence[str]) -> None: ...
    def came(self, user: str, host: str) -> None: ...
    def refused(self, user: str, host: str, problem: SqlError) -> None: ...


class Logins:
    """Checks the credentials of requests.  For an account whose password was right before it costs no hashing and no thread."""

    def __init__(self, authenticator: Authenticator, admission: Admission) -> None:
        self.admission = admission
        self._authenticator = authenticator
        self._threads = ThreadPoolExecutor(VERIFY_THREADS, "fauna-web-auth")
        self._waiting = 0

    async def user(self, request: Request) -> str:
        """The user who sent `request`.  HttpError 401 for wrong or no credentials, 503 when too many wait to be checked."""
        credentials = read_credentials(request.headers.get("authorization", ""))
        if credentials is None:
            raise _denied("", request.peer_host, "NO")
        user, password = credentials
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
            await asyncio.sleep(delays.told_after(wait_s))
            raise refusal
        try:
            self.admission.must_admit(
                ClientInfo(
                    0, user, host, None, tls_version="TLS", tls_cipher=request.tls_cipher, tls_certificate=request.tls_certificate
                )
            )
        except SqlError as problem:
            self.admission.refused(user, host, problem)
            raise HttpError(403, problem) from None
        return user

    def came(self, user: str, request: Request) -> None:
        """He reads what no session does."""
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
        """Wait for the checks that run.  Blocks."""
        self._threads.shutdown(cancel_futures=True)


def read_credentials(header: str) -> tuple[str, str] | None:
    """User and password of an Authorization header; None when it is not a readable Basic one."""
    scheme, _, encoded = header.partition(" ")
    if scheme.lower() != "basic":
        return None
    try:
        user, colon, password = base64.b64decode(encoded.strip(), validate=True).decode().partition(":")
    except (binascii.Error, ValueError):
        return None
    return (user[:USER_CHARACTERS_MAX], password) if colon else None


def _denied(user: str, host: str, password_sent: str) -> HttpError:
    """The same whether the user exists or not."""
    return HttpError(401, error("ACCESS_DENIED", user, host, password_sent), _CHALLENGE)
