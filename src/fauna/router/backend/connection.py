"""A backend connection to a data node's proxy: commands out, replies in, as bytes.

The agent has already logged in to its MariaDB server.  After one line of JSON in each direction, the connection speaks
MySQL's command phase, extended by the proxy's own commands (`fauna.cluster.proxy.protocol`).
"""

from __future__ import annotations

import asyncio
import json
import ssl
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from fauna.cluster.failover.fence import NOT_DONE
from fauna.cluster.proxy import protocol
from fauna.cluster.proxy.keepalive import enable_keepalive
from fauna.cluster.proxy.protocol import UNCHECKED
from fauna.cluster.proxy.tls_connection import beneath, connect, idle_socket
from fauna.cluster.tls import shown
from fauna.cluster.topology import host_and_port
from fauna.errors import SqlError
from fauna.router.backend.replies import Row, error_in, rows_of
from fauna.router.backend.response_parser import DONE, FILE_WANTED, FIRST, PACKET_BYTES_MAX, ResponseParser

if TYPE_CHECKING:
    from fauna.native.library import TlsRecords

CLIENT_DEPRECATE_EOF: Final = 1 << 24
_GREETING_BYTES_MAX: Final = 64 * 1024
_COM_QUERY: Final = b"\x03"
NOT_FORWARDED: Final = 3
"""The verdict, besides those of `ResponseParser.feed`, that the proxy has answered with its catalog version."""


class BackendClosed(Exception):
    """A closed or failed backend connection.  The server may or may not have executed the last command."""


class NotExecuted(BackendClosed):
    """A connection that was closed because its proxy has stopped serving.  The last command was not executed."""


class BackendRefused(SqlError):
    """A connection refused by the proxy, with its reason.  Nothing was executed."""


class Reader(Protocol):
    """The receiver of the reply to the last command."""

    def reply(self, data: bytes, verdict: int) -> None:
        """Receive part of the reply.  `verdict` is the result of `ResponseParser.feed`, or NOT_FORWARDED."""
        ...

    def backend_closed(self) -> None:
        """Handle the loss of the connection before the reply is complete."""
        ...


class BackendConnection(asyncio.Protocol):
    """A connection to a data node's proxy.

    connection_id  the thread id on the server
    capabilities   the capabilities of the agent's login; `wanted` are the requested ones
    end            the response parser, with the last session status
    open           the connection can take a command
    database       its default database
    used           it has served a session and must be reset before the next
    keeps_chain    the node has a ledger, so commits must be stamped
    owner          the session that uses it; notified when it closes, like `reader`
    address        the proxy's address
    reading        reads the last owner's `outcome`; the next user of the connection waits for it
    stopping       is done when the KILL that is under way can no longer arrive; the next command waits for it
    on_writable    is called once, when `write_paused` ends
    commands       the number of commands whose replies it has expected
    proxy_version  the catalog version that the proxy reported for the last command, or 0: either it has not forwarded the
                   command, or the version rose before the reply began
    """

    def __init__(self, hello: dict[str, Any]) -> None:
        self.connection_id = 0
        self.capabilities = 0
        self.wanted = int(hello.get("capabilities", 0))
        self.epoch = int(hello.get("epoch", 0))
        self.open = False
        self.database: str | None = None
        self.used = False
        self.keeps_chain = False
        self.on_lost: Callable[[BackendConnection], None] = _ignore_close
        self.end = ResponseParser(True)
        self.reader: Reader | None = None
        self.owner: Reader | None = None
        self.address = ""
        self.reading: asyncio.Task[None] | None = None
        self.stopping: asyncio.Future[None] | None = None
        self.transport: asyncio.Transport
        self.write_paused = False
        self.on_writable: Callable[[], None] | None = None
        self.proxy_version = self.commands = 0
        self._version = UNCHECKED  # to which the proxy ties this connection's commands
        self._reply_start: bytes | None = None  # what has arrived while the reply may still begin with a notice
        self._hello = json.dumps(hello | protocol.GREETING).encode() + b"\n"
        self._early = b""
        self._greeted: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    @classmethod
    async def connect(cls, address: str, tls: ssl.SSLContext | None, hello: dict[str, Any]) -> BackendConnection:
        """Connect to a proxy; raise BackendClosed if it is unreachable, or BackendRefused with the agent's error."""
        host, port = host_and_port(address)
        backend = cls(hello)
        backend.address = address
        try:
            await connect(backend, host, port, tls)
            await backend._greeted
        except OSError as problem:
            raise BackendClosed(f"the data node at {address} cannot be reached: {shown(problem)}") from None
        except BaseException:
            if hasattr(backend, "transport"):
                backend.transport.abort()
            raise
        return backend

    # --- the socket --------------------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        enable_keepalive(self.transport)
        self.transport.write(self._hello)

    def data_received(self, data: bytes) -> None:
        reader = self.reader
        if reader is not None:
            if self._reply_start is not None and not (data := self._after_notice(reader, self._reply_start + data)):
                return
            verdict = self.end.feed(data)
            if verdict == FILE_WANTED:
                self.transport.write(protocol.command(protocol.FILE_FOLLOWS))
            reader.reply(data, verdict)
        elif not self.open:
            self._greet(data)
        else:  # an unsolicited packet means that the server is closing
            owner = self.owner
            self.close()
            if owner is not None:
                owner.backend_closed()  # its transaction is lost

    def _after_notice(self, reader: Reader, data: bytes) -> bytes:
        """Process any notice at the start of a reply, and return the server's bytes."""
        self._reply_start = None
        if data[3:4] == b"\1" or not protocol.may_be_notice(data):
            return data
        if len(data) < protocol.NOTICE_BYTES:
            self._reply_start = data
            return b""
        kind, self.proxy_version = protocol.read_notice(data)
        if kind == protocol.OVERTAKEN:
            return data[protocol.NOTICE_BYTES :]
        reader.reply(b"", NOT_FORWARDED)
        return b""

    def _greet(self, data: bytes) -> None:
        self._early += data
        line, newline, rest = self._early.partition(b"\n")
        if not newline and len(self._early) < _GREETING_BYTES_MAX or self._greeted.done():
            return
        try:
            answer = json.loads(line)
            if "error" in answer:
                errno, sqlstate, text = answer["error"]
                raise BackendRefused(int(errno), str(sqlstate), str(text))
            try:
                protocol.must_match(answer, is_session=True)
            except SqlError as other:
                raise BackendRefused(other.errno, other.sqlstate, other.message) from None
            self.capabilities = int(answer["capabilities"])
            self.connection_id = int(answer["connection"])
            self.keeps_chain = bool(answer.get("chain"))
            if rest:
                raise ValueError
        except BackendRefused as refused:
            self._greeted.set_exception(refused)
        except ValueError, KeyError, TypeError:
            self._greeted.set_exception(BackendClosed("the peer is not a data node of this cluster"))
        else:
            self.end = ResponseParser(self.deprecate_eof)
            self.open = True
            self._greeted.set_result(None)

    def pause_writing(self) -> None:
        self.write_paused = True

    def resume_writing(self) -> None:
        resume, self.on_writable, self.write_paused = self.on_writable, None, False
        if resume is not None:
            resume()

    def connection_lost(self, exc: Exception | None) -> None:
        self.open = False
        if not self._greeted.done():
            self._greeted.set_exception(BackendClosed("the data node has closed the connection"))
        reader, owner = self.reader, self.owner
        self.reader = self.owner = None
        self.on_lost(self)
        if reader is not None:
            reader.backend_closed()
        if owner is not None and owner is not reader:
            owner.backend_closed()

    def close(self) -> None:
        """Close immediately, without notifying the reader or the owner."""
        self.open = False
        self.reader = self.owner = None
        self.transport.abort()

    @property
    def is_being_read(self) -> bool:
        return self.reading is not None and not self.reading.done()

    @property
    def is_reading(self) -> bool:
        """Tell whether data would be received now, which a slow client prevents."""
        return beneath(self.transport).is_reading()

    def abandon(self) -> None:
        """End a connection that has an unread reply, which the next command would take for its own."""
        self.open = False
        self.transport.abort()

    # --- relay thread offload ---

    def tie_to(self, version: int) -> None:
        """Have the proxy check the following commands, which may be a relay thread's, against this catalog version."""
        if command := self._tying(version):
            self.transport.write(command)

    def _tying(self, version: int) -> bytes:
        """Return the proxy command, if any, that the caller must send for this version."""
        if version == self._version:
            return b""
        self._version = version
        return protocol.command(protocol.USE_VERSION, version)

    def idle_socket(self) -> tuple[int, TlsRecords | None] | None:
        """Return the socket and its TLS state if a relay thread can take them and no output is pending."""
        return idle_socket(self.transport)

    def proceed(self, unsent: bytes, reply: bytes) -> None:
        """Resume after a relay thread: write its `unsent` bytes, and process the `reply` bytes that it has read."""
        socket = beneath(self.transport)
        if self.open and not socket.is_closing():
            socket.write(unsent)
            socket.resume_reading()
            if reply:
                self.data_received(reply)

    # --- internal statements ---

    async def ask(self, statement: str | bytes) -> Sequence[Row]:
        """Run an internal statement and return its rows as text; raise SqlError, or BackendClosed if no reply arrives."""
        text = statement.encode("utf-8", "surrogateescape") if isinstance(statement, str) else statement
        return rows_of(await self.command(_COM_QUERY + text), self.deprecate_eof)

    @property
    def deprecate_eof(self) -> bool:
        return bool(self.capabilities & CLIENT_DEPRECATE_EOF)

    async def command(self, payload: bytes, kind: int = FIRST) -> bytes:
        """Send a command that is exempt from the catalog version check, and return its complete reply."""
        if not self.open:
            raise BackendClosed("the data node has closed the connection")
        reply = _Collected()
        self.send(payload, reply, kind)
        try:
            whole = await reply.whole
        except asyncio.CancelledError:
            self.abandon()
            raise
        self.reader = None
        if self.end.error == NOT_DONE:  # this error is internal, and must not reach a client
            self.abandon()
            raise NotExecuted("the data node is no longer the primary")
        return whole

    async def raise_catalog_version(self, version: int) -> int:
        """Raise the proxy's catalog version to at least `version`, which must be stored, and return the proxy's version.

        Raise BackendClosed if it is fenced or does not reply."""
        if await self.command(protocol.command(protocol.RAISE_VERSION, version)[4:]):
            self.close()
            raise BackendClosed("the data node is not serving clients now")
        return self.proxy_version

    async def must(self, payload: bytes) -> None:
        """Send a command that returns OK; raise SqlError if it fails."""
        reply = await self.command(payload)
        if self.end.error:
            raise error_in(reply[4:])

    def send(self, payload: bytes, reader: Reader, kind: int, version: int = UNCHECKED) -> None:
        """Send a command that is tied to a catalog version.  `kind` is as in `ResponseParser.begin`."""
        self.expect(reader, kind)
        self.send_without_reply(payload, self._tying(version))

    def expect(self, reader: Reader, kind: int) -> None:
        """Register the reader of the next reply.  An unread earlier reply ends the connection, as the two would be confused."""
        if self.reader is not None:
            self.abandon()
            asyncio.get_running_loop().call_soon(self.reader.backend_closed)
        self.reader = reader
        self.commands += 1
        self.end.begin(kind)
        self.proxy_version = 0
        self._reply_start = b""

    def send_without_reply(self, payload: bytes, before: bytes = b"") -> None:
        """Send a command without expecting a reply.  `before` is sent in the same write."""
        size = len(payload)
        if size < PACKET_BYTES_MAX:
            self.transport.write(before + size.to_bytes(4, "little") + payload)
        else:
            self.transport.writelines([before, *_pieces(payload)])


def _pieces(payload: bytes) -> Iterator[bytes]:
    """Split a long payload into packets."""
    sequence = 0
    for start in range(0, len(payload) + 1, PACKET_BYTES_MAX):
        piece = payload[start : start + PACKET_BYTES_MAX]
        yield (len(piece) | (sequence & 0xFF) << 24).to_bytes(4, "little") + piece
        sequence += 1


def _ignore_close(backend: BackendConnection) -> None:
    """Ignore the closing of a connection."""


class _Collected:
    def __init__(self) -> None:
        self._pieces: list[bytes] = []
        self.whole: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

    def reply(self, data: bytes, verdict: int) -> None:
        self._pieces.append(data)
        if verdict in (DONE, NOT_FORWARDED) and not self.whole.done():
            self.whole.set_result(b"".join(self._pieces))

    def backend_closed(self) -> None:
        if not self.whole.done():
            self.whole.set_exception(BackendClosed("the data node has closed the connection"))
