"""The monitoring port of a data node's agent: health checks and metrics over HTTPS, with the node's certificate.

It has its own thread, so a scrape delays neither the proxy nor the control loop. An agent has no accounts, so there is no login.
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
import threading
import time
from collections.abc import Iterator
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

import uvloop

from fauna.cluster.agent import Agent
from fauna.cluster.role_changes import KINDS
from fauna.cluster.tls import CERTIFICATE, KEY
from fauna.errors import StartError
from fauna.metrics.endpoints import LIVENESS, PATHS, UNAVAILABLE, Health, Monitor
from fauna.metrics.exposition import Metric, counter, gauge

_REQUEST_BYTES_MAX: Final = 8192
_REQUEST_S_MAX: Final = 10.0
_CLIENTS_MAX: Final = 32
_FRESH_S: Final = 0.25  # requests within this time share one look at the server


class AgentMonitor(Monitor):
    """The health and the metrics of a data node. The calls query its server, so they block."""

    role = "data"

    def __init__(self, agent: Agent) -> None:
        self._agent = agent
        self._lock = threading.Lock()
        self._status: tuple[float, dict[str, Any]] = float("-inf"), {}

    def _current(self) -> dict[str, Any]:
        with self._lock:
            if time.monotonic() > self._status[0] + _FRESH_S:
                status = self._agent.handlers.status()
                self._status = time.monotonic(), status
            return self._status[1]

    def health(self) -> Health:
        status = self._current()
        if status["mariadb"] is None:
            return Health(UNAVAILABLE, "the MariaDB server is not running or does not answer")
        return Health() if status["open"] else Health(UNAVAILABLE, "the node is neither the primary nor replicating from it")

    def metrics(self) -> Iterator[Metric]:
        status, changes = self._current(), self._agent.role_changes.counts
        yield gauge("node_server_up", "Whether the node's MariaDB server answers.", status["mariadb"] is not None)
        yield gauge("node_primary", "Whether the node is the primary.", status["role"] == "primary" and status["open"])
        yield gauge("node_reader", "Whether the node is a reader, which does not vote.", self._agent.node.member.reader)
        yield gauge("node_shard", "The number of the node's shard.", status["shard"])
        yield gauge("node_epoch", "The epoch in which the node last served clients.", status["epoch"])
        yield gauge("node_disk_free_bytes", "Free space on the disk of the node's data.", status["free_bytes"])
        yield counter("node_role_changes", "Role changes of the node.", {kind: changes.get(kind, 0) for kind in KINDS}, "kind")
        if status["lag_ms"] is not None:
            yield gauge("node_replication_lag_seconds", "Replication lag; absent while not replicating.", status["lag_ms"] / 1000)
        if (ledger := status.get("ledger")) is not None:
            yield gauge("node_ledger_up", "Whether the node's ledger is following the binlog.", not ledger["problem"])
            if "height" in ledger:
                yield gauge("node_ledger_lag_seconds", "How far the ledger is behind its server.", ledger["lag_ms"] / 1000)
                yield gauge("node_ledger_height", "The number of blocks in the node's chain.", ledger["height"])
                yield gauge("node_ledger_copying_tables", "Tables that wait for a copy to the chain.", ledger["copying"])


class MonitoringPort:
    """An HTTPS server for `metrics.endpoints`, with one request per connection. It runs until the process ends."""

    def __init__(self, monitor: Monitor, host: str, port: int, certificates: Path) -> None:
        """Start listening; raise StartError if the port is in use."""
        self._monitor = monitor
        self._clients = 0
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        tls.load_cert_chain(certificates / CERTIFICATE, certificates / KEY)
        loop = uvloop.new_event_loop()
        try:
            self._server = loop.run_until_complete(
                asyncio.start_server(self._serve, host, port, ssl=tls, ssl_handshake_timeout=2.0, limit=_REQUEST_BYTES_MAX)
            )
        except OSError as problem:
            raise StartError(f"cannot listen on {host}:{port} for HTTPS: {problem}", "choose another --http-port") from None
        threading.Thread(target=loop.run_forever, name="monitoring port", daemon=True).start()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._clients += 1
        try:
            with contextlib.suppress(OSError, EOFError, asyncio.LimitOverrunError):  # TimeoutError is an OSError
                async with asyncio.timeout(_REQUEST_S_MAX if self._clients <= _CLIENTS_MAX else 0):
                    writer.write(await self._response(await reader.readuntil(b"\r\n\r\n")))
                    await writer.drain()
        finally:
            self._clients -= 1
            writer.close()

    async def _response(self, request: bytes) -> bytes:
        method, _, target = request.decode("latin-1").partition(" ")
        path = target.partition(" ")[0].partition("?")[0]
        if path not in PATHS:
            status, body, content_type = 404, b"no such endpoint\n", "text/plain"
        elif method not in ("GET", "HEAD"):
            status, body, content_type = 405, b"method not allowed; use GET or HEAD\n", "text/plain"
        elif path == LIVENESS:  # it must not queue behind requests that wait for the server
            status, body, content_type = self._monitor.answer(path)
        else:
            status, body, content_type = await asyncio.to_thread(self._monitor.answer, path)
        head = (
            f"HTTP/1.1 {status} {HTTPStatus(status).phrase}\r\nContent-Type: {content_type}\r\nContent-Length: {len(body)}\r\n"
            "Allow: GET, HEAD\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n"
        )
        return head.encode() + (b"" if method == "HEAD" else body)
