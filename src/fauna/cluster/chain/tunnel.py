"""The proxy's relay between another node and this node's ledger. It is not fenced, because sealed blocks never change."""

from __future__ import annotations

import asyncio

from fauna.cluster.chain.requests import NOT_RUNNING
from fauna.errors import FaunaError


class _End(asyncio.Protocol):
    def __init__(self, other: asyncio.Transport) -> None:
        self._other = other

    def data_received(self, data: bytes) -> None:
        if not self._other.is_closing():
            self._other.write(data)  # one request or reply at a time bounds the buffer

    def connection_lost(self, exc: Exception | None) -> None:
        self._other.abort()


async def open_tunnel(client: asyncio.Transport, ledger_socket: str) -> None:
    if not ledger_socket:
        raise FaunaError("the node keeps no history, because it runs with --chain off")
    try:
        ledger, _ = await asyncio.get_running_loop().create_unix_connection(lambda: _End(client), ledger_socket)
    except OSError:
        raise FaunaError(NOT_RUNNING) from None
    if client.is_closing():
        ledger.abort()
    else:
        client.set_protocol(_End(ledger))
        client.write(b"{}\n")
