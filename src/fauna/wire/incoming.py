"""The input queue of a connection, which delivers payloads one at a time."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from fauna.errors import SqlError
from fauna.session.charset import Charset
from fauna.wire.backend import Session
from fauna.wire.framing import PacketReader
from fauna.wire.protocol import SERVER_STATUS_IN_TRANS

PIPELINE_BYTES_MAX: Final = 1024 * 1024  # kept while a command runs; reading pauses beyond it
COMMANDS_PER_TURN: Final = 32  # of one client, before the others get their turn
LOGIN_PACKET_BYTES_MAX: Final = 128 * 1024  # the limit before authentication


class Phase:
    """The interface of the command handler for an authenticated client."""

    session: Session

    @property
    def in_transaction(self) -> bool:
        return bool(self.session.status & SERVER_STATUS_IN_TRANS)

    def payload(self, payload: bytes) -> None:
        raise NotImplementedError

    def run_single_packet(self, payload: bytes) -> None:
        """Handle a complete command that arrived alone, with nothing buffered before it."""
        raise NotImplementedError

    def takes_long(self, pieces: list[bytes]) -> bool:
        """Return whether a payload that arrived in pieces is a statement, which a worker thread joins first."""
        raise NotImplementedError

    def may_commit(self) -> bool:
        """Return whether the running command may commit changes without any further command."""
        raise NotImplementedError

    def vanished(self) -> None:
        """Handle a disconnect of the client."""
        raise NotImplementedError

    def error_charset(self) -> Charset:
        raise NotImplementedError


class Incoming:
    """The input state of a connection, from bytes to payloads.

    on_payload  the handler of the next payload
    on_drained  called when all input has been handled; set after a disconnect
    run_single_packet  the client is idle in the command phase with nothing buffered, so a packet may go directly to `dispatch`
    busy        a command or a password check is running, so payloads wait
    idle        no command is running, and payloads are commands (not the file of a LOAD DATA LOCAL)
    stopped     no further command is run, because the client does not read its replies or the connection is closing
    commands    the number of commands received
    received    the number of chunks that did not complete a command, which shows progress inside a packet
    """

    def __init__(
        self,
        transport: asyncio.Transport,
        loop: asyncio.AbstractEventLoop,
        fail: Callable[[SqlError], None],
        broken: Callable[[Exception], None],
    ) -> None:
        """Create the state. `fail` closes the connection after a client error, `broken` after an internal error."""
        self.reader = PacketReader(LOGIN_PACKET_BYTES_MAX)
        self.on_payload: Callable[[bytes], None] = ignore
        self.dispatch: Callable[[bytes], None] = ignore
        self.on_drained: Callable[[], None] | None = None
        self.straight_bytes_max = 0
        self.run_single_packet = False
        self.busy = False
        self.idle = False
        self.stopped = False
        self.commands = 0
        self.received = 0
        self._phase: Phase | None = None
        self._transport = transport
        self._loop = loop
        self._fail = fail
        self._broken = broken
        self._reading_paused = False
        self._pumping = False

    def feed(self, data: bytes) -> None:
        self.run_single_packet = False
        self.received += 1
        self.reader.feed(data)
        if not self.busy and not self.stopped:
            self.pump()
        elif self.reader.buffered() > PIPELINE_BYTES_MAX and not self._reading_paused and not self._transport.is_closing():
            self._reading_paused = True
            self._transport.pause_reading()

    def pump(self) -> None:
        """Handle buffered input until a command has to wait or the input is exhausted."""
        if self._pumping:
            return  # re-entered from a callback: the loop below continues by itself
        self._pumping = True
        try:
            for _ in range(COMMANDS_PER_TURN):
                if self.busy or self.stopped:
                    return
                payload = self.reader.next()
                if payload is None:
                    self.drained()
                    return
                if isinstance(payload, list):
                    if self._phase is not None and self._phase.takes_long(payload):
                        continue
                    payload = b"".join(payload)
                self.on_payload(payload)
        except SqlError as problem:
            self._fail(problem)
            return
        finally:
            self._pumping = False
        self._loop.call_soon(self.pump_again)

    def pump_again(self) -> None:
        """Run `pump` from a callback of the loop."""
        try:
            self.pump()
        except Exception as problem:  # noqa: BLE001 (logged; the client is told 1105)
            self._broken(problem)

    def drained(self) -> None:
        """Resume reading once all buffered input has been handled."""
        self.run_single_packet = self.idle and not self.reader.inside_packet()
        if self.on_drained is not None:
            self._loop.call_soon(self.on_drained)
        elif self._reading_paused and not self._transport.is_closing():
            self._reading_paused = False
            self._transport.resume_reading()

    def start_commands(self, phase: Phase, payload_bytes_max: int) -> None:
        """Treat further payloads as commands."""
        self._phase = phase
        self.on_payload = phase.payload
        self.dispatch = phase.run_single_packet
        self.idle = True
        self.reader.payload_bytes_max = payload_bytes_max
        self.straight_bytes_max = min(payload_bytes_max, 0xFFFFFE)
        self.reader.start_command()

    def start_login(self, sequence: int) -> None:
        """Return to the login phase for COM_CHANGE_USER; `sequence` is the reply's sequence id."""
        self._phase = None
        self.dispatch = ignore
        self.run_single_packet = False
        self.idle = False
        self.reader.payload_bytes_max = LOGIN_PACKET_BYTES_MAX
        self.reader.sequence = sequence
        self.reader.expect(sequence)

    def stop(self) -> None:
        """Discard all further input after a disconnect."""
        self.stopped = True
        self.run_single_packet = False
        self.on_payload = ignore
        self.dispatch = ignore


def ignore(payload: bytes) -> None:
    """Discard a payload."""
