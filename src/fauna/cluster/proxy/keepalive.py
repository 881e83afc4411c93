"""TCP keepalive, which tells a dead peer from an idle one."""

from __future__ import annotations

import socket
from typing import Final

from fauna.operating_system import set_tcp_options

# After this time, a dead query node's transactions are rolled back, and clients waiting for a dead primary get an error.
_KEEPALIVE_TIMEOUT_MS: Final = 5000


def enable_keepalive(connection: socket.socket) -> None:
    """Make the kernel probe an idle connection and close it after five seconds without a response."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    set_tcp_options(connection, TCP_KEEPIDLE=2, TCP_KEEPINTVL=1, TCP_KEEPCNT=3, TCP_USER_TIMEOUT=_KEEPALIVE_TIMEOUT_MS)
