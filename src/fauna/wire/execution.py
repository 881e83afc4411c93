"""Statement execution and result delivery, shared by the text and binary protocols."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from fauna.result import LocalInfile, Result
from fauna.result.packets import PacketForm
from fauna.sqltypes import ResultColumn, Ticket
from fauna.wire import replies
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.command_reply import CommandReply
from fauna.wire.cursors import Cursors
from fauna.wire.infile import InfileTransfer
from fauna.wire.prepared_statement import PreparedStatement
from fauna.wire.protocol import SERVER_MORE_RESULTS_EXISTS
from fauna.wire.row_sender import RowSender
from fauna.wire.rows import RowStream


class Execution:
    """The executor of a client's statements, its `PacketForms` and its `Replies`. Callers set these fields before a statement:

    formats     the result formats of the protocol in use
    cursor_for  the prepared statement whose rows are buffered for COM_STMT_FETCH
    """

    def __init__(self, reply: CommandReply, charsets: ClientCharsets, cursors: Cursors, local_files: bool) -> None:
        """Create the executor. `local_files` means that the client supports LOAD DATA LOCAL."""
        self.formats = charsets.text
        self.cursor_for: PreparedStatement | None = None
        self._reply = reply
        self._form: PacketForm  # the last `packet_form`
        self._deprecate_eof = reply.deprecate_eof
        self.tracks = reply.tracks
        self.sync_if_alone = reply.connection.sync_if_alone
        self._note_commit = partial(reply.connection.server.workers.note_commit, reply.connection.connection_id)
        self.repeatable: tuple[ResultColumn, ...] | None = None
        self._charsets = charsets
        self._cursors = cursors
        self._rows = RowSender(reply, self.run)
        self.infile = InfileTransfer(reply, self.send_result, local_files)

    def packet_form(self, columns: tuple[ResultColumn, ...]) -> PacketForm | None:
        """Return the packet encoding for the running statement's rows, or None if they are not sent immediately."""
        if self.cursor_for is not None:
            return None
        self._form = self.formats.of(columns).form(self._reply.sequence, self._deprecate_eof)
        return self._form

    def first_form(self, columns: tuple[ResultColumn, ...]) -> PacketForm:
        known = self.formats.known.get(id(columns)) or self.formats.of(columns)
        form = known.first_forms[self._deprecate_eof]
        if form is None:
            form = known.first_forms[self._deprecate_eof] = known.form(1, self._deprecate_eof)
        return form

    def take_repeatable(self) -> tuple[ResultColumn, ...]:
        columns, self.repeatable = self.repeatable or (), None
        return columns

    def run(self, execute: Callable[..., Result | LocalInfile]) -> None:
        """Run `execute(inline=…)` inline or in a worker thread, and send its result."""
        self._reply.run(partial(self._executed, execute), self.send_result)

    def move(self, execute: Callable[..., Result | LocalInfile]) -> None:
        """Run `execute` in a worker thread, and send its result."""
        self._reply.work(partial(self._executed, execute, inline=False), self.send_result)

    def _executed(self, execute: Callable[..., Result | LocalInfile], *, inline: bool) -> Result | LocalInfile | RowStream:
        """Execute the statement. In a worker thread, also fetch the first batch of rows to save a second hand-off."""
        result = execute(inline=inline)
        if inline or type(result) is not Result or result.columns is None or result.durable is not None or self.cursor_for:
            return result
        return self._rows.begun(result, result.columns, self.formats)

    def send_result(self, result: Result | LocalInfile | RowStream) -> None:
        """Send a result. Success is reported only once the commit is durable."""
        if type(result) is not Result:
            if isinstance(result, LocalInfile):
                self.infile.start(result)
            else:
                assert isinstance(result, RowStream)
                self._rows.proceed(result)
            return
        reply = self._reply
        packets, more = result.packets, SERVER_MORE_RESULTS_EXISTS if reply.following else 0
        if packets is not None:
            reply.connection.write(self._form.whole(*packets, result.status | more, result.warnings))
            reply.end_result(self._form.sequence + packets[1] + 1)
            return
        if result.durable is not None:
            if result.durable.done() or self.sync_if_alone(result.durable):
                self._send_durable(result, result.durable)
            else:
                self._note_commit()
                reply.wait_for(result.durable, self._send_durable, result, result.durable)
            return
        if result.columns is not None:
            if self.cursor_for is not None:
                self._cursors.open(self.cursor_for, result, result.columns)
            else:
                self._rows.send(result, result.columns, self.formats)
            return
        if reply.session.set_count != self._charsets.set_count:
            self._charsets.read()
        status, state = reply.session.status | result.status | more, reply.session_state() if reply.tracks else b""
        reply.connection.write(
            replies.ok(reply.sequence, result.affected_rows, result.insert_id, status, result.warnings, result.info, state)
        )
        reply.end_result(reply.sequence + 1)

    def _send_durable(self, result: Result, durable: Ticket) -> None:
        durable.check()
        result.durable = None
        self.send_result(result)
