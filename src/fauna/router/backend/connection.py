"""One connection to the door of a group's primary: commands out, replies in, as bytes.

The agent behind it has logged in at its MariaDB server; after one line of JSON each way the line speaks MySQL's command phase.
"""

from __future__ import annotations

import asyncio
import json
import ssl
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from fauna.cluster.proxy.keepalive import enable_keepalive
from fauna.cluster.proxy.tls_connection import TlsConnection, beneath, connect
from fauna.cluster.tls import shown
from fauna.cluster.topology import host_and_port
from fauna.errors import SqlError
from fauna.router.backend.response_parser import DONE, FIRST, PACKET_BYTES_MAX, ResponseParser
from fauna.router.backend.text_rows import Row, error_in, rows_of

if TYPE_CHECKING:
    from fauna.native.library import TlsRecords

CLIENT_DEPRECATE_EOF: Final = 1 << 24
_GREETING_BYTES_MAX: Final = 64 * 1024
_COM_QUERY: Final = b"\x03"


class BackendClosed(Exception):
    """The connection has ended, or there was none: the server has done what it had been told, or has not."""


class BackendRefused(SqlError):
    """The door has let nobody in: it says why, and nothing was done."""


class Reader(Protocol):
    """Who gets the reply to the command that was sent last."""

    def reply(self, data: bytes, verdict: int) -> None:
        """verdict: of `ResponseParser.feed`."""
        ...

    def backend_closed(self) -> None:
        """The rest of it will not come."""
        ...


class BackendConnection(asyncio.Protocol):
    """connection_id   the thread's number at the server
    capabilities       of the agent's login there; wanted: those that were asked for
    end                what the server has said of its session last
    open               it can take a command
    database           the one that it is in
    used               it has had a session, and is to forget that before the next one
    owner              whose session it has; told when it closes, as `reader` is
    address            where it is
    """

    def __init__(self, hello: dict[str, Any]) -> None:
        self.connection_id = 0
        self.capabilities = 0
        self.wanted = int(hello.get("capabilities", 0))
        self.epoch = int(hello.get("epoch", 0))
        self.open = False
        self.database: str | None = None
        self.used = False
        self.on_lost: Callable[[BackendConnection], None] = _nobody
        self.end = ResponseParser(True)
        self.reader: Reader | None = None
        self.owner: Reader | None = None
        self.address = ""
        self.transport: asyncio.Transport
        self._hello = json.dumps(hello).encode() + b"\n"
        self._early = b""
        self._greeted: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    @classmethod
    async def connect(cls, address: str, tls: ssl.SSLContext | None, hello: dict[str, Any]) -> BackendConnection:
        """BackendClosed when nobody answers there, BackendRefused with what the agent says."""
        host, port = host_and_port(address)
        backend = cls(hello)
        backend.address = address
        try:
            await connect(backend, host, port, tls)
            await backend._greeted
        except OSError as problem:
            raise BackendClosed(f"the door at {address} cannot be reached: {shown(problem)}") from None
        except BaseException:
            if hasattr(backend, "transport"):
                backend.transport.abort()
            raise
        return backend

    # --- the socket --------------------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        enable_keepalive(self.transport.get_extra_info("socket"))
        self.transport.write(self._hello)

    def data_received(self, data: bytes) -> None:
        reader = self.reader
        if reader is not None:
            reader.reply(data, self.end.feed(data))
        elif not self.open:
            self._greet(data)
        else:  # the server says a last word to somebody who asked nothing: it closes
            self.close()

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
            self.capabilities = int(answer["capabilities"])
            self.connection_id = int(answer["connection"])
            if rest:
                raise ValueError
        except BackendRefused as refused:
            self._greeted.set_exception(refused)
        except (ValueError, KeyError, TypeError):
            self._greeted.set_exception(BackendClosed("what answers there is no door of this cluster"))
        else:
            self.end = ResponseParser(self.deprecate_eof)
            self.open = True
            self._greeted.set_result(None)

    def connection_lost(self, exc: Exception | None) -> None:
        self.open = False
        if not self._greeted.done():
            self._greeted.set_exception(BackendClosed("the door has closed"))
        reader, owner = self.reader, self.owner
        self.reader = self.owner = None
        self.on_lost(self)
        if reader is not None:
            reader.backend_closed()
        if owner is not None and owner is not reader:
            owner.backend_closed()

    def close(self) -> None:
        """Now, without telling anybody."""
        self.open = False
        self.reader = self.owner = None
        self.transport.abort()

    def abandon(self) -> None:
        """End a connection that has an unread reply, which the next command would take for its own."""
        self.open = False
        self.transport.abort()

    # --- in the hands of a relay thread --------------------------------------------------------------------------------

    def quiet_line(self) -> tuple[int, TlsRecords | None] | None:
        """Its socket and its TLS, if a thread can have them and nothing is on its way."""
        line: Any = self.transport
        socket = beneath(line)
        records = line.records if isinstance(line, TlsConnection) else None
        if line.is_closing() or socket.is_closing() or socket.get_write_buffer_size() or (records is None and socket is not line):
            return None
        return socket.get_extra_info("socket").fileno(), records

    def go_on(self, unsent: bytes, reply: bytes) -> None:
        """After the thread.  unsent: bytes of the socket; reply: what the thread has read, which comes now."""
        socket = beneath(self.transport)
        if self.open and not socket.is_closing():
            socket.write(unsent)
            socket.resume_reading()
            if reply:
                self.data_received(reply)

    # --- our own statements --------------------------------------------------------------------------------------------

    async def ask(self, statement: str | bytes) -> Sequence[Row]:
        """Run one of our own: its rows, as text; SqlError for the server's, BackendClosed when no answer came."""
        text = statement.encode("utf-8", "surrogateescape") if isinstance(statement, str) else statement
        return rows_of(await self.command(_COM_QUERY + text), self.deprecate_eof)

    @property
    def deprecate_eof(self) -> bool:
        return bool(self.capabilities & CLIENT_DEPRECATE_EOF)

    async def command(self, payload: bytes, kind: int = FIRST) -> bytes:
        """The whole reply to a command."""
        if not self.open:
            raise BackendClosed("the door has closed")
        reply = _Collected()
        self.send(payload, reply, kind)
        try:
            whole = await reply.whole
        except asyncio.CancelledError:
            self.abandon()
            raise
        self.reader = None
        return whole

    async def must(self, payload: bytes) -> None:
        """A command that is answered by OK, or by an SqlError."""
        reply = await self.command(payload)
        if self.end.error:
            raise error_in(reply[4:])

    def send(self, payload: bytes, reader: Reader, kind: int) -> None:
        """The next command; kind: what the first packet of its reply is, as `reply_end` has it."""
        self.expect(reader, kind)
        self.tell(payload)

    def expect(self, reader: Reader, kind: int) -> None:
        """The reply to a command.  If the last one is still unread the connection ends: nobody could tell them apart."""
        if self.reader is not None:
            self.abandon()
            asyncio.get_running_loop().call_soon(self.reader.backend_closed)
        self.reader = reader
        self.end.begin(kind)

    def tell(self, payload: bytes) -> None:
        """A command that has no reply."""
        size = len(payload)
        if size < PACKET_BYTES_MAX:
            self.transport.write(size.to_bytes(4, "little") + payload)
        else:
            self.transport.writelines(_pieces(payload))


def _pieces(payload: bytes) -> Iterator[bytes]:
    """The packets of a long one."""
    sequence = 0
    for start in range(0, len(payload) + 1, PACKET_BYTES_MAX):
        piece = payload[start : start + PACKET_BYTES_MAX]
        yield (len(piece) | (sequence & 0xFF) << 24).to_bytes(4, "little") + piece
        sequence += 1


def _nobody(backend: BackendConnection) -> None:
    """Nobody is interested in its end."""


class _Collected:
    def __init__(self) -> None:
        self._pieces: list[bytes] = []
        self.whole: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

    def reply(self, data: bytes, verdict: int) -> None:
        self._pieces.append(data)
        if verdict == DONE and not self.whole.done():
            self.whole.set_result(b"".join(self._pieces))

    def backend_closed(self) -> None:
        if not self.whole.done():
            self.whole.set_exception(BackendClosed("the door has closed"))
