"""The proxy's sessions: each relays between a query node's backend connection and a connection to the MariaDB server.

All rules are here: fencing, draining, KILL and the catalog version check. A relay thread in C (`relay_threads`) has the two
sockets for as long as none of the rules has anything to do, and leaves every other byte to this module.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Final, cast

from fauna.cluster.failover.fence import NOT_DONE, FenceState
from fauna.cluster.proxy import protocol
from fauna.cluster.proxy.command_stream import CommandStream, Piece
from fauna.cluster.proxy.kill import killed_by
from fauna.cluster.proxy.relay_threads import Leftover, Position, ProxyThreads
from fauna.cluster.proxy.tls_connection import beneath
from fauna.errors import FaunaError, SqlError, error

if TYPE_CHECKING:
    from fauna.native.library import ProxyOffload

_LAST_WORD_S: Final = 5.0


class ProxySessions:
    """The sessions of a proxy and their shared state. Only `quiet` may be used outside the event loop.

    kill             kills the statement on a server connection; see `kill.end_statement`
    catalog_version  commands that are tied to an older version are refused
    by_connection    the sessions, by their connection id on the server
    """

    def __init__(self, fence_state: FenceState, kill: Callable[[int], Awaitable[None]]) -> None:
        self.fence_state = fence_state
        self.kill = kill
        self.catalog_version = 0
        self.by_connection: dict[int, ProxySession] = {}
        self.threads = ProxyThreads(fence_state)

    async def attach(self, server: socket.socket, connection: int) -> ProxySession:
        """Return a session for a logged-in server connection. Call its `start` or `end` without waiting in between."""
        session = ProxySession(self, connection)
        await asyncio.get_running_loop().create_connection(lambda: _ServerSide(session), sock=server)
        return session

    def raise_catalog_version(self, version: int) -> None:
        self.catalog_version = max(self.catalog_version, version)
        self.threads.set_catalog_version(self.catalog_version)

    @property
    def quiet(self) -> bool:
        """Return whether no forwarded command is waiting for its result."""
        return all(session.answered for session in list(self.by_connection.values()))

    def dismiss(self) -> None:
        """Close the sessions that are not waiting for a result."""
        for session in list(self.by_connection.values()):
            session.recall()
            if session.answered:
                session.dismiss()

    def end(self) -> None:
        """Abort all sessions at once; pending results are lost."""
        for session in list(self.by_connection.values()):
            session.end()

    def close(self) -> None:
        self.end()
        self.threads.close()


class ProxySession(asyncio.Protocol):
    """A session, and the protocol of its query node's connection."""

    def __init__(self, sessions: ProxySessions, connection: int) -> None:
        self.server: asyncio.Transport
        self._client: asyncio.Transport | None = None
        self._sessions = sessions
        self._fence_state = sessions.fence_state
        self._connection = connection
        self._loop = asyncio.get_running_loop()
        self._stream = CommandStream()
        self._answered = True
        self._version = protocol.UNCHECKED  # of the next commands
        self._running_version = protocol.UNCHECKED  # of the last forwarded command, until its reply begins
        self._refusal = b""  # the reply to the command that is being discarded
        self._over = False  # the server's side is closed, and no command is forwarded any more
        self._ended = False
        self._client_is_full = self._server_is_full = False
        self._kills = 0  # KILL statements in progress, which withhold the result
        self._killing: asyncio.Task[None] | None = None
        self._too_late: asyncio.TimerHandle | None = None
        self._offload: ProxyOffload | None = None
        self._will_offload = False

    def start(self, client: asyncio.Transport, greeting: bytes) -> None:
        """Take over the query node's connection, and send it the reply to its greeting."""
        self._client = client
        client.set_protocol(self)
        if client.is_closing() or self.server.is_closing():
            self.end()
            return
        self._sessions.by_connection[self._connection] = self
        client.write(greeting)
        self._offload_soon()

    @property
    def answered(self) -> bool:
        """Return whether the server has begun to answer the last command. Any thread may ask."""
        offload = self._offload
        return self._answered if offload is None else offload.is_answered()

    def _reply(self, data: bytes) -> None:
        if self._client is not None and not self._client.is_closing():
            self._client.write(data)

    # --- from the query node ---

    def data_received(self, data: bytes) -> None:
        for kind, piece in self._stream.split(data):
            if self._ended:
                return
            if kind is Piece.REST:
                self._continue_command(piece)
            elif kind is Piece.WITHOUT_REPLY:
                self._begin_without_reply(piece)
            elif kind is Piece.FOR_PROXY:
                self._obey(*protocol.read_command(piece))
            else:
                self._begin_command(kind, piece)
            if self._refusal and self._stream.is_complete:
                self._send_refusal()
        self._offload_soon()

    @property
    def _is_serving(self) -> bool:
        return self._fence_state.open and not self._over

    def _may_begin(self) -> bool:
        """Return whether a new command may run; otherwise refuse it."""
        if self._is_serving and not (self._fence_state.draining and self._answered):
            return True
        self._refuse(_NOT_DONE)
        return False

    def _begin_command(self, kind: Piece, piece: bytes) -> None:
        if not self._may_begin():
            return
        if self._version < self._sessions.catalog_version:
            self._refuse(protocol.notice(protocol.CURRENT, self._sessions.catalog_version))
        elif kind is Piece.MAY_KILL and (killed := killed_by(piece[5:])) is not None:
            self._killing = self._loop.create_task(self._kill(*killed))
        else:
            self._answered, self._running_version = False, self._version
            self._forward(piece)

    def _begin_without_reply(self, piece: bytes) -> None:
        """Forward a command that cannot be refused. If it is lost, no later command may run without it."""
        if self._is_serving:
            self._forward(piece)
        elif self._answered and self._stream.is_complete:
            self.dismiss()
        else:
            self.end()

    def _continue_command(self, piece: bytes) -> None:
        if self._refusal:
            return
        if self._is_serving:
            self._answered &= not self._stream.in_file
            self._forward(piece)
        else:
            self.end()

    def _forward(self, piece: bytes) -> None:
        if not self.server.is_closing():
            self.server.write(piece)

    def _obey(self, operation: int, number: int) -> None:
        """Run a proxy command."""
        if operation == protocol.USE_VERSION:
            self._version = number
        elif operation == protocol.FILE_FOLLOWS:
            self._stream.in_file = True
        elif operation != protocol.RAISE_VERSION:
            self._refuse(_error(error("UNKNOWN_COM")))
        elif self._may_begin():
            self._sessions.raise_catalog_version(number)
            self._refuse(protocol.notice(protocol.CURRENT, self._sessions.catalog_version))

    def _refuse(self, reply: bytes) -> None:
        """Discard the current command and then send `reply`, unless that would be taken for an earlier command's reply."""
        if self._answered:
            self._refusal = reply
        else:
            self.end()

    def _send_refusal(self) -> None:
        self._reply(self._refusal)
        self._refusal = b""
        if self._over and self._client is not None:
            self._client.close()

    # --- from the server ---

    def server_data_received(self, data: bytes) -> None:
        if self._client is None or not self._fence_state.open:  # results are fenced too: a delayed one may be stale
            self.end()
            return
        if self._running_version < self._sessions.catalog_version:
            data = protocol.notice(protocol.OVERTAKEN, self._sessions.catalog_version) + data
        self._answered, self._running_version = True, protocol.UNCHECKED
        self._reply(data)
        self._offload_soon()

    def server_lost(self) -> None:
        self._take_back()
        if not self._over and self._client is not None:
            self._client.close()

    # --- KILL ---

    async def _kill(self, connection: int, ends: bool) -> None:
        """Kill another session's statement, withholding its result until the result can be trusted."""
        victim = self._sessions.by_connection.get(connection)
        reply = _OK
        if victim is None:
            reply = _error(error("NO_SUCH_THREAD", connection))
        else:
            victim._withhold(1)
            try:
                await self._sessions.kill(connection)
            except FaunaError as problem:
                ends, reply = True, _error(SqlError(1105, "HY000", str(problem)))
            if ends:
                victim.end()
            victim._withhold(-1)
        self._killing = None
        self._reply(reply)
        self._offload_soon()

    def _withhold(self, kills: int) -> None:
        self.recall()
        self._kills += kills
        self._update_reading()

    # --- back-pressure ---

    def pause_writing(self) -> None:
        self._client_is_full = True
        self._update_reading()

    def resume_writing(self) -> None:
        self._client_is_full = False
        self._update_reading()

    def server_is_full(self, is_full: bool) -> None:
        self._server_is_full = is_full
        self._update_reading()

    def _update_reading(self) -> None:
        is_blocked = self._offload is not None or self._client_is_full
        for transport, pauses in ((self._client, self._server_is_full and not self._over), (self.server, self._kills > 0)):
            if transport is None or transport.is_closing():
                continue
            if is_blocked or pauses:
                transport.pause_reading()
            else:
                transport.resume_reading()

    # --- relay thread offload ---

    def _offload_soon(self) -> None:
        """Try to offload in the loop's next iteration, when the transports have sent what was written."""
        if self._sessions.threads.are_available and not self._will_offload:
            self._will_offload = True
            self._loop.call_soon(self._try_offload)

    def _try_offload(self) -> None:
        self._will_offload = False
        stream = self._stream
        is_busy = self._kills or self._killing is not None or self._refusal or stream.kept
        if is_busy or self._offload is not None or self._client is None or not self._is_serving:
            return
        position = Position(stream.left, stream.continues, stream.in_file, self._answered, self._version, self._running_version)
        self._offload = self._sessions.threads.offload(self._client, self.server, position, self.recall)
        self._update_reading()

    def recall(self) -> None:
        """End any offload, and process the bytes that the thread has left."""
        left = self._take_back()
        if left is None or self._client is None:
            return
        beneath(self._client).write(left.unsent_to_client)
        self._forward(left.unsent_to_server)
        self._update_reading()
        if left.from_server:
            self.server_data_received(left.from_server)
        if left.from_client:
            self.data_received(left.from_client)

    def _take_back(self) -> Leftover | None:
        if self._offload is None:
            return None
        position, left = self._sessions.threads.take_back(self._offload)
        stream = self._stream
        stream.left, stream.continues, stream.in_file, self._answered, self._version, self._running_version = position
        self._offload = None
        return left

    # --- the end ---

    def dismiss(self) -> None:
        """Close an idle session. A command that it has just sent is answered with NOT_DONE."""
        if not self._over:
            self._close_server()
            self._too_late = self._loop.call_later(_LAST_WORD_S, self.end)
            self._update_reading()

    def end(self) -> None:
        """Abort both connections at once; a pending result is lost."""
        self._ended = True
        self._close_server()
        if self._too_late is not None:
            self._too_late.cancel()
        if self._client is not None:
            self._client.abort()

    def _close_server(self) -> None:
        self._take_back()
        self._over = True
        if self._sessions.by_connection.get(self._connection) is self:  # a restarted server uses the same ids again
            del self._sessions.by_connection[self._connection]
        self.server.abort()

    def connection_lost(self, exc: Exception | None) -> None:
        self.end()


class _ServerSide(asyncio.Protocol):
    """The protocol of a session's connection to the server."""

    def __init__(self, session: ProxySession) -> None:
        self._session = session

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._session.server = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._session.server_data_received(data)

    def connection_lost(self, exc: Exception | None) -> None:
        self._session.server_lost()

    def pause_writing(self) -> None:
        self._session.server_is_full(True)

    def resume_writing(self) -> None:
        self._session.server_is_full(False)


def _error(problem: SqlError) -> bytes:
    """Encode an error as the MySQL packet that answers a command."""
    payload = b"\xff" + problem.errno.to_bytes(2, "little") + b"#" + problem.sqlstate.encode() + problem.message.encode()
    return len(payload).to_bytes(3, "little") + b"\1" + payload


_NOT_DONE: Final = _error(SqlError(NOT_DONE, "HY000", "another node is about to become primary: the command was not executed"))
_OK: Final = b"\x07\0\0\1\0\0\0\2\0\0\0"
