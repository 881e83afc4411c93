"""The proxy's listener: the only route to the MariaDB server, for query nodes and other agents.

Both present a certificate of the cluster and send one line of JSON. A query node gets one line in reply and is then connected
to the server, already logged in (`sessions`). An agent's line is a request (`ask`), and the reply ends the connection
unless the request has `keep` and the reply `kept`.
"""

from __future__ import annotations

import asyncio
import json
import ssl
from collections.abc import Callable, Iterator
from concurrent.futures import Executor, ThreadPoolExecutor
from typing import Any, Final, cast

from fauna.cluster.chain.tunnel import open_tunnel
from fauna.cluster.failover.fence import FenceState
from fauna.cluster.proxy import protocol
from fauna.cluster.proxy.keepalive import enable_keepalive
from fauna.cluster.proxy.server_login import log_in
from fauna.cluster.proxy.sessions import ProxySessions
from fauna.cluster.proxy.tls_connection import accepted
from fauna.errors import FaunaError, SqlError

_LINE_BYTES_MAX: Final = 64 * 1024
_HELLO_S_MAX: Final = 10.0
_BACKLOG: Final = 4096
_LOGIN_THREADS: Final = 4
_KILL_THREADS: Final = 16

Reply = dict[str, Any]


class Proxy:
    """The proxy of a data node. It runs on one event loop.

    ask             handles an agent's request; called in one of `threads`, which no query node can occupy
    copy            streams the server's files for a new member or a backup; called likewise
    kill            kills the statement on a server connection; called in a thread
    server_socket   returns the path of the server's socket
    stored_version  returns the catalog version that the server has; called in a thread
    ledger_socket   the path of the ledger's socket, or '' if the node keeps no chain
    """

    def __init__(
        self,
        fence_state: FenceState,
        ask: Callable[[Reply], Reply],
        copy: Callable[[Reply], Iterator[bytes]],
        kill: Callable[[int], None],
        server_socket: Callable[[], str],
        stored_version: Callable[[], int],
        threads: Executor,
    ) -> None:
        self.fence_state = fence_state
        self.ledger_socket = ""
        self.ask = ask
        self.copy = copy
        self.threads = threads
        self.sessions = ProxySessions(fence_state, self._kill_in_thread)
        self._kill = kill
        self._server_socket = server_socket
        self._stored_version = stored_version
        self._logins = ThreadPoolExecutor(_LOGIN_THREADS, "login")
        self._kills = ThreadPoolExecutor(_KILL_THREADS, "kill")
        self._version_epoch = -1  # the epoch in which the stored catalog version was read last
        self._reading_version = asyncio.Lock()
        self._listening: asyncio.Server | None = None

    async def open(self, host: str, port: int, tls: ssl.SSLContext) -> None:
        self._listening = await asyncio.get_running_loop().create_server(
            lambda: accepted(ProxyConnection(self), tls), host, port, backlog=_BACKLOG
        )

    async def admit(self, client: asyncio.Transport, hello: Reply) -> None:
        """Connect a query node to the server and answer its greeting; raise FaunaError if it is refused."""
        protocol.must_match(hello, is_session=True)
        epoch, catalog = int(hello["epoch"]), int(hello["catalog"])
        self.fence_state.check_shard(int(hello.get("shard", 0)))
        self.fence_state.check_admission(epoch, catalog)
        await self._read_stored_version(epoch)
        login = await asyncio.get_running_loop().run_in_executor(
            self._logins, log_in, self._server_socket(), int(hello.get("capabilities", 0))
        )
        session = await self.sessions.attach(login.socket, login.connection)
        try:
            self.fence_state.check_admission(epoch, catalog)
        except SqlError:
            session.end()
            raise
        answer = {"capabilities": login.capabilities, "connection": login.connection, "version": login.version,
                  "role": "primary" if self.fence_state.is_primary else "replica", "chain": bool(self.ledger_socket),
                  **protocol.GREETING}  # fmt: skip
        session.start(client, _line(answer))

    async def _read_stored_version(self, epoch: int) -> None:
        """Read the catalog version before a primary's first session of an epoch. Query nodes report all later changes."""
        async with self._reading_version:
            if self.fence_state.is_primary and self._version_epoch != epoch:
                stored = await asyncio.get_running_loop().run_in_executor(self._logins, self._stored_version)
                self.sessions.raise_catalog_version(stored)
                self._version_epoch = epoch

    async def _kill_in_thread(self, connection: int) -> None:
        await asyncio.get_running_loop().run_in_executor(self._kills, self._kill, connection)

    @property
    def quiet(self) -> bool:
        """Return whether no forwarded command is waiting for its result."""
        return self.sessions.quiet

    def dismiss_sessions(self) -> None:
        """Close the sessions that are not waiting for a result."""
        self.sessions.dismiss()

    def end_sessions(self) -> None:
        """Abort all sessions at once; pending results are lost."""
        self.sessions.end()

    def close(self) -> None:
        if self._listening is not None:
            self._listening.close()
        self.sessions.close()
        self._logins.shutdown(wait=False, cancel_futures=True)
        self._kills.shutdown(wait=False, cancel_futures=True)


class ProxyConnection(asyncio.Protocol):
    """A connection to the proxy, until it becomes a session or its request is answered."""

    def __init__(self, proxy: Proxy) -> None:
        self.transport: asyncio.Transport
        self._proxy = proxy
        self._line = b""
        self._greeting: asyncio.Task[None] | None = None
        self._writable = asyncio.Event()
        self._writable.set()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        enable_keepalive(self.transport)
        self._await_line()

    def _await_line(self) -> None:
        self._line, self._greeting = b"", None
        self._too_late = asyncio.get_running_loop().call_later(_HELLO_S_MAX, self.transport.abort)

    def data_received(self, data: bytes) -> None:
        self._line += data
        if self._greeting is not None or len(self._line) > _LINE_BYTES_MAX:
            self.transport.abort()  # the peer sent more before the reply, or its line is too long
        elif b"\n" in data:
            self._too_late.cancel()
            self._greeting = asyncio.get_running_loop().create_task(self._greet())

    async def _greet(self) -> None:
        try:
            hello = json.loads(self._line)
            protocol.must_match(hello, is_session=False)
            if "copy" in hello or "backup" in hello:
                await self._send_copy(hello)
                return
            if "ledger" in hello:
                self._proxy.fence_state.check_shard(int(hello["shard"]))
                await open_tunnel(self.transport, self._proxy.ledger_socket)
                return
            if "ask" not in hello and "status" not in hello:
                await self._proxy.admit(self.transport, hello)
                return
            answer = await asyncio.get_running_loop().run_in_executor(self._proxy.threads, self._proxy.ask, hello)
            if "keep" in hello and not self.transport.is_closing():
                self.transport.write(_line(answer | {"kept": True}))
                self._await_line()
                return
        except SqlError as refused:
            answer = {"error": [refused.errno, refused.sqlstate, refused.message]}
        except FaunaError as problem:
            answer = {"error": [1105, "HY000", str(problem)]}
        except (ValueError, TypeError, KeyError, AttributeError) as problem:
            answer = {"error": [1043, "08S01", f"invalid greeting for a data node's proxy: {problem!r}"]}
        if not self.transport.is_closing():
            self.transport.write(_line(answer))
            self.transport.close()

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

    def connection_lost(self, exc: Exception | None) -> None:
        self._too_late.cancel()
        self._writable.set()

    def pause_writing(self) -> None:
        self._writable.clear()

    def resume_writing(self) -> None:
        self._writable.set()


def _line(answer: Reply) -> bytes:
    return json.dumps(answer).encode() + b"\n"
