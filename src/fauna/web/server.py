"""The HTTPS port of a server or a query node."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

from fauna.access.server_keys import Keys
from fauna.metrics.endpoints import Monitor
from fauna.settings import Settings
from fauna.web.application import application
from fauna.web.change_stream import HEARTBEAT_S, ChangeStreams
from fauna.web.changes import ChangeSource
from fauna.web.console_routes import ConsoleRoutes
from fauna.web.listener import Listener
from fauna.web.login import Admission, Logins
from fauna.web.query import Queries
from fauna.web.routes import routes
from fauna.wire.auth import Authenticator

if TYPE_CHECKING:
    from fauna.web.api.app import Api


class Backend(Admission, Protocol):
    """The interface that the HTTPS front end needs from the server."""

    def change_source(self, user: str, host: str) -> ChangeSource | None:
        """Return the changes visible to this user, or None if there is no source. This runs on the event loop and must not
        block.
        """
        ...


class WebServer(Listener):
    """The HTTPS port of one server.

        server = WebServer(backend, settings, keys, authenticator)
        await server.start()                    # raises StartError if the port cannot be bound
        ...                                     # server.port is the actual port, also when 0 was requested
        await server.shutdown(grace_s=2)

    keys, authenticator  shared with the MySQL port: one certificate, one set of accounts
    queries              the handler of POST /query, if any
    monitor              the source of health checks and metrics
    api                  makes the API when it is first needed; without it there is no console
    tasks                background tasks that are cancelled at shutdown
    """

    def __init__(
        self, backend: Backend, settings: Settings, keys: Keys, authenticator: Authenticator, *,
        queries: Queries | None = None, monitor: Monitor | None = None, api: Callable[[Logins], Api] | None = None,
        heartbeat_s: float = HEARTBEAT_S,
    ) -> None:  # fmt: skip
        self._logins = Logins(authenticator, backend)
        self._console = ConsoleRoutes(lambda: api(self._logins)) if api is not None else None
        self.streams = ChangeStreams(backend.change_source, settings.change_streams_max, heartbeat_s=heartbeat_s)
        self.tasks: list[asyncio.Task[None]] = []
        app = application(routes(settings, self._logins, self.streams, queries, monitor or Monitor()), self._console)
        super().__init__(settings, lambda: keys.tls.context, app)

    async def shutdown(self, grace_s: float = 2.0) -> None:
        for task in self.tasks:
            task.cancel()
        await super().shutdown(grace_s)
        if self._console is not None:
            await self._console.close()
        for close in (self._logins.close, self.streams.close):
            await asyncio.get_running_loop().run_in_executor(None, close)
