"""TLS between the nodes of a cluster, on an event loop: records are made here, from memory, and the socket has bytes alone.

A short packet costs a third of what it does with the loop's own TLS: no exception is raised for each that is read.
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from functools import partial
from typing import Any, Final, cast

from fauna import native

_HANDSHAKE_S_MAX: Final = 10.0
_RECORD_BYTES_MAX: Final = 16 * 1024
_UNSENT_BYTES_MAX: Final = 512 * 1024  # beyond, `inner` is to pause


async def connect(inner: asyncio.Protocol, host: str, port: int, tls: ssl.SSLContext | None) -> None:
    """Returns when `inner` has its transport.  OSError, of which ssl.SSLError is one, when there is no way there."""
    loop = asyncio.get_running_loop()
    if tls is None:
        await loop.create_connection(lambda: inner, host, port)
        return
    ready: asyncio.Future[None] = loop.create_future()
    line = TlsConnection(inner, tls.wrap_bio, ready)
    try:
        await loop.create_connection(lambda: line, host, port)
        await ready
    except BaseException:
        line.abort()
        raise


def accepted(inner: asyncio.Protocol, tls: ssl.SSLContext) -> asyncio.Protocol:
    """For somebody who has come to a listening socket."""
    return TlsConnection(inner, tls.wrap_bio, None)


def beneath(transport: Any) -> asyncio.Transport:
    """The transport whose bytes are the socket's, of one that `connect` has given."""
    return cast(asyncio.Transport, transport._socket if isinstance(transport, TlsConnection) else transport)


class TlsConnection(asyncio.Protocol):
    """The socket's protocol, and the transport of `inner`, which begins once both sides know each other.

    records  see `native.with_records`
    """

    def __init__(self, inner: asyncio.Protocol, wrap: Any, ready: asyncio.Future[None] | None) -> None:
        """wrap: `SSLContext.wrap_bio`; ready: of who connects, told when `inner` has begun."""
        self._inner = inner
        self._ready = ready
        self._in = ssl.MemoryBIO()
        self._out = ssl.MemoryBIO()
        made = native.with_records(partial(wrap, self._in, self._out, server_side=ready is None))
        self._tls: ssl.SSLObject = made[0]
        self.records = made[1]
        self._begun = False
        self._open = True
        self._problem: Exception | None = None
        self._socket: asyncio.Transport | None = None
        self._too_late: asyncio.TimerHandle | None = None

    # --- the socket's protocol -------------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._socket = socket = cast(asyncio.Transport, transport)
        socket.set_write_buffer_limits(high=_UNSENT_BYTES_MAX)
        self._too_late = asyncio.get_running_loop().call_later(_HANDSHAKE_S_MAX, socket.abort)
        if self._ready is not None:
            self._shake_hands()

    def data_received(self, data: bytes) -> None:
        incoming = self._in
        incoming.write(data)
        if not self._begun and not self._shake_hands():
            return
        tls = self._tls
        plain = b""
        try:
            plain = tls.read(_RECORD_BYTES_MAX)
            if incoming.pending or tls.pending():
                plain = self._rest(plain)
        except ssl.SSLWantReadError:  # a part of a record, or one of TLS itself
            return
        except ssl.SSLError as problem:
            self._fail(problem)
            return
        if plain:
            self._inner.data_received(plain)
        else:
            self.close()

    def _rest(self, first: bytes) -> bytes:
        """What several records have."""
        pieces = [first]
        with contextlib.suppress(ssl.SSLWantReadError):
            while pieces[-1] and (self._in.pending or self._tls.pending()):
                pieces.append(self._tls.read(_RECORD_BYTES_MAX))
        return b"".join(pieces)

    def _shake_hands(self) -> bool:
        """Whether that is done."""
        try:
            self._tls.do_handshake()
        except ssl.SSLWantReadError:
            self._send()
            return False
        except ssl.SSLError as problem:
            self._fail(problem)
            return False
        self._send()
        self._begun = True
        assert self._too_late is not None
        self._too_late.cancel()
        self._inner.connection_made(cast(asyncio.Transport, self))
        if self._ready is not None and not self._ready.done():
            self._ready.set_result(None)
        return True

    def _fail(self, problem: Exception) -> None:
        """What came is no TLS, or nobody of this cluster: the other side is told, if it can be."""
        self._problem = problem
        self._send()
        self._open = False
        assert self._socket is not None
        self._socket.close()

    def connection_lost(self, exc: Exception | None) -> None:
        self._open = False
        problem = self._problem or exc
        assert self._too_late is not None
        self._too_late.cancel()
        if self._begun:
            self._inner.connection_lost(problem)
        elif self._ready is not None and not self._ready.done():
            self._ready.set_exception(problem or ConnectionResetError("it has hung up"))

    def pause_writing(self) -> None:
        if self._begun:
            self._inner.pause_writing()

    def resume_writing(self) -> None:
        if self._begun:
            self._inner.resume_writing()

    # --- the transport of `inner` ------------------------------------------------------------------------------------------

    def write(self, data: bytes) -> None:
        if self._open and data:
            assert self._socket is not None
            self._tls.write(data)
            self._socket.write(self._out.read())

    def writelines(self, pieces: Any) -> None:
        self.write(b"".join(pieces))

    def _send(self) -> None:
        if self._out.pending and self._socket is not None:
            self._socket.write(self._out.read())

    def close(self) -> None:
        """When everything is sent, and the last is that this is the end."""
        if not self._open:
            return
        self._open = False
        if self._begun:
            with contextlib.suppress(ssl.SSLError):  # it wants the other side's own end, which nobody waits for
                self._tls.unwrap()
            self._send()
        if self._socket is not None:
            self._socket.close()

    def abort(self) -> None:
        self._open = False
        if self._socket is not None:
            self._socket.abort()

    def is_closing(self) -> bool:
        return not self._open

    def pause_reading(self) -> None:
        if self._socket is not None:
            self._socket.pause_reading()

    def resume_reading(self) -> None:
        if self._socket is not None:
            self._socket.resume_reading()

    def get_extra_info(self, name: str) -> Any:
        return self._socket.get_extra_info(name) if self._socket is not None else None
