"""An HTTP connection: uvicorn's protocol, with the limits that uvicorn leaves to a proxy in front of it.

This is the only module that uses uvicorn's undocumented members, so pyproject.toml pins its minor version.
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from collections import deque
from typing import Final, cast

from uvicorn import Config
from uvicorn.protocols.http.httptools_impl import STATUS_LINE, HttpToolsProtocol, RequestResponseCycle
from uvicorn.server import ServerState

from fauna.errors import error
from fauna.scheduler.ports import host_of
from fauna.settings import Settings
from fauna.web.messages import HttpError, bad_request, error_response

HEAD_BYTES_MAX: Final = 16 * 1024
PIECE_BYTES: Final = 64 * 1024  # each such piece of an upload extends its deadline
PIPELINED_MAX: Final = 100
NEVER_S: Final = 10**7  # replaces the libraries' timeouts, which would cut off a slow download; see `Connection.sweep`


class Connection(HttpToolsProtocol):
    """The protocol object of one socket, and the `messages.Client` of its requests. Without `tls` it speaks plain HTTP."""

    def __init__(self, config: Config, state: ServerState, settings: Settings, tls: ssl.SSLContext | None) -> None:
        super().__init__(config, state, {"client": self})
        self.ending = asyncio.Event()
        self._settings = settings
        self._tls = tls
        self._unanswered: deque[RequestResponseCycle] = deque()
        self._in_head = False
        self._refusal: HttpError | None = None
        self._framing_bytes = 0  # received since the last end of a head, piece of a body or end of a request
        self._body_bytes = 0
        self._expect_request()

    # --- the socket ---

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        """Count the client before its TLS handshake, which uses the certificate that is current now."""
        self._socket = self.transport = transport
        self.peer_host = host_of(transport)
        if len(self.connections) >= self._settings.http_connections_max or self.server_state.lame_duck:
            transport.abort()
        elif self._tls is None:
            super().connection_made(transport)
        else:
            self.connections.add(self)
            # Eager, so that TLS has the socket before its first bytes are read.
            self._handshake = asyncio.Task(self._secure(self._tls), loop=self.loop, eager_start=True)

    async def _secure(self, tls: ssl.SSLContext) -> None:
        with contextlib.suppress(OSError):
            secured = await self.loop.start_tls(self._socket, self, tls, server_side=True, ssl_shutdown_timeout=NEVER_S)
            if not self._socket.is_closing():
                super().connection_made(cast(asyncio.Transport, secured))
                self.transport.set_write_buffer_limits(PIECE_BYTES)
                return
        self.connection_lost(None)

    def eof_received(self) -> None:
        self.ending.set()

    def connection_lost(self, exc: Exception | None) -> None:
        self._disconnect()
        super().connection_lost(exc)
        # Break the reference cycles, which would keep the TLS buffers until a garbage collection.
        self._unanswered.clear()
        self.app_state = self.scope = self.cycle = None  # type: ignore[assignment]

    def resume_writing(self) -> None:
        self._unsent = 0
        super().resume_writing()

    def abort(self) -> None:
        self._disconnect()
        self._socket.abort()

    def _disconnect(self) -> None:
        """Tell every request that its client has gone; uvicorn tells only the last of a pipeline."""
        self.ending.set()
        for cycle in self._unanswered:
            cycle.disconnected = True
            cycle.message_event.set()

    def shutdown(self) -> None:
        """End a stream, and close if there is nothing more to send. This is repeated until the connection is gone."""
        self.ending.set()
        if not self._is_answering():
            self._disconnect()
            self.transport.close()
            if not self.transport.get_write_buffer_size():
                self._socket.close()  # without waiting for the client's close_notify

    # --- time limits ---

    def _expect_request(self) -> None:
        self._unsent = 0
        self._deadline = self.loop.time() + self._settings.connect_timeout

    def _is_answering(self) -> bool:
        return bool(self._unanswered) and not self._unanswered[0].more_body

    def sweep(self, now: float) -> None:
        """Drop a client that has read nothing for `net_write_timeout`, or has not sent its request in `connect_timeout`."""
        before, self._unsent = self._unsent, self._socket.get_write_buffer_size()
        if self.transport is not self._socket:
            self._unsent += self.transport.get_write_buffer_size()
        if self._unsent < before or (self._unsent and not before):
            self._deadline = now + (self._settings.net_write_timeout if self._unsent else self._settings.connect_timeout)
        elif now < self._deadline or (self._is_answering() and not self._unsent):
            return
        elif (self._in_head or self._unanswered) and not self._unsent and not self.transport.is_closing():
            self._refuse(HttpError(408, error("NET_READ_INTERRUPTED")))
        else:
            self.abort()

    # --- requests; an exception in a callback of the parser leads to `send_400_response` ---

    def data_received(self, data: bytes | memoryview) -> None:
        if self._refusal is None:
            self._framing_bytes += len(data)
            super().data_received(data)
        if self._refusal is None and self._framing_bytes > HEAD_BYTES_MAX:
            self._refuse(_head_too_long())

    def on_message_begin(self) -> None:
        self._in_head = True
        super().on_message_begin()

    def on_header(self, name: bytes, value: bytes) -> None:
        if self._in_head:  # a trailer must not add to the headers that have been checked
            super().on_header(name, value)

    def on_headers_complete(self) -> None:
        self._in_head, self._framing_bytes = False, 0
        if self.parser.get_http_version() not in ("1.0", "1.1"):
            self._refusal = HttpError(505, error("UNKNOWN_ERROR", "only HTTP/1.1 and HTTP/1.0 are supported"))
        elif len(self.url) + sum([len(name) + len(value) for name, value in self.headers]) > HEAD_BYTES_MAX:
            self._refusal = _head_too_long()
        elif len(self._unanswered) >= PIPELINED_MAX:
            self._refusal = bad_request("too many pipelined requests")
        if self._refusal is not None:
            raise self._refusal
        super().on_headers_complete()
        self._unanswered.append(self.cycle)

    def on_body(self, body: bytes) -> None:
        self._framing_bytes = 0
        self._body_bytes += len(body)
        if self._body_bytes >= PIECE_BYTES and len(self._unanswered) == 1:
            self._body_bytes = 0
            self._expect_request()
        super().on_body(body)

    def on_message_complete(self) -> None:
        self._framing_bytes = 0
        super().on_message_complete()
        if not self.pipeline:
            self.flow.resume_reading()  # so that a disconnect is noticed while the request runs

    # --- responses ---

    def before_streaming(self, size: int) -> None:
        """Let a client of HTTP/1.0, which knows no chunks, have the next `size` bytes as they are."""
        cycle = self._unanswered[0]
        if cycle.scope["http_version"] == "1.0":
            cycle.chunked_encoding, cycle.expected_content_length = False, size

    @property
    def is_gone(self) -> bool:
        return self.transport.is_closing() or self._socket.is_closing()

    def on_response_complete(self) -> None:
        self._unanswered.popleft()
        self._expect_request()
        if self.ending.is_set():
            self.transport.close()
        super().on_response_complete()

    def send_400_response(self, msg: str) -> None:
        self._refuse(self._refusal or bad_request("invalid HTTP/1.1 request"))

    def _refuse(self, problem: HttpError) -> None:
        """Read no more requests. Close after those that are complete, or else send the error and close."""
        self._refusal = problem
        if self._is_answering():
            next(each for each in reversed(self._unanswered) if not each.more_body).keep_alive = False
            return
        if not (self.is_gone or any(each.response_started for each in self._unanswered)):
            response = error_response(problem)
            headers = [*self.server_state.default_headers, *response.raw_headers, (b"connection", b"close")]
            head = b"".join([b"%b: %b\r\n" % each for each in headers])
            self.transport.write(b"%b%b\r\n%b" % (STATUS_LINE[problem.status], head, bytes(response.body)))
        self._disconnect()
        self.transport.close()


def _head_too_long() -> HttpError:
    return HttpError(431, error("UNKNOWN_ERROR", f"the request line and headers are longer than {HEAD_BYTES_MAX} bytes"))
