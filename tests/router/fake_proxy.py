"""A stand-in for an agent: it logs in to one MariaDB server over TCP, and leaves the connection to the proxy's own sessions."""

from __future__ import annotations

import asyncio
import json
import socket
import ssl
from typing import Any, cast

import pymysql
from pymysql._auth import scramble_native_password

from fauna.access.passwords import MYSQL_NATIVE_PASSWORD
from fauna.cluster.failover.fence import FenceState
from fauna.cluster.proxy.protocol import GREETING
from fauna.cluster.proxy.sessions import ProxySessions
from fauna.cluster.proxy.tls_connection import accepted
from fauna.wire.framing import frame

CLIENT_LONG_PASSWORD = 1
ALWAYS = 1 << 9 | 1 << 13 | 1 << 15 | 1 << 16 | 1 << 17 | 1 << 18 | 1 << 19 | 1 << 21


class TestBackend:
    """A proxy whose fence is always open.

    server          host, port, user and password of MariaDB
    open            it admits connections
    silent          it does not answer greetings, as if its machine were gone
    """

    __test__ = False

    def __init__(self, server: tuple[str, int, str, str], tls: ssl.SSLContext | None = None) -> None:
        self.server = server
        self.open = True
        self.silent = False
        self.hellos: list[dict[str, Any]] = []
        fence_state = FenceState()
        fence_state.open_for(1, 0, is_primary=True, until_s=float("inf"))
        self.sessions = ProxySessions(fence_state, lambda connection: asyncio.to_thread(self._kill, connection))
        self._tls = tls

    async def listen(self, port: int = 0) -> int:
        def protocol() -> asyncio.Protocol:
            return accepted(_Greeting(self), self._tls) if self._tls else _Greeting(self)

        self._listening = await asyncio.get_running_loop().create_server(protocol, "127.0.0.1", port)
        return int(self._listening.sockets[0].getsockname()[1])

    def slam(self) -> None:
        """Close all connections and refuse new ones, as when the server dies."""
        self.open = False
        self.sessions.end()

    async def admit(self, client: asyncio.Transport, hello: dict[str, Any]) -> None:
        self.hellos.append(hello)
        if not self.open:
            client.write(json.dumps({"error": [1290, "HY000", "this server does not lead"]}).encode() + b"\n")
            client.close()
            return
        server, greeting = await asyncio.to_thread(self._log_in, int(hello.get("capabilities", 0)))
        session = await self.sessions.attach(server, greeting["connection"])
        session.start(client, json.dumps(greeting | GREETING).encode() + b"\n")

    def _kill(self, connection: int) -> None:
        host, port, user, password = self.server
        with pymysql.connect(host=host, port=port, user=user, password=password, ssl_disabled=True) as killer:
            try:
                killer.query(f"KILL QUERY {connection}")
            except pymysql.MySQLError as problem:
                assert problem.args[0] == 1094, problem

    def _log_in(self, wanted: int) -> tuple[socket.socket, dict[str, Any]]:
        host, port, user, password = self.server
        server = socket.create_connection((host, port))
        greeting = _packet(server)
        version, _, rest = greeting[1:].partition(b"\0")
        nonce = rest[4:12] + rest[31:43]
        there = int.from_bytes(rest[13:15] + rest[18:20], "little") | int.from_bytes(rest[27:31], "little") << 32
        capabilities = (wanted | ALWAYS) & there & ~CLIENT_LONG_PASSWORD
        answer = scramble_native_password(password.encode(), nonce)
        server.sendall(frame(
            (capabilities & 0xFFFFFFFF).to_bytes(4, "little") + (1 << 30).to_bytes(4, "little") + b"\x2d" + bytes(19)
            + (capabilities >> 32).to_bytes(4, "little") + user.encode() + b"\0" + bytes([len(answer)]) + answer
            + MYSQL_NATIVE_PASSWORD.encode() + b"\0", 1,
        ))  # fmt: skip
        reply = _packet(server)
        assert reply[0] == 0, reply
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return server, {
            "capabilities": capabilities, "connection": int.from_bytes(rest[:4], "little"), "version": version.decode(),
        }  # fmt: skip


class _Greeting(asyncio.Protocol):
    def __init__(self, backend: TestBackend) -> None:
        self._backend = backend
        self._silent = backend.silent
        self._line = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._line += data
        if b"\n" in data and not self._silent:
            self._admitting = asyncio.ensure_future(self._backend.admit(self._transport, json.loads(self._line)))


def _packet(server: socket.socket) -> bytes:
    head = server.recv(4, socket.MSG_WAITALL)
    return server.recv(int.from_bytes(head[:3], "little"), socket.MSG_WAITALL)
