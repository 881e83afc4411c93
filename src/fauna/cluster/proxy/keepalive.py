"""A line to a machine that is gone says nothing, and looks like one where nobody has anything to say."""

from __future__ import annotations

import socket
from typing import Final

from fauna.operating_system import set_tcp_options

# Of a query node's machine: its transactions are rolled back then.  Of a primary's: whoever waits for an answer is told.
_KEEPALIVE_TIMEOUT_MS: Final = 5000


def enable_keepalive(connection: socket.socket) -> None:
    """The kernel asks a silent line whether somebody is there, and ends it when nobody has answered for five seconds."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    set_tcp_options(connection, TCP_KEEPIDLE=2, TCP_KEEPINTVL=1, TCP_KEEPCNT=3, TCP_USER_TIMEOUT=_KEEPALIVE_TIMEOUT_MS)
