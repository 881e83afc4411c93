"""The binary protocol: COM_STMT_PREPARE, COM_STMT_EXECUTE and the related commands."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from fauna.errors import error
from fauna.session.charset import LONG_BYTES
from fauna.session.status.global_counters import Counters
from fauna.sqltypes import MustMove, MustWait
from fauna.wire import bulk, commands, protocol, replies
from fauna.wire.backend import Prepared
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.command_reply import CommandReply
from fauna.wire.cursors import Cursors
from fauna.wire.execution import Execution
from fauna.wire.framing import malformed
from fauna.wire.offload_reads import ReadOffloader
from fauna.wire.prepared_statement import PreparedStatement
from fauna.wire.row_codec import Param

PREPARED_INLINE_BYTES_MAX: Final = 4096


class PreparedStatements:
    """The prepared statements of one client."""

    def __init__(
        self,
        reply: CommandReply,
        charsets: ClientCharsets,
        execution: Execution,
        cursors: Cursors,
        counters: Counters,
        offloaded: ReadOffloader,
        *,
        bulk_operations: bool,
    ) -> None:
        """Create the handler. `bulk_operations` means that the client supports MariaDB's bulk commands."""
        self._reply = reply
        self._session = reply.session
        self._reader = reply.incoming.reader
        self._charsets = charsets
        self._execution = execution
        self._cursors = cursors
        self._counters = counters
        self._status_counters = reply.session.status_counters
        self._bulk_operations = bulk_operations
        self._statements: dict[int, PreparedStatement] = {}
        self._last: PreparedStatement | None = None
        self._offloaded = offloaded

    def forget(self) -> None:
        """Drop all statements after the session has discarded them."""
        for statement in self._statements.values():
            statement.reset()
            self._offloaded.closed(statement.statement_id)
        self._statements.clear()
        self._last = None

    def _must_get(self, statement_id: int, caller: str) -> PreparedStatement:
        statement = self._statements.get(statement_id) or self.find(statement_id)
        if statement is None:
            raise error("UNKNOWN_STMT_HANDLER", statement_id, caller)
        return statement

    def find(self, statement_id: int) -> PreparedStatement | None:
        return self._last if statement_id == protocol.LAST_PREPARED else self._statements.get(statement_id)

    # --- prepare -----------------------------------------------------------------------------------------------------

    def com_stmt_prepare(self, payload: bytes) -> None:
        """Handle COM_STMT_PREPARE.

        https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_com_stmt_prepare.html
        """
        text = self._charsets.decoded(payload[1:])
        self._status_counters.count("Com_stmt_prepare")
        self._last = None
        prepare = partial(self._session.prepare, text)
        if len(payload) > PREPARED_INLINE_BYTES_MAX:
            self._reply.work(prepare, self._prepared)
        else:
            self._reply.call(prepare, self._prepared)

    def add(self, prepare: Callable[[], Prepared], then: Callable[[], None]) -> None:
        """Add a statement whose COM_STMT_PREPARE has been answered already. `prepare` may raise MustMove."""

        def added(prepared: Prepared) -> None:
            self._statements[prepared.statement_id] = PreparedStatement(prepared)
            then()

        self._reply.call(prepare, added)

    def _prepared(self, prepared: Prepared) -> None:
        reply, charsets = self._reply, self._charsets
        statement = self._last = self._statements[prepared.statement_id] = PreparedStatement(prepared)
        columns = prepared.columns or ()
        pieces = [replies.prepared(reply.sequence, statement.statement_id, len(columns), statement.param_count, 0)]
        sequence = reply.sequence + 1
        status = self._session.status
        if statement.param_count:
            pieces.append(replies.parameter_definitions(statement.param_count, sequence, charsets.extended))
            sequence += statement.param_count
            if not reply.deprecate_eof:
                pieces.append(replies.eof(sequence, status, 0, False))
                sequence += 1
        if columns:
            pieces.append(charsets.binary.of(columns).definitions(sequence))
            sequence += len(columns)
            if not reply.deprecate_eof:
                pieces.append(replies.eof(sequence, status, 0, False))
        reply.connection.write(b"".join(pieces))
        reply.end()

    # --- execute -----------------------------------------------------------------------------------------------------

    def com_stmt_execute(self, payload: bytes) -> None:
        """Handle COM_STMT_EXECUTE.

        https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_com_stmt_execute.html
        """
        self._counters.questions += 1
        self._status_counters.counts["Com_stmt_execute"] += 1
        if len(payload) < commands.EXECUTE_HEAD_BYTES:
            raise malformed("COM_STMT_EXECUTE is too short")
        statement_id, flags = commands.execute_head(payload)
        statement = self._statements.get(statement_id) or self._must_get(statement_id, "mysqld_stmt_execute")
        if statement.cursor is not None:
            statement.close_cursor()
        execution, charsets = self._execution, self._charsets
        execution.formats = charsets.binary
        execution.cursor_for = (
            statement if flags and flags & protocol.CURSOR_TYPE_READ_ONLY and statement.columns is not None else None
        )
        if not statement.param_count:
            self._answer(statement, ())
        elif len(payload) + statement.long_bytes > LONG_BYTES:
            read = partial(statement.params, payload, charsets.client, self._reader.payload_bytes_max)
            self._reply.work(read, partial(self._execute_long, statement.statement_id))
        else:
            self._answer(statement, statement.params(payload, charsets.client, self._reader.payload_bytes_max))

    def _answer(self, statement: PreparedStatement, params: Sequence[Param]) -> None:
        execution, reply = self._execution, self._reply
        replies = execution if reply.sequence == 1 and execution.cursor_for is None else None
        try:
            answer = self._session.answer_prepared(statement.prepared, params, True, replies)
        except MustMove:
            execution.move(partial(self._session.execute_prepared, statement.statement_id, params))
        except MustWait as wait:
            reply.wait_for(wait.ticket, self._answer, statement, params)
        else:
            if type(answer) is not bytes:
                execution.send_result(answer)  # type: ignore[arg-type]
                return
            reply.connection.write(answer)
            if execution.repeatable is not None:
                self._offloaded.executed(statement, execution.take_repeatable())
            if not reply.incoming.idle:
                reply.end()

    def _execute_long(self, statement_id: int, params: list[Param]) -> None:
        self._execution.move(partial(self._session.execute_prepared, statement_id, params))

    def com_stmt_bulk_execute(self, payload: bytes) -> None:
        """Handle MariaDB's COM_STMT_BULK_EXECUTE: one statement with many sets of arguments."""
        self._counters.questions += 1
        self._status_counters.count("Com_stmt_execute")
        statement_id, flags = commands.bulk_head(payload)
        statement = self._must_get(statement_id, "mysqld_stmt_execute")
        sends_types = flags == protocol.STMT_BULK_FLAG_CLIENT_SEND_TYPES
        if not self._bulk_operations or flags and not sends_types or not statement.param_count:
            raise error("UNSUPPORTED_PS")
        position = bulk.HEAD_BYTES
        if sends_types:
            position += statement.param_count * 2
            statement.take_types(payload[bulk.HEAD_BYTES : position], self._charsets.client)
        elif statement.types:
            statement.take_types(statement.types, self._charsets.client)
        if statement.decoder is None:
            raise error("WRONG_ARGUMENTS", "mysqld_stmt_bulk_execute")
        statement.reset()
        execution = self._execution
        execution.formats = self._charsets.binary
        execution.cursor_for = None
        execute = partial(self._session.execute_bulk, statement.statement_id)
        execution.run(bulk.BulkExecution(execute, payload, position, statement.decoder))

    @property
    def long_bytes_max(self) -> int:
        return self._reader.payload_bytes_max

    def com_stmt_send_long_data(self, payload: bytes) -> None:
        """Buffer long data. This command never has a reply; the next COM_STMT_EXECUTE reports any error."""
        command = commands.ComStmtSendLongData.parse(payload)
        statement = self.find(command.statement_id)
        if statement is not None and command.param_id < statement.param_count:
            statement.add_long_data(command.param_id, command.data, self.long_bytes_max)

    def com_stmt_fetch(self, payload: bytes) -> None:
        command = commands.ComStmtFetch.parse(payload)
        statement = self._must_get(command.statement_id, "mysqld_stmt_fetch")
        if statement.cursor is None:
            raise error("STMT_HAS_NO_OPEN_CURSOR", command.statement_id)
        self._cursors.fetch(statement, statement.cursor, command.row_count)

    # --- reset and close ---------------------------------------------------------------------------------------------

    def com_stmt_reset(self, payload: bytes) -> None:
        statement_id = commands.ComStmtClose.parse(payload).statement_id
        self._must_get(statement_id, "mysqld_stmt_reset").reset()
        self._reply.ok()

    def com_stmt_close(self, payload: bytes) -> None:
        """Close a statement. This command has no reply."""
        statement = self.find(commands.ComStmtClose.parse(payload).statement_id)
        if statement is None:
            return
        self._status_counters.count("Com_stmt_close")
        if statement is self._last:
            self._last = None
        statement.reset()
        del self._statements[statement.statement_id]
        self._offloaded.closed(statement.statement_id)
        self._session.close_prepared(statement.statement_id)
