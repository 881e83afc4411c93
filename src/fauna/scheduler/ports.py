"""The ports of a server, which are bound at startup and listened on once the server is ready."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final, NoReturn

from fauna.errors import StartError
from fauna.settings import Settings

MYSQL_HINT: Final = "choose another port with --port"
HTTPS_HINT: Final = "choose another port with --http-port, or disable HTTPS with --http off"


class Port:
    """A bound port, which accepts no clients before `listen`. The constructor raises StartError if it is in use.

    number  the actual port number, also when 0 was requested
    """

    def __init__(self, host: str, port: int, purpose: str = "", hint: str = MYSQL_HINT) -> None:
        self._sockets: list[socket.socket] = []
        self._servers: list[asyncio.Server] = []
        self._where, self._hint = f"{host}:{port}{purpose}", hint
        try:
            found = socket.getaddrinfo(host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
            for family, _, _, _, address in dict.fromkeys(found):
                self._bind(family, address)
        except OSError as problem:
            self._fail(problem)
        self.number = int(self._sockets[0].getsockname()[1])

    def _fail(self, problem: OSError) -> NoReturn:
        self.close()
        raise StartError(f"cannot listen on {self._where}: {problem.strerror or problem}", self._hint) from None

    def _bind(self, family: int, address: tuple[object, ...]) -> None:
        bound = socket.socket(family, socket.SOCK_STREAM)
        self._sockets.append(bound)
        bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if family == socket.AF_INET6:
            bound.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        bound.bind(address)

    async def listen(self, accept: Callable[[], asyncio.BaseProtocol], backlog: int) -> None:
        """Start accepting clients; `accept` creates the protocol object for each.

        Raise StartError if another process has bound the port too and listens first.  uvloop would hide that error."""
        try:
            for bound in self._sockets:
                bound.listen(backlog)
        except OSError as problem:
            self._fail(problem)
        loop = asyncio.get_running_loop()
        self._servers = [await loop.create_server(accept, sock=bound, backlog=backlog) for bound in self._sockets]

    def close(self) -> None:
        """Stop accepting clients and release the port. Repeated calls do nothing."""
        for server in self._servers:
            server.close()
        for bound in self._sockets:
            bound.close()


@dataclass(frozen=True, slots=True)
class Ports:
    """The ports of one server; `https` is None if HTTPS is disabled."""

    mysql: Port
    https: Port | None

    @classmethod
    def take(cls, settings: Settings) -> Ports:
        if settings.http and settings.port == settings.http_port != 0:  # both binds would succeed, because neither listens yet
            raise StartError(f"port and http_port are both {settings.port}", HTTPS_HINT)
        mysql = Port(settings.host, settings.port)
        try:
            return cls(mysql, Port(settings.host, settings.http_port, " for HTTPS", HTTPS_HINT) if settings.http else None)
        except BaseException:
            mysql.close()
            raise

    def close(self) -> None:
        self.mysql.close()
        if self.https is not None:
            self.https.close()


def host_of(transport: asyncio.BaseTransport) -> str:
    """Return the client's host: 'localhost' for a loopback address, otherwise the numeric address."""
    peer = transport.get_extra_info("peername")
    host = str(peer[0]) if isinstance(peer, tuple) and peer else "localhost"
    return "localhost" if host in ("127.0.0.1", "::1", "::ffff:127.0.0.1") else host


def advertised_address(host: str, port: int, peers: Iterable[tuple[str, int]]) -> str:
    """Return the host:port at which others reach a listener. For a wildcard, that is the local address of a route to a peer."""
    if host in ("", "0.0.0.0", "::"):
        family = {"0.0.0.0": socket.AF_INET, "::": socket.AF_INET6}.get(host, socket.AF_UNSPEC)
        host = next(filter(None, (_source_address(peer, family) for peer in peers)), socket.gethostname())
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _source_address(peer: tuple[str, int], family: int) -> str:
    """Return the local address of the route to a peer, or "". Connecting a datagram socket sends nothing."""
    with contextlib.suppress(OSError):
        found, kind, _, _, address = socket.getaddrinfo(*peer, family, socket.SOCK_DGRAM)[0]
        with socket.socket(found, kind) as probe:
            probe.connect(address)
            return str(probe.getsockname()[0])
    return ""
