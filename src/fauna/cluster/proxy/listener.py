"""The proxy's listener: the only route to the MariaDB server, for query nodes and other agents.

Both present a certificate of the cluster and send one line of JSON. A query node gets one line in reply and is then connected
to the server, already logged in. An agent's line is a request (`ask`), and the reply ends the connection.
"""

from __future__ import annotations

import asyncio
import json
import logging
import ssl
from collections.abc import Callable, Iterator
from concurrent.futures import Executor
from typing import Any, Final, cast

from fauna.cluster.failover.fence import NOT_DONE, FenceState
from fauna.cluster.proxy.keepalive import enable_keepalive
from fauna.cluster.proxy.kill import killed_by
from fauna.cluster.proxy.server_login import log_in
from fauna.cluster.proxy.tls_connection import accepted
from fauna.errors import FaunaError, SqlError, error

log = logging.getLogger("fauna")
_LINE_BYTES_MAX: Final = 64 * 1024
_HELLO_S_MAX: Final = 10.0
_LAST_WORD_S: Final = 5.0

Reply = dict[str, Any]


class Proxy:
    """The proxy of a data node. It runs on one event loop.

    ask     handles an agent's request; called in a thread
    copy    streams the server's files for a new member or a backup; called in a thread
    kill    kills the statement on a server connection; called in a thread
    socket  returns the path of the server's socket
    """

    def __init__(
        self,
        fence_state: FenceState,
        ask: Callable[[Reply], Reply],
        copy: Callable[[Reply], Iterator[bytes]],
        kill: Callable[[int], None],
        server_socket: Callable[[], str],
        threads: Executor,
    ) -> None:
        self.fence_state = fence_state
        self.ask = ask
        self.copy = copy
        self.kill = kill
        self.server_socket = server_socket
        self.threads = threads
        self.sessions: set[ProxyConnection] = set()
        self._listening: asyncio.Server | None = None

    async def open(self, host: str, port: int, tls: ssl.SSLContext) -> None:
        self._listening = await asyncio.get_running_loop().create_server(
            lambda: accepted(ProxyConnection(self), tls), host, port, backlog=512
        )

    @property
    def quiet(self) -> bool:
        """Return whether no forwarded command is waiting for its result."""
        return all(client.answered for client in list(self.sessions))

    def dismiss_sessions(self) -> None:
        """Close the sessions that are not waiting for a result."""
        for client in list(self.sessions):
            if client.answered:
                client.dismiss()

    def end_sessions(self) -> None:
        """Abort all sessions at once; pending results are lost."""
        for client in list(self.sessions):
            client.end()

    def close(self) -> None:
        if self._listening is not None:
            self._listening.close()
        self.end_sessions()


class ProxyConnection(asyncio.Protocol):
    """A connection to the proxy. With `inner` set, it is a query node's backend connection.

    answered  the server has begun to answer the last command, so the next data is a new command or a requested file
    over      the server's side was closed cleanly
    """

    def __init__(self, proxy: Proxy) -> None:
        self.transport: asyncio.Transport
        self.inner: Inner | None = None
        self.answered = True
        self.connection = 0
        self._proxy = proxy
        self._fence_state = proxy.fence_state
        self._line = b""
        self.over = False
        self._greeting: asyncio.Task[None] | None = None
        self._writable = asyncio.Event()
        self._writable.set()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        enable_keepalive(self.transport.get_extra_info("socket"))
        self._too_late = asyncio.get_running_loop().call_later(_HELLO_S_MAX, self.transport.abort)

    def data_received(self, data: bytes) -> None:
        if self.inner is not None:
            if self._fence_state.open and not (self.over or self._fence_state.draining):
                if data[5:6] in _MAY_KILL and data[4:5] == b"\x03" and (killed := killed_by(data[5:])) is not None:
                    self._killing = asyncio.get_running_loop().create_task(self._kill(*killed))
                    return
                self.answered = False
                self.inner.transport.write(data)
            else:
                self._refuse(data)
            return
        self._line += data
        if self._greeting is not None or len(self._line) > _LINE_BYTES_MAX:
            self.transport.abort()  # the peer sent more before the reply, or its line is too long
        elif b"\n" in data:
            self._too_late.cancel()
            self._greeting = asyncio.get_running_loop().create_task(self._greet())

    async def _greet(self) -> None:
        try:
            hello = json.loads(self._line)
            if "copy" in hello or "backup" in hello:
                await self._send_copy(hello)
                return
            if "ask" in hello or "status" in hello:
                answer = await asyncio.get_running_loop().run_in_executor(self._proxy.threads, self._proxy.ask, hello)
            else:
                answer = await self._let_in(hello)
        except SqlError as refused:
            answer = {"error": [refused.errno, refused.sqlstate, refused.message]}
        except FaunaError as problem:
            answer = {"error": [1105, "HY000", str(problem)]}
        except (ValueError, TypeError, KeyError, AttributeError) as problem:
            answer = {"error": [1043, "08S01", f"invalid greeting for a data node's proxy: {problem!r}"]}
        if self.transport.is_closing():
            return
        self.transport.write(json.dumps(answer).encode() + b"\n")
        if self.inner is None:
            self.transport.close()
        else:
            self.inner.transport.resume_reading()

    async def _kill(self, connection: int, ends: bool) -> None:
        """Kill a statement, withholding its result until the result can be trusted."""
        session = next((client for client in self._proxy.sessions if client.connection == connection), None)
        if session is None or session.inner is None:
            self.transport.write(_error(error("NO_SUCH_THREAD", connection)))
            return
        session.inner.transport.pause_reading()
        try:
            await asyncio.get_running_loop().run_in_executor(self._proxy.threads, self._proxy.kill, connection)
        except FaunaError as problem:
            session.end()
            self.transport.write(_error(SqlError(1105, "HY000", str(problem))))
            return
        if ends:
            session.end()
        elif not session.inner.transport.is_closing():
            session.inner.transport.resume_reading()
        self.transport.write(_OK)

    async def _send_copy(self, hello: Reply) -> None:
        """Send a copy as fast as the peer reads it. After a failure, the final piece is missing."""
        loop, threads = asyncio.get_running_loop(), self._proxy.threads
        copy = await loop.run_in_executor(threads, self._proxy.copy, hello)
        self.transport.write(b"{}\n")
        try:
            while (
                piece := await loop.run_in_executor(threads, next, copy, None)
            ) is not None and not self.transport.is_closing():
                self.transport.write(piece)
                await self._writable.wait()
        finally:
            await loop.run_in_executor(threads, copy.close)  # type: ignore[attr-defined]
            self.transport.close()

    async def _let_in(self, hello: Reply) -> Reply:
        loop, fence_state = asyncio.get_running_loop(), self._fence_state
        fence_state.check_admission(int(hello["epoch"]), int(hello["catalog"]))
        login = await loop.run_in_executor(
            self._proxy.threads, log_in, self._proxy.server_socket(), int(hello.get("capabilities", 0))
        )
        _, inner = await loop.create_unix_connection(lambda: Inner(self), sock=login.socket)
        if self.transport.is_closing() or not fence_state.open:
            inner.transport.abort()
            fence_state.check_admission(int(hello["epoch"]), int(hello["catalog"]))
        self.inner = inner
        self.connection = login.connection
        self._proxy.sessions.add(self)
        return {"capabilities": login.capabilities, "connection": login.connection, "version": login.version,
                "role": "primary" if fence_state.is_primary else "replica"}  # fmt: skip

    def _refuse(self, data: bytes) -> None:
        """Answer a new command with NOT_DONE. Data that continues a command is lost with that command."""
        if self.answered and data[3:4] == b"\0":
            self.transport.write(_NOT_DONE)
            if self.over:
                self.transport.close()
        elif self._fence_state.open and not self.over:  # while it drains
            assert self.inner is not None
            self.inner.transport.write(data)
        else:
            self.transport.abort()

    def end(self) -> None:
        """Abort the connection at once; a pending result is lost."""
        self._proxy.sessions.discard(self)
        self.transport.abort()
        if self.inner is not None:
            self.inner.transport.abort()

    def dismiss(self) -> None:
        """Close an idle session. A command that it has just sent is answered with NOT_DONE."""
        assert self.inner is not None
        self._proxy.sessions.discard(self)
        self.over = True
        self.inner.transport.abort()
        self._too_late = asyncio.get_running_loop().call_later(_LAST_WORD_S, self.transport.abort)

    def connection_lost(self, exc: Exception | None) -> None:
        self._too_late.cancel()
        self.end()

    def pause_writing(self) -> None:
        self._writable.clear()
        if self.inner is not None:
            self.inner.transport.pause_reading()

    def resume_writing(self) -> None:
        self._writable.set()
        if self.inner is not None:
            self.inner.transport.resume_reading()


class Inner(asyncio.Protocol):
    """The server's side of a query node's connection."""

    def __init__(self, client: ProxyConnection) -> None:
        self.transport: asyncio.Transport
        self._guest = client
        self._fence_state = client._fence_state

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        self.transport.pause_reading()  # until the query node has received the greeting's reply

    def data_received(self, data: bytes) -> None:
        if self._fence_state.open:  # results are fenced too: a delayed one may be stale
            self._guest.answered = True
            self._guest.transport.write(data)
        else:
            self._guest.end()

    def connection_lost(self, exc: Exception | None) -> None:
        if not self._guest.over:
            self._guest.transport.close()

    def pause_writing(self) -> None:
        self._guest.transport.pause_reading()

    def resume_writing(self) -> None:
        self._guest.transport.resume_reading()


def _error(problem: SqlError) -> bytes:
    """Encode an error as the MySQL packet that answers a command."""
    payload = b"\xff" + problem.errno.to_bytes(2, "little") + b"#" + problem.sqlstate.encode() + problem.message.encode()
    return len(payload).to_bytes(3, "little") + b"\1" + payload


_NOT_DONE: Final = _error(SqlError(NOT_DONE, "HY000", "another node is about to become primary: the command was not executed"))
_OK: Final = b"\x07\0\0\1\0\0\0\2\0\0\0"
_MAY_KILL: Final = b"Kk \t\r\n"
