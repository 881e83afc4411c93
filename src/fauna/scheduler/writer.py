"""Socket writers for an event loop. While the loop is busy with several sockets, a C thread (`sender.c`) sends for it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, Protocol

from fauna import native
from fauna.operating_system import processors


class SocketWriter(Protocol):
    """A replacement for a transport's `write`. No other code may write to that transport."""

    @property
    def write(self) -> Callable[[bytes], None]: ...

    def flush(self) -> None:
        """Make sure that everything written has been sent or handed to the transport."""

    def release(self) -> None:
        """Return the socket to the transport. Call this before closing the transport, at the latest in `connection_lost`."""


class _Direct:
    def __init__(self, transport: asyncio.Transport) -> None:
        self.write: Callable[[bytes], None] = transport.write

    def flush(self) -> None: ...
    def release(self) -> None: ...


class SocketWriters:
    """The socket writers of one event loop. Only that loop's thread may use them."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._sender: Any = None
        if native.HAS_SOCKET_THREADS and processors() > 1:
            self._sender = native.compiled().Sender(loop.call_soon)
            loop.add_reader(self._sender.fileno(), self._sender.rung)

    def of(self, transport: asyncio.Transport) -> SocketWriter:
        """Return a writer for a transport that passes bytes to its socket unchanged."""
        socket = transport.get_extra_info("socket") if self._sender is not None else None
        socket_writer: SocketWriter = (
            self._sender.socket_writer(transport, socket.fileno()) if socket is not None else _Direct(transport)
        )
        return socket_writer

    def close(self) -> None:
        """Stop the sender thread; the writers keep working without it."""
        if self._sender is not None:
            self._loop.remove_reader(self._sender.fileno())
            self._sender.close()
            self._sender = None
