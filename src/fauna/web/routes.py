"""The routes of a server's HTTPS port, other than the console's."""

from __future__ import annotations

from functools import partial

from starlette.responses import Response
from starlette.routing import Route

from fauna.access.hosts import LOCALHOST
from fauna.metrics.endpoints import METRICS, PATHS, Monitor
from fauna.settings import Settings
from fauna.web.application import route
from fauna.web.change_stream import ChangeStreams
from fauna.web.login import Logins
from fauna.web.messages import Request, refuse_cross_site, response
from fauna.web.query import Queries


def routes(settings: Settings, logins: Logins, streams: ChangeStreams, queries: Queries | None, monitor: Monitor) -> list[Route]:
    async def monitoring(path: str, request: Request) -> Response:
        """Answer a health check, which needs no login, or a scrape, which needs one unless it comes from this machine."""
        if path == METRICS and request.peer_host != LOCALHOST:
            await logins.user(request)
        return response(*monitor.answer(path))

    async def changes(request: Request) -> None:
        user = await logins.user(request)
        logins.came(user, request)
        await streams.serve(request, user, partial(logins.admission.must_read_changes, user, request.peer_host))

    async def query(request: Request) -> None:
        assert queries is not None
        refuse_cross_site(request)
        await queries.serve(await logins.user(request), request)

    async def query_limit(request: Request) -> int:
        refuse_cross_site(request)
        await logins.user(request)
        return settings.max_allowed_packet

    return [
        *([route("/query", ("POST",), query, query_limit)] if queries is not None else []),
        *(route(path, ("GET", "HEAD"), partial(monitoring, path)) for path in PATHS),
        route("/changes", ("GET",), changes),
    ]
