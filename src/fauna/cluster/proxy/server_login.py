"""A client's login at the server, behind which a query node gets the connection as it is."""

from __future__ import annotations

import os
import socket
from dataclasses import dataclass
from typing import Final

import pymysql  # type: ignore[import-untyped]
import pymysql.connections  # type: ignore[import-untyped]
from pymysql.constants import CLIENT  # type: ignore[import-untyped]

from fauna.errors import SqlError

# For everything that clients do, and nothing that steers the server, its binlog or replication.
USER: Final = "fauna_client"
_LOGIN_S_MAX: Final = 10.0
# What is not the query node's to choose: how the login itself goes, and what would change the form of packets.
_NOT_ASKED: Final = CLIENT.SSL | CLIENT.COMPRESS | CLIENT.CONNECT_WITH_DB | 1 << 26

# Of MariaDB's own capabilities: bulk operations, and metadata with more about types.
_MARIADBS: Final = 1 << 2 | 1 << 3


class _Connection(pymysql.connections.Connection):  # type: ignore[misc]
    """mariadbs  capabilities of MariaDB's own, which PyMySQL does not know"""

    mariadbs = 0
    _asked = False

    def write_packet(self, payload: bytes) -> None:
        if self.mariadbs and not self._asked:
            # The first packet is the login.  There they stand where MySQL has zeros, and count without the flag CLIENT_MYSQL.
            payload = bytes([payload[0] & ~1]) + payload[1:28] + self.mariadbs.to_bytes(4, "little") + payload[32:]
        self._asked = True
        super().write_packet(payload)


@dataclass(frozen=True, slots=True)
class Login:
    socket: socket.socket
    capabilities: int
    connection: int
    version: str


def log_in(server_socket: str, capabilities: int) -> Login:
    """SqlError when the server refuses, or is not there."""
    try:
        connection = _Connection(
            unix_socket=server_socket, user=USER, autocommit=None, charset="utf8mb4", ssl_disabled=True,
            client_flag=capabilities & 0xFFFFFFFF & ~_NOT_ASKED, connect_timeout=_LOGIN_S_MAX, defer_connect=True,
        )  # fmt: skip
        connection.mariadbs = capabilities >> 32 & _MARIADBS
        connection.connect()
    except pymysql.err.Error as problem:
        number = problem.args[0] if problem.args and isinstance(problem.args[0], int) else 2002
        raise SqlError(number, "08S01", f"the server of this node lets nobody in: {problem.args[-1]}") from None
    try:
        own = socket.socket(fileno=os.dup(connection._sock.fileno()))
        own.setblocking(False)
        agreed = connection.client_flag & connection.server_capabilities | connection.mariadbs << 32
        return Login(own, agreed, connection.thread_id(), connection.get_server_info())
    finally:
        connection._force_close()  # its own descriptor; the server is told nothing
