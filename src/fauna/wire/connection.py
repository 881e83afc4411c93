"""A client connection, from the greeting to the close.

A connection is in one of three phases, each a function in `incoming.on_payload`: login (`login`), commands (`command_phase`),
or the file transfer of a LOAD DATA LOCAL (`infile`). No task is created per packet: input is handled inside `data_received`,
and work that must wait resumes from a callback.
"""

from __future__ import annotations

import asyncio
import logging
import ssl
from collections.abc import Callable
from struct import Struct
from typing import Any, Final, Protocol, cast

from fauna.access.passwords import new_nonce
from fauna.access.server_keys import Keys
from fauna.errors import SqlError, error
from fauna.scheduler.inline_syncs import InlineSyncs
from fauna.scheduler.offload import Offloads
from fauna.scheduler.ports import host_of
from fauna.scheduler.workers import Workers
from fauna.scheduler.writer import SocketWriters
from fauna.session.charset import UTF8MB4
from fauna.session.status.global_counters import Counters
from fauna.settings import Settings
from fauna.sqltypes import Ticket
from fauna.wire import replies
from fauna.wire.auth import Authenticator
from fauna.wire.backend import Backend
from fauna.wire.framing import frame
from fauna.wire.incoming import Incoming, Phase
from fauna.wire.layers import Layers
from fauna.wire.offload import SocketOffloader
from fauna.wire.traffic import bytes_of

log = logging.getLogger("fauna")
WRITE_BUFFER_HIGH: Final = 512 * 1024
_QUIT_BYTES: Final = 5
_header: Final = Struct("<I").unpack_from


class Server(Protocol):
    """The interface that a connection, its login and its commands need from the server (`server.WireServer`)."""

    settings: Settings
    backend: Backend
    loop: asyncio.AbstractEventLoop
    workers: Workers
    socket_writers: SocketWriters
    offloads: Offloads
    inline_syncs: InlineSyncs
    keys: Keys
    authenticator: Authenticator
    counters: Counters

    @property
    def require_secure_transport(self) -> bool: ...

    def admit(self, connection: Connection) -> SqlError | None: ...
    def forget(self, connection: Connection) -> None: ...
    def greet(self, connection: Connection) -> None: ...
    def change_user(self, connection: Connection, payload: bytes, capabilities: int) -> None: ...
    def commands_of(self, connection: Connection, session: Any, capabilities: int) -> Any: ...
    def submit_infile(self, work: Callable[..., None], *args: Any) -> None: ...
    def verify(self, check: Callable[[], bool], then: Callable[[bool | Exception], None]) -> None: ...


class Connection(asyncio.Protocol):
    """The protocol object of one socket.

    write         sends bytes
    lost          the client has disconnected, and no command runs for it any more
    write_paused  the client reads too slowly; `on_writable` is called when it has caught up
    since         the start time of the state that a timeout applies to: logging in, idle, not reading or closing
    """

    def __init__(self, server: Server, connection_id: int) -> None:
        self.server = server
        self.connection_id = connection_id
        self.nonce = new_nonce()
        self.phase: Phase | None = None
        self.lost = False
        self._final_traffic: tuple[int, int] | None = None
        self._unread_bytes: int | None = None  # of replies, while commands run on after a disconnect
        self.closing = False
        self.close_when_done = False
        self.write_paused = False
        self.on_writable: Callable[[], None] | None = None
        self.since = server.loop.time()
        self._inline_syncs = server.inline_syncs
        self._received_from = server.inline_syncs.received_from

    # --- the socket ------------------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        self.transport.set_write_buffer_limits(high=WRITE_BUFFER_HIGH)
        self.peer_host = host_of(self.transport)
        self._socket_writer = self.server.socket_writers.of(self.transport)
        self.layers = Layers(self._socket_writer.write, self._tls_closed)
        self.write = self.layers.write
        self._unwrap = self.layers.unwrap
        self.incoming = Incoming(self.transport, self.server.loop, self.fail, self.broken)
        self.offloader = SocketOffloader(
            self.transport, self._socket_writer, self.layers, self.incoming, self.server.offloads, self._left_by_thread
        )
        try:
            refusal = self.server.admit(self)
            if refusal is not None:
                self.write(replies.err(0, refusal, before_handshake=True))
                self.close()
                return
            self.server.greet(self)
        except Exception as problem:  # noqa: BLE001 (logged; the client is told 1105)
            self.broken(problem)

    def sync_if_alone(self, commit: Ticket) -> bool:
        """Sync a commit on the loop, unless another client or a further command would wait for that. Return whether it has."""
        syncs = self._inline_syncs
        return syncs.is_alone(self.connection_id) and not self.incoming.reader.buffered() and syncs.sync(commit)

    def _left_by_thread(self, data: bytes) -> None:
        self.data_received(data, is_unwrapped=True)

    def data_received(self, data: bytes, is_unwrapped: bool = False) -> None:
        self._received_from(self.connection_id)
        try:
            if self._unwrap is not None and not is_unwrapped:
                data = self._unwrap(data)
            size = len(data) - 4
            incoming = self.incoming
            # The header must have the length of all the rest, and sequence id 0.
            if incoming.run_single_packet and 0 < size <= incoming.straight_bytes_max and _header(data)[0] == size:
                incoming.commands += 1
                incoming.dispatch(data[4:])
            elif data:
                incoming.feed(data)
        except SqlError as problem:
            self.fail(problem)
        except ssl.SSLError:
            self.abort()
        except Exception as problem:  # noqa: BLE001 (logged; the client is told 1105)
            self.broken(problem)

    def eof_received(self) -> None:
        self._socket_writer.release()  # the transport closes, once it has sent what it has

    def traffic(self) -> tuple[int, int]:
        """Return the bytes received from and sent to the client."""
        return self._final_traffic or bytes_of(self.transport)

    def connection_lost(self, exc: Exception | None) -> None:
        self._final_traffic = bytes_of(self.transport)
        self._release()
        if self.closing or self.write_paused or not self._has_work():
            self._lose()
        else:
            self._unread_bytes, self.write, self.incoming.on_drained = 0, self._discard, self._lose
            self.server.loop.call_soon(self.incoming.pump_again)

    def _tls_closed(self) -> None:
        if self._has_work():
            self._release()
            self.transport.close()
        else:
            self.close()

    def _has_work(self) -> bool:
        """Tell whether commands must run on after a disconnect, as in MariaDB, so that their effects are not cut short."""
        if self.phase is None:
            return False
        return self.incoming.reader.buffered() > _QUIT_BYTES or self.incoming.busy and self.phase.may_commit()

    def _discard(self, data: bytes) -> None:
        """Drop a reply to a client that has gone.  A command that sends more than a socket would hold is stopped."""
        self._unread_bytes = (self._unread_bytes or 0) + len(data)
        if self._unread_bytes > WRITE_BUFFER_HIGH:
            self.abort()

    def _lose(self) -> None:
        if self.lost:
            return
        self.lost = True
        self.on_writable = None
        self.incoming.stop()
        self.server.forget(self)
        if self.phase is not None:
            self.phase.vanished()

    def pause_writing(self) -> None:
        """Stop running this slow client's commands, so that its replies cannot pile up."""
        self.write_paused = True
        self.incoming.stopped = True
        self.incoming.run_single_packet = False
        self.since = self.server.loop.time()

    def resume_writing(self) -> None:
        self.write_paused = False
        self.incoming.stopped = self.closing or self.lost
        self.since = self.server.loop.time()
        resume, self.on_writable = self.on_writable, None
        if resume is not None:
            resume()
        else:
            self.server.loop.call_soon(self.incoming.pump_again)

    # --- phases ----------------------------------------------------------------------------------------------------

    def start_tls(self) -> None:
        """Switch to TLS. Any TLS bytes that the client has already sent are in the packet reader."""
        early = self.incoming.reader.take_rest()
        self.layers.start_tls(self.server.keys.tls.context)
        self.write, self._unwrap = self.layers.write, self.layers.unwrap
        if early:
            self.server.loop.call_soon(self._early_tls, early)

    def _early_tls(self, early: bytes) -> None:
        if not self.lost:
            self.data_received(early)

    def start_compression(self) -> None:
        """Switch to compression, unless it is already on."""
        if self.layers.compressed:
            return
        self.layers.start_compression()
        self.write, self._unwrap = self.layers.write, self.layers.unwrap
        reader = self.incoming.reader
        reader.check_sequence = False
        early = reader.take_rest()
        if early:
            reader.feed(self.layers.uncompressed(early))

    def start_commands(self, phase: Phase, payload_bytes_max: int) -> None:
        """Enter the command phase after a successful login."""
        self.phase = phase
        self.incoming.start_commands(phase, payload_bytes_max)

    def start_login(self, sequence: int) -> None:
        """Return to the login phase for COM_CHANGE_USER; `sequence` is the reply's sequence id."""
        self.phase = None
        self.incoming.start_login(sequence)
        self.since = self.server.loop.time()

    def command_done(self) -> None:
        """Continue with buffered input after the reply to a suspended command has been written."""
        self.incoming.busy = False
        if self.close_when_done:
            self.close()
        elif self.incoming.stopped or self.incoming.reader.buffered():
            self.incoming.pump()
        else:
            self.incoming.drained()

    # --- closing ---

    def send(self, payload: bytes) -> None:
        """Send one packet in reply to the last payload, outside the command phase."""
        self.write(frame(payload, self.incoming.reader.sequence))

    def fail(self, problem: SqlError) -> None:
        """Tell the client what was wrong and end the connection."""
        self.offloader.end()
        if not self.closing and not self.lost:
            charset = self.phase.error_charset() if self.phase is not None else UTF8MB4
            try:
                self.write(replies.err(self.incoming.reader.sequence, problem, charset))
            except ssl.SSLError:  # TLS is not established or has ended, so the error cannot be sent
                self.abort()
        self.close()

    def broken(self, problem: Exception) -> None:
        """Handle an internal error: log it, report it without details, and close the connection."""
        log.error("connection %d failed", self.connection_id, exc_info=problem)
        try:
            self.fail(error("UNKNOWN_ERROR", "Internal error; see the server's log"))
        except Exception:  # noqa: BLE001 (logged; the client is told 1105)
            log.exception("connection %d could not be closed cleanly", self.connection_id)
            self.abort()

    def close(self) -> None:
        """End the connection once what is written has gone out."""
        self.incoming.run_single_packet = False
        if not self.closing:
            self.closing = self.incoming.stopped = True
            self.since = self.server.loop.time()
            self._release()
            self.transport.close()

    def abort(self) -> None:
        """End the connection now."""
        self.incoming.run_single_packet = False
        self.closing = self.incoming.stopped = True
        self._release()
        self.transport.abort()

    def _release(self) -> None:
        """Take the socket back from all threads, so that it can be closed."""
        if self._unread_bytes is not None:
            self.server.loop.call_soon(self._lose)  # the transport has reported its end already
        self.offloader.end()
        self._socket_writer.release()

    def finish_and_close(self) -> None:
        """End the connection after the running command, or at once when there is none."""
        self.offloader.end()  # a relay thread may be running a command
        self.close_when_done = True
        if (not self.incoming.busy or self.phase is None) and not self.closing:
            self.close()

    def kill(self) -> None:
        """Handle KILL CONNECTION: interrupt any running command and close."""
        self.offloader.end()
        if self.incoming.busy and self.phase is not None:
            self.phase.session.interrupt()
        self.finish_and_close()
