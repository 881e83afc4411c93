"""The context of an API request, and the description of an operation."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

import msgspec

from fauna.settings import Settings
from fauna.web.api.deployment import Cells, Deployment, Value
from fauna.web.api.logins import Cookies, Login, OneTimeToken
from fauna.web.api.sessions import Sessions
from fauna.web.messages import Request

# HTTP statuses by MySQL error number; any other error is 400. Only a failed login is 401.
_STATUSES: Final = {
    **dict.fromkeys((1044, 1045, 1142, 1143, 1227, 1370, 1410, 1820, 4151), 403),
    **dict.fromkeys((1049, 1146), 404),
    **dict.fromkeys((1020, 1062, 1205, 1213), 409),
    **dict.fromkeys((1203, 1226), 429),
    **dict.fromkeys((1040, 1053, 2002, 2003, 2013), 503),
}


def status_of(errno: int) -> int:
    return _STATUSES.get(errno, 400)


def encoded(document: object) -> bytes:
    try:
        return msgspec.json.encode(document)
    except UnicodeEncodeError:  # a lone surrogate stands for a byte that is invalid in its character set
        return json.dumps(msgspec.to_builtins(document), ensure_ascii=False).encode("utf-8", "replace")


@dataclass(slots=True)
class Services:
    """The state that all requests share.

    link        the one-time token of `faunadb console`, if this is that command
    logged_out  called after a logout
    streams     the login of each open event stream, by the stream's id
    """

    deployment: Deployment
    settings: Settings
    sessions: Sessions
    cookie_name: str
    link: OneTimeToken | None
    logged_out: Callable[[], None]
    cookies: Cookies = field(default_factory=Cookies)
    streams: dict[str, Login] = field(default_factory=dict)


@dataclass(slots=True)
class Call:
    """One request. A handler may change `status` and `cookie`.

    id      the last variable part of the path
    given   the decoded body or query string
    cookie  the new value of the login's cookie; an empty one deletes it
    """

    services: Services
    request: Request
    found_login: Login | None
    id: str
    given: Any
    status: int
    cookie: str | None = None

    @property
    def login(self) -> Login:
        assert self.found_login is not None
        return self.found_login

    @property
    def ending(self) -> asyncio.Event:
        return self.request.ending

    async def confirm_login(self) -> None:
        """Raise SqlError if the login is no longer valid. This is due before using a session of an earlier request."""
        await self.services.deployment.confirm(self.login.identity)
        self.services.deployment.check(self.login.identity)

    async def rows(self, sql: str, *params: Value) -> Sequence[Cells]:
        """Run a statement as the account, in a session of its own."""
        async with self.services.sessions.temporary(self.login, self.request) as session:
            return await session.call(lambda runner: runner.rows(sql, params), self.ending)


@dataclass(frozen=True, slots=True)
class Operation:
    """An operation. Its summary is the handler's docstring.

    handler  returns the response document, or None after streaming the response
    answer   the type of that document; None for an event stream
    body     the type of the JSON body; `bytes` for a file
    query    the type that describes the query string
    public   no login is needed
    large    the body may be as long as max_allowed_packet
    """

    method: str
    path: str
    handler: Callable[[Call], Awaitable[object]]
    answer: Any
    body: Any = None
    query: Any = None
    status: int = 200
    public: bool = False
    large: bool = False
