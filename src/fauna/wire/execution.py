"""Running the statements of a command, whichever protocol they came in by, and telling what they come to."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from fauna.result import LocalInfile, Result
from fauna.result.packets import PacketForm
from fauna.sqltypes import ResultColumn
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
    """What runs a statement says first:

    formats     in which protocol its rows are written
    cursor_for  the prepared statement whose rows are kept for COM_STMT_FETCH
    may_set     it may change a character set
    """

    def __init__(self, reply: CommandReply, charsets: ClientCharsets, cursors: Cursors, local_files: bool) -> None:
        """local_files: the client sends its files for LOAD DATA LOCAL."""
        self.formats = charsets.text
        self.cursor_for: PreparedStatement | None = None
        self.may_set = False
        self._reply = reply
        self._charsets = charsets
        self._cursors = cursors
        self._rows = RowSender(reply, self.run)
        self.infile = InfileTransfer(reply, self.tell, local_files)

    def packet_form(self, columns: tuple[ResultColumn, ...]) -> PacketForm | None:
        """How the rows of the statement that runs are written, if they are to be told at once."""
        if self.cursor_for is not None:
            return None
        format = self.formats.of(columns).native()
        if format is None:
            return None
        return PacketForm(format, self._reply.first_row(self._reply.sequence, len(columns)))

    def run(self, execute: Callable[..., Result | LocalInfile]) -> None:
        """Run `execute(inline=…)` wherever it can run, and tell its result."""
        self._reply.run(partial(self._executed, execute), self.tell)

    def move(self, execute: Callable[..., Result | LocalInfile]) -> None:
        """The same in a worker thread."""
        self._reply.work(partial(self._executed, execute, inline=False), self.tell)

    def _executed(self, execute: Callable[..., Result | LocalInfile], *, inline: bool) -> Result | LocalInfile | RowStream:
        """In a worker thread with the first batch of the rows: they need not go there again for it."""
        result = execute(inline=inline)
        if inline or type(result) is not Result or result.columns is None or result.durable is not None or self.cursor_for:
            return result
        return self._rows.begun(result, result.columns, self.formats)

    def tell(self, result: Result | LocalInfile | RowStream) -> None:
        """Success is told only when the commit is on disk."""
        if type(result) is not Result:
            if isinstance(result, LocalInfile):
                self.infile.start(result)
            else:
                assert isinstance(result, RowStream)
                self._rows.go_on(result)
            return
        reply = self._reply
        if result.durable is not None:
            if not result.durable.done():
                reply.wait_for(result.durable, self.tell, result)
                return
            result.durable.check()
        if result.columns is not None:
            if self.cursor_for is not None:
                self._cursors.open(self.cursor_for, result, result.columns)
            else:
                self._rows.send(result, result.columns, self.formats)
            return
        if self.may_set and not result.affected_rows:
            self._charsets.read()
        status = reply.session.status | result.status
        if reply.following:
            status |= SERVER_MORE_RESULTS_EXISTS
        state = reply.session_state() if reply.tracks else b""
        reply.connection.write(
            replies.ok(reply.sequence, result.affected_rows, result.insert_id, status, result.warnings, result.info, state)
        )
        reply.end_result(reply.sequence + 1)
