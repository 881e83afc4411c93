"""The proxy's login to the MariaDB server, after which the connection is passed on to a query node."""

from __future__ import annotations

import os
import socket
from dataclasses import dataclass
from typing import Final

import pymysql  # type: ignore[import-untyped]
from pymysql.constants import CLIENT  # type: ignore[import-untyped]

from fauna.errors import SqlError
from fauna.link.mysql_connection import MysqlConnection

# The account for client statements. It cannot administer the server, its binlog or replication.
USER: Final = "fauna_client"
_LOGIN_S_MAX: Final = 10.0
# Capabilities that a query node cannot choose: those that affect the login or the packet format.
_NOT_ASKED: Final = CLIENT.SSL | CLIENT.COMPRESS | CLIENT.CONNECT_WITH_DB | 1 << 26

# The supported MariaDB capabilities: bulk operations and extended type metadata.
_MARIADBS: Final = 1 << 2 | 1 << 3


class _Connection(MysqlConnection):
    """A PyMySQL connection that can also request MariaDB's extended capabilities (`mariadbs`)."""

    mariadbs = 0
    _asked = False

    def write_packet(self, payload: bytes) -> None:
        if self.mariadbs and not self._asked:
            # In the login packet, they occupy bytes that MySQL leaves zero, and count only if CLIENT_MYSQL is unset.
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
    """Log in to the server; raise SqlError if it refuses or is not running."""
    try:
        connection = _Connection(
            unix_socket=server_socket, user=USER, autocommit=None, charset="utf8mb4", ssl_disabled=True,
            client_flag=capabilities & 0xFFFFFFFF & ~_NOT_ASKED, connect_timeout=_LOGIN_S_MAX, defer_connect=True,
        )  # fmt: skip
        connection.mariadbs = capabilities >> 32 & _MARIADBS
        connection.connect()
    except pymysql.err.Error as problem:
        number = problem.args[0] if problem.args and isinstance(problem.args[0], int) else 2002
        raise SqlError(number, "08S01", f"cannot log in to this node's MariaDB server: {problem.args[-1]}") from None
    try:
        assert connection.transport is not None
        own = socket.socket(fileno=os.dup(connection.transport.fileno()))
        own.setblocking(False)
        agreed = connection.client_flag & connection.server_capabilities | connection.mariadbs << 32
        return Login(own, agreed, connection.thread_id(), connection.get_server_info())
    finally:
        connection.drop()  # closes only PyMySQL's descriptor; nothing is sent to the server
