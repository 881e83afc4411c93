"""The ports of a server, which are bound at startup and listened on once the server is ready."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import os
import socket
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NoReturn

from fauna.errors import StartError
from fauna.settings import Settings

MYSQL_HINT: Final = "choose another port with --port"
SOCKET_HINT: Final = "give --socket a new file in an existing directory, with a path of at most 100 bytes"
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


class SocketFile:
    """A bound Unix socket, with the methods of Port.  path: its file, if that is to be removed with it."""

    number = 0

    def __init__(self, bound: socket.socket, path: str = "") -> None:
        self._socket, self._path = bound, path
        self._server: asyncio.Server | None = None

    @classmethod
    def take(cls, path: str) -> SocketFile:
        """Bind a socket for all local users, as a loopback port is. It replaces one that a killed server has left."""
        bound = socket.socket(socket.AF_UNIX)
        try:
            with socket.socket(socket.AF_UNIX) as probe:
                probe.setblocking(False)
                if Path(path).is_socket() and probe.connect_ex(path) == errno.ECONNREFUSED:
                    os.unlink(path)
            bound.bind(path)
            bound.listen()  # or else a second server would take it for a leftover
            os.chmod(path, 0o666)
        except OSError as problem:
            bound.close()
            raise StartError(f"cannot listen on '{path}': {problem.strerror or problem}", SOCKET_HINT) from None
        return cls(bound, os.path.abspath(path))

    async def listen(self, accept: Callable[[], asyncio.BaseProtocol], backlog: int) -> None:
        loop = asyncio.get_running_loop()
        self._server = await loop.create_unix_server(accept, sock=self._socket, backlog=backlog)

    def close(self) -> None:
        if self._server is not None:
            self._server.close()
        self._socket.close()
        path, self._path = self._path, ""
        if path:
            Path(path).unlink(missing_ok=True)


@dataclass(frozen=True, slots=True)
class Ports:
    """The ports of one server; `https` is None if HTTPS is disabled."""

    mysql: Port
    https: Port | None
    local: SocketFile | None = None

    @classmethod
    def take(cls, settings: Settings) -> Ports:
        if settings.http and settings.port == settings.http_port != 0:  # both binds would succeed, because neither listens yet
            raise StartError(f"port and http_port are both {settings.port}", HTTPS_HINT)
        with contextlib.ExitStack() as undo:

            def kept[Taken: (Port, SocketFile)](taken: Taken) -> Taken:
                undo.callback(taken.close)
                return taken

            ports = cls(
                kept(Port(settings.host, settings.port)),
                kept(Port(settings.host, settings.http_port, " for HTTPS", HTTPS_HINT)) if settings.http else None,
                kept(SocketFile.take(settings.socket)) if settings.socket else None,
            )
            undo.pop_all()
        return ports

    def close(self) -> None:
        for each in (self.mysql, self.https, self.local):
            if each is not None:
                each.close()


def host_of(transport: asyncio.BaseTransport) -> str:
    """Return the client's host: 'localhost' for a loopback address, otherwise the numeric address."""
    peer = transport.get_extra_info("peername")
    host = str(peer[0]) if isinstance(peer, tuple) and peer else "localhost"
    return "localhost" if host in ("127.0.0.1", "::1", "::ffff:127.0.0.1") else host


def is_local(transport: asyncio.BaseTransport) -> bool:
    """Return whether the client has come through a Unix socket, which MySQL's clients treat as secure as TLS."""
    return getattr(transport.get_extra_info("socket"), "family", None) == socket.AF_UNIX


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
