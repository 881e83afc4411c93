"""TLS between cluster nodes on an event loop, with records built in memory buffers.

A short packet costs a third of what it does with asyncio's TLS, because no exception is raised for each read.
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from functools import partial
from typing import Any, Final, cast

from fauna import native
from fauna.coordinator.host_lookup import open_connection

_HANDSHAKE_S_MAX: Final = 10.0
_RECORD_BYTES_MAX: Final = 16 * 1024
_UNSENT_BYTES_MAX: Final = 512 * 1024  # above this, `inner` is told to pause


async def connect(inner: asyncio.Protocol, host: str, port: int, tls: ssl.SSLContext | None) -> None:
    """Connect `inner` and return once it has its transport. Raise OSError (including ssl.SSLError) on failure."""
    loop = asyncio.get_running_loop()
    if tls is None:
        await open_connection(inner, host, port)
        return
    ready: asyncio.Future[None] = loop.create_future()
    line = TlsConnection(inner, tls.wrap_bio, ready)
    try:
        await open_connection(line, host, port)
        await ready
    except BaseException:
        line.abort()
        raise


def accepted(inner: asyncio.Protocol, tls: ssl.SSLContext) -> asyncio.Protocol:
    """Return the protocol for an accepted connection."""
    return TlsConnection(inner, tls.wrap_bio, None)


def beneath(transport: Any) -> asyncio.Transport:
    """Return the raw socket transport under a transport from `connect`."""
    return cast(asyncio.Transport, transport._socket if isinstance(transport, TlsConnection) else transport)


def idle_socket(transport: Any) -> tuple[int, Any] | None:
    """Return the descriptor and its `TlsRecords` (None without TLS) if a thread in C can take them and no output is pending."""
    socket = beneath(transport)
    records = transport.records if isinstance(transport, TlsConnection) else None
    if transport.is_closing() or socket.is_closing() or socket.get_write_buffer_size():
        return None
    return None if records is None and socket is not transport else (socket.get_extra_info("socket").fileno(), records)


class TlsConnection(asyncio.Protocol):
    """A TLS layer that is the socket's protocol and the transport of `inner`, which starts after the handshake.

    records  see `native.with_records`
    """

    def __init__(self, inner: asyncio.Protocol, wrap: Any, ready: asyncio.Future[None] | None) -> None:
        """Set up the layer. `wrap` is `SSLContext.wrap_bio`; on the client side, `ready` completes when `inner` has started."""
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
            self._advance_handshake()

    def data_received(self, data: bytes) -> None:
        incoming = self._in
        incoming.write(data)
        if not self._begun and not self._advance_handshake():
            return
        tls = self._tls
        plain = b""
        try:
            plain = tls.read(_RECORD_BYTES_MAX)
            if incoming.pending or tls.pending():
                plain = self._rest(plain)
        except ssl.SSLWantReadError:  # a partial record, or a TLS control record
            return
        except ssl.SSLError as problem:
            self._fail(problem)
            return
        if plain:
            self._inner.data_received(plain)
        else:
            self.close()

    def _rest(self, first: bytes) -> bytes:
        """Return `first` followed by the plaintext of the remaining buffered records."""
        pieces = [first]
        with contextlib.suppress(ssl.SSLWantReadError):
            while pieces[-1] and (self._in.pending or self._tls.pending()):
                pieces.append(self._tls.read(_RECORD_BYTES_MAX))
        return b"".join(pieces)

    def _advance_handshake(self) -> bool:
        """Advance the handshake and return whether it is complete."""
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
        """Close after invalid TLS data or a foreign certificate, sending an alert if possible."""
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
            self._ready.set_exception(problem or ConnectionResetError("the peer closed the connection"))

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

    def set_protocol(self, inner: asyncio.Protocol) -> None:
        self._inner = inner

    def writelines(self, pieces: Any) -> None:
        self.write(b"".join(pieces))

    def _send(self) -> None:
        if self._out.pending and self._socket is not None:
            self._socket.write(self._out.read())

    def close(self) -> None:
        """Close after sending the buffered data and a TLS close notification."""
        if not self._open:
            return
        self._open = False
        if self._begun:
            with contextlib.suppress(ssl.SSLError):  # do not wait for the peer's close notification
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
