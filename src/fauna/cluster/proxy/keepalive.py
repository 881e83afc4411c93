"""TCP keepalive, which tells a dead peer from an idle one."""

from __future__ import annotations

import asyncio
import socket
from contextlib import suppress
from typing import Final

from fauna.operating_system import is_peer_not_reading, set_tcp_options

# After this time, a dead query node's transactions are rolled back, and clients waiting for a dead primary get an error.
_KEEPALIVE_TIMEOUT_MS: Final = 5000
_CHECK_S: Final = 2.0


def enable_keepalive(transport: asyncio.BaseTransport) -> None:
    """Make the kernel probe an idle connection and close it after five seconds without a response."""
    connection = transport.get_extra_info("socket")
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    set_tcp_options(connection, TCP_KEEPIDLE=2, TCP_KEEPINTVL=1, TCP_KEEPCNT=3, TCP_USER_TIMEOUT=_KEEPALIVE_TIMEOUT_MS)
    _spare_slow_reader(transport, False)


def _spare_slow_reader(transport: asyncio.BaseTransport, was_spared: bool) -> None:
    """Suspend the timeout while the peer is only not reading, as behind a slow client. Linux would apply it there too."""
    if transport.is_closing():
        return
    connection = transport.get_extra_info("socket")
    with suppress(OSError):
        is_spared = is_peer_not_reading(connection)
        if is_spared != was_spared:
            set_tcp_options(connection, TCP_USER_TIMEOUT=0 if is_spared else _KEEPALIVE_TIMEOUT_MS)
        asyncio.get_running_loop().call_later(_CHECK_S, _spare_slow_reader, transport, is_spared)
