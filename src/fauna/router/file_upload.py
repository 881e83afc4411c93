"""The file of a passed-through LOAD DATA LOCAL, on its way from the client to a data node."""

from __future__ import annotations

from collections.abc import Callable

from fauna.router.backend.session import BackendSession
from fauna.wire.command_reply import CommandReply
from fauna.wire.framing import frame


class FileUpload:
    """The receiver of the client's payloads, up to the empty one.  It reads them only as fast as the data node does.

    on_end  is called after the empty payload, before any reply
    """

    def __init__(self, reply: CommandReply, server: BackendSession, on_end: Callable[[], None]) -> None:
        self._reply = reply
        self._incoming = reply.incoming
        self._server = server
        self._on_end = on_end
        self._problem: Exception | None = None
        self._has_ended = False

    def start(self, request: bytes) -> None:
        """Forward the data node's request for the file."""
        self._incoming.reader.expect(request[3] + 1)
        self._incoming.on_payload = self._payload
        self._reply.connection.write(request)
        self._read_on()

    def fail(self, problem: Exception) -> None:
        """Discard the rest of the file, and then report the error: a client reads no reply before that."""
        self._problem = problem
        self._read_on()

    def _read_on(self) -> None:
        if not self._has_ended:
            self._incoming.busy = False
            self._reply.workers.loop.call_soon(self._reply.resume, self._incoming.pump)

    def _payload(self, payload: bytes) -> None:
        sequence = self._incoming.reader.sequence
        if self._problem is None and not self._server.send_file(frame(payload, sequence - 1), self._read_on):
            self._incoming.busy = True
        if payload:
            return
        self._has_ended = True
        self._on_end()
        self._reply.sequence = sequence
        self._reply.begin_wait()
        if self._problem is not None:
            self._reply.fail(self._problem)
