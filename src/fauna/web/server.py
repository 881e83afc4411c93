"""The HTTPS listener: connection limit, timeout sweep and graceful shutdown."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, Final, Protocol

from fauna.access.server_keys import Keys
from fauna.metrics.endpoints import Monitor
from fauna.serving.ports import HTTPS_HINT, Port
from fauna.settings import Settings
from fauna.web.change_stream import HEARTBEAT_S, ChangeStreams
from fauna.web.changes import ChangeSource
from fauna.web.connection import Connection, Routes
from fauna.web.console_routes import ConsoleRoutes
from fauna.web.login import Admission, Logins
from fauna.web.query import Queries
from fauna.web.routes import App
from fauna.wire.auth import Authenticator

if TYPE_CHECKING:
    from fauna.web.api.app import Api

log = logging.getLogger("fauna")

BACKLOG: Final = 128
SWEEP_S: Final = 1.0


class Backend(Admission, Protocol):
    """The interface that the HTTPS front end needs from the server."""

    def change_source(self, user: str, host: str) -> ChangeSource | None:
        """Return the changes visible to this user, or None if there is no source. This runs on the event loop and must not
        block.
        """
        ...


class Listener:
    """An HTTP port with its connections. Without `keys` it speaks plain HTTP."""

    def __init__(self, settings: Settings, keys: Keys | None, app: Routes) -> None:
        self.settings = settings
        self.keys = keys
        self.app = app
        self.port = settings.http_port
        self.loop: asyncio.AbstractEventLoop
        self._connections: set[Connection] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._emptied = asyncio.Event()
        self._listening: Port | None = None
        self._sweep_timer: asyncio.TimerHandle | None = None
        self._shutting_down = False

    @property
    def connection_count(self) -> int:
        return len(self._connections)

    async def start(self, port: Port | None = None) -> None:
        """Start listening, on `port` if it is already bound. Return once clients are accepted."""
        self.loop = asyncio.get_running_loop()
        self._listening = port or Port(self.settings.host, self.settings.http_port, " for HTTPS", HTTPS_HINT)
        await self._listening.listen(lambda: Connection(self), BACKLOG)
        self.port = self._listening.number
        self._sweep_timer = self.loop.call_later(SWEEP_S, self._sweep)

    async def shutdown(self, grace_s: float = 2.0) -> None:
        """Stop accepting, end streams, let requests be answered for `grace_s`, then close every connection."""
        self._shutting_down = True
        if self._listening is not None:
            self._listening.close()
        for connection in list(self._connections):
            connection.finish()
        await self._until_empty(grace_s)
        for connection in list(self._connections):
            connection.abort()
        await self._until_empty(grace_s)
        if self._sweep_timer is not None:
            self._sweep_timer.cancel()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _until_empty(self, seconds: float) -> None:
        if self._connections:
            self._emptied.clear()
            try:
                async with asyncio.timeout(seconds):
                    await self._emptied.wait()
            except TimeoutError:
                pass

    # --- for its connections ---------------------------------------------------------------------------------------

    def admit(self, connection: Connection) -> bool:
        """Register a new connection; return False if it exceeds the limit."""
        if self._shutting_down or len(self._connections) >= self.settings.http_connections_max:
            return False
        self._connections.add(connection)
        return True

    def forget(self, connection: Connection) -> None:
        self._connections.discard(connection)
        if not self._connections:
            self._emptied.set()

    def start_task(self, answer: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = self.loop.create_task(answer)
        self._tasks.add(task)  # the loop itself keeps no reference to it
        task.add_done_callback(self._tasks.discard)
        return task

    def _sweep(self) -> None:
        now = self.loop.time()
        for connection in list(self._connections):
            try:
                connection.sweep(now)
            except Exception:  # noqa: BLE001 (logged)
                log.exception("the timeout check of a connection failed")
                connection.abort()
        self._sweep_timer = self.loop.call_later(SWEEP_S, self._sweep)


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
        super().__init__(settings, keys, App(self._logins, self.streams, queries, monitor, self._console))

    async def shutdown(self, grace_s: float = 2.0) -> None:
        for task in self.tasks:
            task.cancel()
        await super().shutdown(grace_s)
        if self._console is not None:
            await self._console.close()
        for close in (self._logins.close, self.streams.close):
            await asyncio.get_running_loop().run_in_executor(None, close)
