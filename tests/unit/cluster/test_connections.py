"""Connections between nodes."""

from __future__ import annotations

import asyncio
import socket
import ssl
import sys
from pathlib import Path

import pytest

from fauna.cluster.proxy import keepalive
from fauna.cluster.proxy.tls_connection import accepted, connect
from fauna.cluster.tls import client_context, server_context
from tests.unit.cluster.certificates import cluster

# TLS between nodes: data of any size passes in both directions, and a certificate of the cluster is required.
SIZES = (1, 100, 16_384, 16_385, 3_000_000)


class Echo(asyncio.Protocol):
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        self.transport.write(data)  # type: ignore[attr-defined]


class Guest(asyncio.Protocol):
    def __init__(self) -> None:
        self.found = b""
        self.changed = asyncio.Event()
        self.lost = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        self.found += data
        self.changed.set()

    def connection_lost(self, exc: Exception | None) -> None:
        self.lost = True
        self.changed.set()

    async def until(self, size: int) -> None:
        async with asyncio.timeout(20):
            while len(self.found) < size and not self.lost:
                self.changed.clear()
                await self.changed.wait()


def spoken(server_context: ssl.SSLContext, guest: ssl.SSLContext, sizes: tuple[int, ...]) -> Guest:
    """Return a client after it has sent messages of these sizes."""

    async def run() -> Guest:
        server = await asyncio.get_running_loop().create_server(lambda: accepted(Echo(), server_context), "127.0.0.1", 0)
        found = Guest()
        async with server:
            await connect(found, "127.0.0.1", server.sockets[0].getsockname()[1], guest)
            sent = 0
            for size in sizes:
                found.transport.write(b"x" * size)  # type: ignore[attr-defined]
                sent += size
                await found.until(sent)
            found.transport.close()
            await found.until(sent + 1)
        return found

    return asyncio.run(run())


def test_any_number_of_bytes_goes_both_ways(tmp_path: Path) -> None:
    node = cluster(tmp_path)
    found = spoken(server_context(node), client_context(node), SIZES)
    assert found.lost
    assert found.found == b"x" * sum(SIZES)


def test_another_cluster_s_guest_gets_nothing(tmp_path: Path) -> None:
    node, other = cluster(tmp_path / "a"), cluster(tmp_path / "b")
    with pytest.raises(ssl.SSLError):
        spoken(server_context(node), client_context(other), (1,))
    without = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    without.check_hostname, without.verify_mode = False, ssl.CERT_NONE
    assert spoken(server_context(node), without, (1,)).found == b""


SIZE = 16 << 20


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the timeout")
def test_the_timeout_is_suspended_while_the_peer_does_not_read(monkeypatch):
    """The timeout for dead peers spares one that only reads slowly."""
    monkeypatch.setattr(keepalive, "_CHECK_S", 0.01)

    async def timeout_becomes(writer, wanted_ms):
        async with asyncio.timeout(30):
            while writer.get_extra_info("socket").getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT) != wanted_ms:
                await asyncio.sleep(0.01)

    async def exchange(listener):
        _, writer = await asyncio.open_connection(*listener.getsockname())
        with listener.accept()[0] as peer:
            keepalive.enable_keepalive(writer.transport)
            writer.write(bytes(SIZE))
            await timeout_becomes(writer, 0)
            assert len(await asyncio.to_thread(peer.recv, SIZE, socket.MSG_WAITALL)) == SIZE
            await timeout_becomes(writer, 5000)
        writer.close()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        asyncio.run(exchange(listener))
