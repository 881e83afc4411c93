"""What an event loop writes to its sockets by: while it is busy with several, a thread in C sends for it (`native/sender.c`)."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, Protocol

from fauna import native
from fauna.operating_system import processors


class SocketWriter(Protocol):
    """Stands in the place of a transport, to which nobody else writes."""

    @property
    def write(self) -> Callable[[bytes], None]: ...

    def flush(self) -> None:
        """What has been written is sent, or with the transport."""

    def release(self) -> None:
        """Before the transport is closed, and at the latest in `connection_lost`: the socket is the transport's alone."""


class _Direct:
    def __init__(self, transport: asyncio.Transport) -> None:
        self.write: Callable[[bytes], None] = transport.write

    def flush(self) -> None: ...
    def release(self) -> None: ...


class SocketWriters:
    """Of one loop, and used in its thread alone."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._sender: Any = None
        library = native.compiled()
        if library is not None and processors() > 1:
            self._sender = library.Sender(loop.call_soon)
            loop.add_reader(self._sender.fileno(), self._sender.rung)

    def of(self, transport: asyncio.Transport) -> SocketWriter:
        """For a transport whose bytes are those of its socket."""
        socket = transport.get_extra_info("socket") if self._sender is not None else None
        socket_writer: SocketWriter = (
            self._sender.socket_writer(transport, socket.fileno()) if socket is not None else _Direct(transport)
        )
        return socket_writer

    def close(self) -> None:
        """The thread ends; outlets go on without it."""
        if self._sender is not None:
            self._loop.remove_reader(self._sender.fileno())
            self._sender.close()
            self._sender = None
