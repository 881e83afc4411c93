"""An HTTP port: an ASGI application on uvicorn's protocol, in an event loop and a process that it does not own."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Callable
from email.utils import formatdate
from typing import Final, cast

from starlette.types import ASGIApp
from uvicorn import Config
from uvicorn.server import ServerState

from fauna.scheduler.ports import HTTPS_HINT, Port
from fauna.settings import Settings
from fauna.web.connection import NEVER_S, Connection

BACKLOG: Final = 128
SWEEP_S: Final = 1.0
_CLOSING_POLL_S: Final = 0.01


class Listener:
    """A port with its connections. `tls` returns the context for a new connection, or None for plain HTTP."""

    def __init__(self, settings: Settings, tls: Callable[[], ssl.SSLContext | None], app: ASGIApp) -> None:
        self.settings = settings
        self.port = settings.http_port
        self._tls = tls
        # Accounts are granted to hosts, so a client must not name its own address in a proxy's header.
        self._config = Config(
            app, http=Connection, ws="none", lifespan="off", proxy_headers=False, timeout_keep_alive=NEVER_S, log_config=None,
            log_level="error", access_log=False,
        )  # fmt: skip
        self._state = ServerState()
        self.connections = cast(set[Connection], self._state.connections)

    async def start(self, port: Port | None = None) -> None:
        """Start listening, on `port` if it is already bound. Return once clients are accepted."""
        self._listening = port or Port(self.settings.host, self.settings.http_port, " for HTTPS", HTTPS_HINT)
        await self._listening.listen(lambda: Connection(self._config, self._state, self.settings, self._tls()), BACKLOG)
        self.port = self._listening.number
        self._sweep()

    def _sweep(self) -> None:
        loop = asyncio.get_running_loop()
        self._sweep_timer = loop.call_later(SWEEP_S, self._sweep)
        self._state.default_headers = [(b"date", formatdate(usegmt=True).encode()), (b"x-content-type-options", b"nosniff")]
        for connection in list(self.connections):
            connection.sweep(loop.time())

    async def shutdown(self, grace_s: float = 2.0) -> None:
        """Stop accepting, end streams, let requests be answered for `grace_s`, then close every connection."""
        self._state.lame_duck = True
        self._listening.close()
        self._sweep_timer.cancel()
        loop = asyncio.get_running_loop()
        for close in (Connection.shutdown, Connection.abort):
            deadline = loop.time() + grace_s
            while self.connections:
                for connection in list(self.connections):
                    close(connection)
                await asyncio.sleep(_CLOSING_POLL_S)
                if loop.time() > deadline:
                    break
        for task in self._state.tasks:
            task.cancel()
        await asyncio.gather(*self._state.tasks, return_exceptions=True)
