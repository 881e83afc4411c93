"""The reply to the current command: its sequence ids, its waits and its end."""

from __future__ import annotations

import logging
from collections.abc import Callable
from functools import partial
from typing import Any, Final

from fauna.errors import FatalError, SqlError, error
from fauna.scheduler.loop_driver import LoopDriver
from fauna.wire import replies
from fauna.wire.backend import Session
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.connection import Connection
from fauna.wire.protocol import CLIENT_DEPRECATE_EOF, CLIENT_SESSION_TRACK
from fauna.wire.rows import RowStream
from fauna.wire.session_track import session_state_info

log = logging.getLogger("fauna")
_INTERNAL: Final = "Internal error; see the server's log"
_MALFORMED: Final = error("MALFORMED_COMMUNICATION_PACKET", "").errno


class CommandReply(LoopDriver):
    """The reply state of one client, reused for each command.

    sequence       the sequence id of the next packet
    following      the work left after the current result, in reverse order: further statements of the text, the rest of a
                   procedure
    stream         the rows being written, if they are not all in memory
    deprecate_eof  an OK packet ends the rows
    tracks         the client receives session state changes
    """

    def __init__(
        self,
        connection: Connection,
        session: Session,
        charsets: ClientCharsets,
        capabilities: int,
        end_session: Callable[[], None],
    ) -> None:
        """Create the state. `end_session` is called once the client has disconnected and no thread uses the session."""
        super().__init__(connection.server.workers)
        self.connection = connection
        self.incoming = connection.incoming
        self.session = session
        self.sequence = 1
        self.following: list[Callable[[], None]] = []
        self.stream: RowStream | None = None
        self.deprecate_eof = bool(capabilities & CLIENT_DEPRECATE_EOF)
        self.tracks = bool(capabilities & CLIENT_SESSION_TRACK)
        self.on_end: Callable[[], None] | None = None  # called when a reply is complete, or has failed
        self._charsets = charsets
        self._end_session = end_session

    def first_row(self, sequence: int, columns: int) -> int:
        """Return the sequence id of the first row, in a result with this many columns that starts at `sequence`."""
        return sequence + 1 + columns + (0 if self.deprecate_eof else 1)

    # --- short replies -----------------------------------------------------------------------------------------------

    def ok(self, _: object = None) -> None:
        """Reply with just an OK packet."""
        self.connection.write(replies.ok(self.sequence, 0, 0, self.session.status, 0, "", self.session_state()))
        self.end()

    def eof(self) -> None:
        """Reply with just an EOF packet."""
        self.connection.write(replies.eof(self.sequence, self.session.status, 0, self.deprecate_eof))

    def session_state(self) -> bytes:
        """Return the session state information for the next OK packet."""
        changes = self.session.state_changes() if self.tracks else None
        return b"" if changes is None else session_state_info(changes, self._charsets.of_messages())

    # --- the end -----------------------------------------------------------------------------------------------------

    def end_result(self, sequence: int) -> None:
        """Continue after a result is written: run what follows it, or end the command."""
        if not self.following:
            if self.incoming.idle:
                self.session.timed(0)
            else:
                self.end()
            return
        self.sequence = sequence & 0xFF
        # Continue from the loop instead of recursing, because one packet may hold thousands of statements.
        self.begin_wait()
        self.workers.loop.call_soon(self.resume, self.following.pop())

    def end(self, errno: int = 0) -> None:
        self.following = []
        if self.on_end is not None:
            self.on_end()
        self.session.timed(errno)
        incoming = self.incoming
        if not incoming.idle:
            incoming.idle = True
            incoming.reader.start_command()
            self.connection.command_done()

    def fail(self, problem: Exception) -> None:
        """Reply with an error. Anything but an SqlError is logged and reported as 1105."""
        connection = self.connection
        if connection.lost or connection.closing:
            return
        if not isinstance(problem, SqlError):
            log.error("connection %d: a statement failed in the server", connection.connection_id, exc_info=problem)
            problem = error("UNKNOWN_ERROR", _INTERNAL)
        self.close_stream()
        connection.write(replies.err(self.sequence, problem, self._charsets.of_messages()))
        if isinstance(problem, FatalError) or problem.errno == _MALFORMED:
            connection.close()
        self.end(problem.errno)

    def close_stream(self) -> None:
        """Discard the rows that have not been written."""
        if self.stream is not None:
            self.stream.close()
            self.stream = None

    # --- waiting -----------------------------------------------------------------------------------------------------

    def begin_wait(self) -> None:
        incoming = self.incoming
        incoming.idle = False
        incoming.busy = True
        incoming.run_single_packet = False

    def resume(self, then: Callable[..., None], *args: Any) -> None:
        """Resume a command from a callback of the loop."""
        if self.connection.lost:
            return
        try:
            then(*args)
        except Exception as problem:  # noqa: BLE001 (logged, and sent as error 1105)
            try:
                self.fail(problem)
            except Exception as worse:  # noqa: BLE001 (logged, and sent as error 1105)
                self.connection.broken(worse)

    def when_writable(self, then: Callable[..., None], *args: Any) -> None:
        """Resume once the client has read enough of the output; other clients get their turn first."""
        self.begin_wait()
        connection = self.connection
        if connection.write_paused:
            connection.on_writable = partial(self.resume, then, *args)
        else:
            self.workers.loop.call_soon(self.resume, then, *args)

    def lost(self) -> bool:
        return self.connection.lost

    def abandoned(self) -> None:
        self._end_session()
