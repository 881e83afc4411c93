"""Requests to a data node's ledger: lines of JSON on its Unix socket, which other nodes reach through the agent's proxy."""

from __future__ import annotations

import base64
import json
import select
import socket
import ssl
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any, Final

from fauna.cluster.peer_client import Unreachable
from fauna.cluster.topology import host_and_port
from fauna.coordinator.host_lookup import connect
from fauna.errors import SqlError

SOCKET: Final = "ledger.socket"
AWAITS_COPY: Final = "the binlog does not continue from this ledger's position; waiting for a copy of another node's ledger"
NOT_RUNNING: Final = "the ledger process, which keeps this node's history, is not running"
_CONNECT_S_MAX: Final = 2.0
_SILENCE_S_MAX: Final = 10.0
WORKING: Final = b"\n"
"""The line that a ledger sends each second during a long request."""


def encoded(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":"), default=lambda data: {"$": base64.b64encode(data).decode()}).encode() + b"\n"


def decoded(line: bytes) -> Any:
    return json.loads(line, object_hook=lambda found: base64.b64decode(found["$"]) if "$" in found else found)


class LedgerConnection:
    """A connection for one thread at a time. Its methods raise Unreachable, or the SqlError that the ledger reports."""

    def __init__(self, line: socket.socket) -> None:
        line.settimeout(_SILENCE_S_MAX)
        self._line, self._replies = line, line.makefile("rb")

    @classmethod
    def local(cls, path: str) -> LedgerConnection:
        line = socket.socket(socket.AF_UNIX)
        line.settimeout(_CONNECT_S_MAX)
        if line.connect_ex(path):
            line.close()
            raise Unreachable(NOT_RUNNING)
        return cls(line)

    @classmethod
    def remote(cls, address: str, tls: ssl.SSLContext | None, shard: int) -> LedgerConnection:
        with ExitStack() as opened:
            try:
                line = opened.enter_context(connect(host_and_port(address), _CONNECT_S_MAX))
                line.settimeout(_CONNECT_S_MAX)
                line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                connection = cls(tls.wrap_socket(line) if tls is not None else line)
                opened.callback(connection.close)
                connection.exchange({"ledger": True, "shard": shard})
            except (OSError, SqlError) as problem:
                raise Unreachable(getattr(problem, "message", "") or f"{address} does not answer: {problem}") from None
            opened.pop_all()
            return connection

    @property
    def is_open(self) -> bool:
        """Whether an idle connection is usable. One with input pending has been closed by its peer."""
        pending = select.poll()
        pending.register(self._line, select.POLLIN)
        return not pending.poll(0)

    def call(self, name: str, *arguments: object) -> Any:
        return self.exchange({"call": name, "arguments": arguments})["result"]

    def exchange(self, request: dict[str, Any], working: Callable[[], None] = lambda: None) -> dict[str, Any]:
        """Send a request and return the reply. `working` may raise to give up a long one."""
        try:
            self._line.sendall(encoded(request))
            while (line := self._replies.readline()) == WORKING:
                working()
            reply: dict[str, Any] = decoded(line)
        except OSError, ValueError:
            raise Unreachable("the ledger process, which keeps this node's history, does not answer") from None
        if "error" in reply:
            raise SqlError(*reply["error"])
        if "unable" in reply:
            raise Unreachable(reply["unable"])
        return reply

    def close(self) -> None:
        self._replies.close()
        self._line.close()
