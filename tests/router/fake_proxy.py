"""A minimal stand-in for an agent's proxy: it logs in to one MariaDB server and copies bytes in both directions."""

from __future__ import annotations

import asyncio
import json
import ssl
from typing import Any

from pymysql._auth import scramble_native_password

from fauna.access.passwords import MYSQL_NATIVE_PASSWORD
from fauna.wire.framing import frame

CLIENT_LONG_PASSWORD = 1
ALWAYS = 1 << 9 | 1 << 13 | 1 << 15 | 1 << 16 | 1 << 17 | 1 << 18 | 1 << 19 | 1 << 21


class TestBackend:
    """server  host, port, user and password of MariaDB; open: whether it lets anybody in; silent: as if its machine were gone"""

    __test__ = False

    def __init__(self, server: tuple[str, int, str, str], tls: ssl.SSLContext | None = None) -> None:
        self.server = server
        self.open = True
        self.silent = False
        self.lines: set[asyncio.StreamWriter] = set()
        self.hellos: list[dict[str, Any]] = []
        self._tls = tls

    async def listen(self, port: int = 0) -> int:
        self._listening = await asyncio.start_server(self._come, "127.0.0.1", port, ssl=self._tls)
        return int(self._listening.sockets[0].getsockname()[1])

    def slam(self) -> None:
        """Close all connections and refuse new ones, as when the server dies."""
        self.open = False
        for line in list(self.lines):
            line.transport.abort()

    async def _come(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if self.silent:
            await reader.read()
        hello = json.loads(await reader.readline())
        self.hellos.append(hello)
        if not self.open:
            writer.write(json.dumps({"error": [1290, "HY000", "this server does not lead"]}).encode() + b"\n")
            writer.close()
            return
        there, back, greeting = await self._log_in(int(hello.get("capabilities", 0)))
        writer.write(json.dumps(greeting).encode() + b"\n")
        self.lines |= {writer, back}
        await asyncio.gather(_copy(reader, back), _copy(there, writer))
        self.lines -= {writer, back}

    async def _log_in(self, wanted: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter, dict[str, Any]]:
        host, port, user, password = self.server
        reader, writer = await asyncio.open_connection(host, port)
        greeting = await _packet(reader)
        version, _, rest = greeting[1:].partition(b"\0")
        nonce = rest[4:12] + rest[31:43]
        there = int.from_bytes(rest[13:15] + rest[18:20], "little") | int.from_bytes(rest[27:31], "little") << 32
        capabilities = (wanted | ALWAYS) & there & ~CLIENT_LONG_PASSWORD
        answer = scramble_native_password(password.encode(), nonce)
        writer.write(frame(
            (capabilities & 0xFFFFFFFF).to_bytes(4, "little") + (1 << 30).to_bytes(4, "little") + b"\x2d" + bytes(19)
            + (capabilities >> 32).to_bytes(4, "little") + user.encode() + b"\0" + bytes([len(answer)]) + answer
            + MYSQL_NATIVE_PASSWORD.encode() + b"\0", 1,
        ))  # fmt: skip
        reply = await _packet(reader)
        assert reply[0] == 0, reply
        return reader, writer, {
            "capabilities": capabilities, "connection": int.from_bytes(rest[:4], "little"), "version": version.decode(),
        }  # fmt: skip


async def _packet(reader: asyncio.StreamReader) -> bytes:
    head = await reader.readexactly(4)
    return await reader.readexactly(int.from_bytes(head[:3], "little"))


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()
    except OSError:
        pass
    finally:
        writer.close()
