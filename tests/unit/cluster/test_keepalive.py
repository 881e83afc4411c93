"""The timeout for dead peers spares one that only reads slowly."""

import asyncio
import socket
import sys

import pytest

from fauna.cluster.proxy import keepalive

SIZE = 16 << 20


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the timeout")
def test_the_timeout_is_suspended_while_the_peer_does_not_read(monkeypatch):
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
