"""HTTP routing table."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

from fauna.access.hosts import LOCALHOST
from fauna.errors import error
from fauna.metrics.endpoints import METRICS, PATHS, Monitor
from fauna.web.change_stream import ChangeStreams, Channel
from fauna.web.console_routes import ConsoleRoutes
from fauna.web.login import Logins
from fauna.web.messages import HttpError, Request, Response, refuse_cross_site
from fauna.web.query import Queries

Handler = Callable[[Request, Channel], Awaitable[Response | None]]

_READ: Final = ("GET", "HEAD")


class App:
    """The request router. A handler returns a response, or None if it has streamed one through the channel."""

    def __init__(
        self, logins: Logins, streams: ChangeStreams, queries: Queries | None = None, monitor: Monitor | None = None,
        console: ConsoleRoutes | None = None,
    ) -> None:  # fmt: skip
        self._console = console
        self._logins = logins
        self._streams = streams
        self._queries = queries
        self._monitor = monitor or Monitor()
        self._routes: dict[str, tuple[tuple[str, ...], Handler]] = {
            **dict.fromkeys(PATHS, (_READ, self._monitoring)),
            "/changes": (("GET",), self._changes),
        }
        if queries is not None:
            self._routes["/query"] = (("POST",), self._query)

    async def answer(self, request: Request, channel: Channel) -> Response | None:
        """Route a request to its handler; raise HttpError or SqlError if it fails."""
        if request.path not in self._routes:
            if self._console is not None:
                return await self._console.answer(request, channel)
            raise HttpError(404, error("UNKNOWN_ERROR", "no such endpoint"))
        methods, handler = self._routes[request.path]
        if request.method not in methods:
            allowed = ", ".join(methods)
            raise HttpError(405, error("UNKNOWN_ERROR", f"method not allowed; use {allowed}"), ("Allow", allowed))
        return await handler(request, channel)

    async def _monitoring(self, request: Request, channel: Channel) -> Response:
        """Answer a health check, which needs no login, or a scrape, which needs one unless it comes from this machine."""
        if request.path == METRICS and request.peer_host != LOCALHOST:
            await self._logins.user(request)
        return Response(*self._monitor.answer(request.path))

    async def _changes(self, request: Request, channel: Channel) -> None:
        user = await self._logins.user(request)
        self._logins.came(user, request)
        must_read = partial(self._logins.admission.must_read_changes, user, request.peer_host)
        await self._streams.serve(request, channel, user, must_read)

    async def _query(self, request: Request, channel: Channel) -> None:
        assert self._queries is not None
        refuse_cross_site(request)
        await self._queries.serve(await self._logins.user(request), request, channel)

    async def admit(self, request: Request) -> bool:
        """Return whether a long body may follow: only for SQL and uploads, after authentication. Raise as `answer` does."""
        if request.path not in self._routes and self._console is not None:
            return await self._console.admit(request)
        if request.path != "/query" or self._queries is None:
            return False
        refuse_cross_site(request)
        await self._logins.user(request)
        return True
