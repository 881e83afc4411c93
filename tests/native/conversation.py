"""A client of two servers that sends both the same packets and requires byte-identical replies."""

from __future__ import annotations

import contextlib
import struct
from dataclasses import dataclass
from typing import Final

from fauna.wire.framing import Reader
from fauna.wire.protocol import (
    CLIENT_DEPRECATE_EOF,
    COM_INIT_DB,
    COM_QUERY,
    COM_STMT_CLOSE,
    COM_STMT_EXECUTE,
    COM_STMT_FETCH,
    COM_STMT_PREPARE,
    COM_STMT_SEND_LONG_DATA,
    SERVER_MORE_RESULTS_EXISTS,
    SERVER_STATUS_CURSOR_EXISTS,
)
from tests.harness import Server
from tests.unit.wire.raw_client import RawClient

CLOSED: Final = b"closed"
UNANSWERED: Final = (COM_STMT_CLOSE, COM_STMT_SEND_LONG_DATA)
_SHOWN_BYTES = 300
_REPLY_S = 120  # on a busy machine a server may stand still for long


class Client(RawClient):
    """Keeps the bytes of a reply, with the headers of its packets."""

    def __init__(self, server: Server, capabilities: int) -> None:
        self._buffered = b""
        self._told = bytearray()
        self._ends_with_ok = bool(capabilities & CLIENT_DEPRECATE_EOF)
        super().__init__(server.port, server.user, server.password, capabilities)
        self.socket.settimeout(_REPLY_S)

    def take(self, size: int) -> bytes:
        while len(self._buffered) < size:
            piece = self.socket.recv(1 << 16)
            if not piece:
                raise ConnectionError("the server closed the connection")
            self._buffered += piece
        taken, self._buffered = self._buffered[:size], self._buffered[size:]
        self._told += taken
        return taken

    def command(self, code: int, body: bytes = b"") -> None:
        with contextlib.suppress(ConnectionError):  # the reply will be CLOSED
            super().command(code, body)

    def reply(self, code: int) -> bytes:
        """Read the complete reply to a command; CLOSED if the server closes the connection."""
        self._told.clear()
        try:
            self._read(code)
        except ConnectionError:
            return CLOSED
        assert not self._buffered, f"more than the reply: {self._buffered[:_SHOWN_BYTES]!r}"
        return bytes(self._told)

    def _read(self, code: int) -> None:
        if code == COM_STMT_PREPARE:
            self._read_prepared()
        elif code == COM_STMT_FETCH:
            self._read_rows()
        else:
            while self._read_result() & SERVER_MORE_RESULTS_EXISTS:
                pass

    def _read_prepared(self) -> None:
        head = self.read()
        if head[0] == 0:
            for count in struct.unpack_from("<HH", head, 5):
                self._read_definitions(count)

    def _read_definitions(self, count: int) -> int:
        """The status that stands after them, where one does."""
        for _ in range(count):
            self.read()
        return _status(self.read()) if count and not self._ends_with_ok else 0

    def _read_result(self) -> int:
        head = self.read()
        if head[0] in (0x00, 0xFF):
            return _status(head)
        status = self._read_definitions(Reader(head).lenenc_int())
        return status if status & SERVER_STATUS_CURSOR_EXISTS else self._read_rows()

    def _read_rows(self) -> int:
        while True:
            packet = self.read()
            if packet[0] == 0xFF or packet[0] == 0xFE and len(packet) < 0xFFFFFF:
                return _status(packet)


def _status(packet: bytes) -> int:
    """The server's status in an OK or EOF packet; 0 in an error's."""
    if packet[0] == 0xFF:
        return 0
    if packet[0] == 0xFE and len(packet) == 5:
        return int(struct.unpack_from("<H", packet, 3)[0])
    reader = Reader(packet[1:])
    reader.lenenc_int(), reader.lenenc_int()
    return int.from_bytes(reader.take(2), "little")


class Different(AssertionError):
    """Two servers answered the same packets differently."""


@dataclass
class Exchange:
    code: int
    body: bytes

    def __str__(self) -> str:
        readable = self.code in (COM_INIT_DB, COM_QUERY, COM_STMT_PREPARE)
        return f"{self.code:#04x} {self.body.decode(errors='backslashreplace') if readable else self.body.hex(' ')}"


class Both:
    """A client connected to both servers.  `said` records everything sent, for replay."""

    def __init__(self, servers: tuple[Server, Server], capabilities: int) -> None:
        self._clients = [Client(server, capabilities) for server in servers]
        self._prepared: dict[int, str] = {}
        self.said: list[Exchange] = []

    def ask(self, code: int, body: bytes = b"") -> bytes:
        """The reply of both.  Raises Different."""
        self.said.append(Exchange(code, body))
        for client in self._clients:
            client.command(code, body)
        if code in UNANSWERED:
            return b""
        one, other = [client.reply(code) for client in self._clients]
        if one != other:
            at = next((n for n, (a, b) in enumerate(zip(one, other, strict=False)) if a != b), min(len(one), len(other)))
            shown = "\n".join(f"    {reply[max(0, at - 60) : at + _SHOWN_BYTES]!r}" for reply in (one, other))
            raise Different(
                f"{self._asked()}\nreplies of {len(one)} and {len(other)} bytes, from byte {max(0, at - 60)}:\n{shown}"
            )
        if code == COM_STMT_PREPARE and one[4] == 0:
            self._prepared[int.from_bytes(one[5:9], "little")] = str(self.said[-1])
        return one

    def _asked(self) -> str:
        """The last packet, with the statement that it executes."""
        last = self.said[-1]
        number = int.from_bytes(last.body[:4], "little")
        prepared = last.code in (COM_STMT_EXECUTE, COM_STMT_FETCH)
        return f"{last}, prepared by {self._prepared.get(number)}" if prepared else str(last)

    def query(self, text: str) -> bytes:
        return self.ask(COM_QUERY, text.encode())

    def close(self) -> None:
        for client in self._clients:
            client.socket.close()
