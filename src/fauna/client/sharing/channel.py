"""Messages on a Unix socket: each is a length and a pickle that can hold only data."""

from __future__ import annotations

import contextlib
import datetime
import decimal
import io
import pickle
import select
import socket
import struct
from collections.abc import Callable
from typing import Any, Final

from fauna.client.sharing.messages import unrepresentable

_HEADER: Final = struct.Struct("<4sQ")
_MARK: Final = b"FDB\x01"
_READ_BYTES: Final = 1 << 16
_PATIENCE: Final = struct.pack("ll", 1, 0)  # a `struct timeval`
_CLASSES: Final[dict[tuple[str, str], Any]] = {
    (each.__module__, each.__qualname__): each
    for each in (datetime.date, datetime.time, datetime.datetime, datetime.timedelta, decimal.Decimal, unrepresentable)
}


class NotDataError(ConnectionError):
    """A message, which has been read whole, holds an object of another class."""


class _DataOnly(pickle.Unpickler):
    """An unpickler that runs no code of the peer's choice: the peer may belong to a less privileged user."""

    def find_class(self, module: str, name: str) -> Any:
        if (module, name) not in _CLASSES:
            raise NotDataError(f"a {module}.{name} cannot be passed between processes")
        return _CLASSES[module, name]


def decoded(data: bytes | bytearray) -> Any:
    return _DataOnly(io.BytesIO(data)).load()


def encoded(message: object) -> bytes:
    return pickle.dumps(message, 5)


class Channel:
    """One end of a connection, for one thread at a time. A broken connection raises OSError.

    when_silent  is called after each second in which the peer has neither read nor sent; it may raise to end the wait
    """

    def __init__(self, sock: socket.socket, when_silent: Callable[[], None] | None = None) -> None:
        self._socket = sock
        self._unread = b""
        self.when_silent = when_silent
        sock.setblocking(True)
        if when_silent is not None:  # unlike `settimeout`, this costs no second system call for each message
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, _PATIENCE)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, _PATIENCE)

    def send(self, message: object) -> int:
        """Send a message and return its size."""
        body = pickle.dumps(message, 5)
        rest: bytes | memoryview = _HEADER.pack(_MARK, len(body)) + body
        while True:
            try:
                sent = self._socket.send(rest, socket.MSG_NOSIGNAL)
            except BlockingIOError:
                self._silent()
                continue
            if sent == len(rest):
                return len(body)
            rest = memoryview(rest)[sent:]

    def receive(self) -> Any:
        data = self._unread or self._read()
        while len(data) < _HEADER.size:
            data += self._read()
        mark, size = _HEADER.unpack_from(data)
        if mark != _MARK:
            raise ConnectionError("the other process sent an unreadable message")
        end = _HEADER.size + size
        if len(data) < end:
            parts, have = [data], len(data)
            while have < end:
                parts.append(self._read())
                have += len(parts[-1])
            data = b"".join(parts)
        self._unread = data[end:]
        return _DataOnly(io.BytesIO(data[_HEADER.size : end])).load()

    def _read(self) -> bytes:
        while True:
            try:
                data = self._socket.recv(_READ_BYTES)
            except BlockingIOError:
                self._silent()
                continue
            if not data:
                raise ConnectionResetError("the other process has closed the connection")
            return data

    def _silent(self) -> None:
        assert self.when_silent is not None
        self.when_silent()

    def stop_reading(self) -> None:
        """Make `receive` fail after what has been sent so far. Any thread may call this and the next two."""
        self._shut_down(socket.SHUT_RD)

    def stop_sending(self) -> None:
        self._shut_down(socket.SHUT_WR)

    def stop(self) -> None:
        self._shut_down(socket.SHUT_RDWR)

    def _shut_down(self, how: int) -> None:
        with contextlib.suppress(OSError):
            self._socket.shutdown(how)

    def has_hung_up(self) -> bool:
        """Return whether the peer has closed the connection, without reading from it."""
        waiting = select.poll()
        with contextlib.suppress(ValueError):  # closed here
            waiting.register(self._socket, select.POLLHUP)
        return bool(waiting.poll(0))

    @property
    def is_closed(self) -> bool:
        return self._socket.fileno() < 0

    def close(self) -> None:
        self.stop()
        self._socket.close()
