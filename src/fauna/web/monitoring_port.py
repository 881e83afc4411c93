"""The monitoring port of a data node's agent: health checks and metrics over HTTPS, with the node's certificate.

It has its own thread, so a scrape delays neither the proxy nor the control loop. An agent has no accounts, so there is no login.
"""

from __future__ import annotations

import asyncio
import ssl
import threading
from pathlib import Path
from typing import Final

import uvloop
from starlette.responses import Response

from fauna.cluster.tls import CERTIFICATE, KEY
from fauna.metrics.endpoints import LIVENESS, PATHS, Monitor
from fauna.scheduler.ports import Port
from fauna.settings import Settings
from fauna.web.application import application, route
from fauna.web.listener import Listener
from fauna.web.messages import Request, response

_LIMITS: Final = Settings(http_connections_max=32, connect_timeout=10, net_write_timeout=10)


def serve_monitor(monitor: Monitor, host: str, port: int, certificates: Path) -> None:
    """Serve a monitor whose calls block, until the process ends. Raise StartError if the port is in use."""

    async def answer(request: Request) -> Response:
        path = request.scope["route"].path
        # Liveness must not queue behind requests that wait for the server.
        return response(*(monitor.answer(path) if path == LIVENESS else await asyncio.to_thread(monitor.answer, path)))

    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(certificates / CERTIFICATE, certificates / KEY)
    listener = Listener(_LIMITS, lambda: tls, application([route(path, ("GET", "HEAD"), answer) for path in PATHS]))
    loop = uvloop.new_event_loop()
    loop.run_until_complete(listener.start(Port(host, port, " for HTTPS", "choose another --http-port")))
    threading.Thread(target=loop.run_forever, name="monitoring port", daemon=True).start()
