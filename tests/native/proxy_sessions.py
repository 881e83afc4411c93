"""A proxy's sessions on an event loop in a thread, whose query node and server are sockets that a test reads and writes."""

from __future__ import annotations

import asyncio
import itertools
import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import uvloop

from fauna.cluster.failover.fence import FenceState
from fauna.cluster.proxy.sessions import ProxySession, ProxySessions
from fauna.cluster.proxy.tls_connection import accepted
from fauna.cluster.tls import client_context, server_context
from fauna.errors import FaunaError

WAIT_S = 20
OK = b"\x07\0\0\1\0\0\0\2\0\0\0"


class Ends(NamedTuple):
    """The far ends of a session's two connections."""

    node: socket.socket
    server: socket.socket
    session: ProxySession
    connection: int


class RunningProxy:
    """The sessions of a primary.

    killed       the connections that a KILL has named
    kill_ends    lets the KILL in progress end
    kill_fails   it then fails
    """

    def __init__(self, certificates: Path | None) -> None:
        self.fence = FenceState()
        self.fence.open_for(1, 0, is_primary=True, until_s=float("inf"))
        self.sessions = ProxySessions(self.fence, self._kill)
        self.killed: list[int] = []
        self.kill_ends = threading.Semaphore(0)
        self.kill_fails = False
        self.failures: list[object] = []
        self._tls = certificates and (server_context(certificates), client_context(certificates))
        self._sockets: list[socket.socket] = []
        self._connections = itertools.count(1)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._loop = uvloop.new_event_loop()
        self._loop.set_exception_handler(lambda _, context: self.failures.append(context))
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    async def _kill(self, connection: int) -> None:
        self.killed.append(connection)
        await asyncio.to_thread(self.kill_ends.acquire, timeout=WAIT_S)
        if self.kill_fails:
            raise FaunaError("no replica has acknowledged")

    def connect(self) -> Ends:
        node = socket.create_connection(self._listener.getsockname(), WAIT_S)
        node.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        server, inner = socket.socketpair()
        server.settimeout(WAIT_S)
        connection = next(self._connections)
        starting = self._start(self._listener.accept()[0], inner, connection)
        started = asyncio.run_coroutine_threadsafe(starting, self._loop)
        if self._tls:
            node = self._tls[1].wrap_socket(node)
        self._sockets += [node, server]
        assert read(node, 1) == b"\n"
        ends = Ends(node, server, started.result(WAIT_S), connection)
        self.settle(ends)
        return ends

    async def _start(self, outer: socket.socket, inner: socket.socket, connection: int) -> ProxySession:
        waiting = _Waiting()
        await self._loop.connect_accepted_socket(lambda: accepted(waiting, self._tls[0]) if self._tls else waiting, outer)
        client = await waiting.transport
        session = await self.sessions.attach(inner, connection)
        session.start(client, b"\n")
        return session

    def settle(self, ends: Ends) -> None:
        """Wait until a relay thread has the session, if there are relay threads."""
        if self.sessions.threads.are_available:
            until(lambda: ends.session._offload is not None and not ends.session._offload.is_over())

    def call(self, function: Callable[..., Any], *arguments: Any) -> Any:
        """Call a function on the event loop."""

        async def called() -> Any:
            return function(*arguments)

        return asyncio.run_coroutine_threadsafe(called(), self._loop).result(WAIT_S)

    def stall(self) -> threading.Event:
        """Block the event loop until the result is set."""
        stalled, continues = threading.Event(), threading.Event()
        self._loop.call_soon_threadsafe(lambda: (stalled.set(), continues.wait(WAIT_S)))
        stalled.wait()
        return continues

    def close(self) -> None:
        self.call(self.sessions.close)
        for each in (*self._sockets, self._listener):
            each.close()
        self.call(lambda: None)
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()


class _Waiting(asyncio.Protocol):
    def __init__(self) -> None:
        self.transport: asyncio.Future[Any] = asyncio.get_running_loop().create_future()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport.set_result(transport)


def packet(payload: bytes, sequence: int = 0) -> bytes:
    """Frame a payload of any size."""
    parts = [payload[start : start + 0xFFFFFF] for start in range(0, len(payload) + 1, 0xFFFFFF)]
    return b"".join((len(part) | ((sequence + n) & 0xFF) << 24).to_bytes(4, "little") + part for n, part in enumerate(parts))


def read(connection: socket.socket, size: int) -> bytes:
    """Read so many bytes, or fewer if the connection ends."""
    found = bytearray()
    try:
        while len(found) < size and (data := connection.recv(min(size - len(found), 1 << 20))):
            found += data
    except ConnectionError:
        pass
    return bytes(found)


def read_packet(connection: socket.socket) -> bytes:
    head = read(connection, 4)
    return head + read(connection, int.from_bytes(head[:3], "little"))


def is_silent(connection: socket.socket) -> bool:
    """Return whether the connection stays open and empty for a moment."""
    connection.settimeout(0.05)
    try:
        connection.recv(1)
    except TimeoutError:
        return True
    finally:
        connection.settimeout(WAIT_S)
    return False


def until(find: Callable[[], object]) -> None:
    end_s = time.monotonic() + WAIT_S
    while not find():
        assert time.monotonic() < end_s
        time.sleep(0.001)
