"""The binary protocol: COM_STMT_PREPARE, COM_STMT_EXECUTE and the related commands."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from fauna.errors import error
from fauna.result import Result
from fauna.result.packets import PacketForm, PacketQuery
from fauna.session.charset import LONG_BYTES, Charset
from fauna.session.status.global_counters import Counters
from fauna.sqltypes import MustMove, MustWait, Stored
from fauna.wire import bulk, commands, protocol, replies
from fauna.wire.backend import Prepared
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.command_reply import CommandReply
from fauna.wire.cursors import Cursors
from fauna.wire.execution import Execution
from fauna.wire.native_format import argument_codes
from fauna.wire.offload_reads import ReadOffloader
from fauna.wire.prepared_statement import CachedRead, CachedWrite, PreparedStatement
from fauna.wire.row_codec import Param

PREPARED_INLINE_BYTES_MAX: Final = 4096
_UPDATED: Final = "Rows matched: %d  Changed: %d  Warnings: 0"


def _no_arguments(payload: bytes) -> Sequence[Stored]:
    return ()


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
        self._status_counters.count("Com_stmt_execute")
        statement_id, flags = commands.execute_head(payload)
        statement = self._must_get(statement_id, "mysqld_stmt_execute")
        if not flags:
            if statement.written is not None and self._has_written(statement, statement.written, payload):
                return
            if statement.kept is not None and self._answered(statement, statement.kept, payload):
                return
        statement_id = statement.statement_id
        if statement.cursor is not None:
            statement.close_cursor()
        execution = self._execution
        execution.formats = self._charsets.binary
        execution.cursor_for = statement if flags & protocol.CURSOR_TYPE_READ_ONLY and statement.columns is not None else None
        if len(payload) + statement.long_bytes > LONG_BYTES and statement.param_count:
            read = partial(statement.params, payload, self._charsets.client, self._reader.payload_bytes_max)
            self._reply.work(read, partial(self._execute_long, statement_id))
            return
        params: Sequence[Param] = ()
        if statement.param_count:
            params = statement.params(payload, self._charsets.client, self._reader.payload_bytes_max)
        session = self._session
        try:
            result = session.execute_prepared(statement_id, params, inline=True)
        except MustMove:
            execution.move(partial(session.execute_prepared, statement_id, params))
        except MustWait as wait:
            self._reply.wait_for(wait.ticket, execution.run, partial(session.execute_prepared, statement_id, params))
        else:
            if type(result) is Result:
                if result.packets is not None:
                    if result.columns is not statement.kept_for:
                        self._cache_read(statement, result)
                elif result.columns is None and statement.types:
                    self._keep_write(statement)
            execution.send_result(result)

    def _is_plain(self, statement: PreparedStatement, client: Charset) -> bool:
        return self._reply.sequence == 1 and statement.is_plain(client, self._charsets.client)

    def _answered(self, statement: PreparedStatement, kept: CachedRead, payload: bytes) -> bool:
        """Try the read fast path; return whether it sent the reply."""
        reply, charsets = self._reply, self._charsets
        if kept.formats is not charsets.binary or not self._is_plain(statement, kept.client):
            return False
        packets = self._session.answer(kept.read, payload)
        if packets is None:
            return False
        status, warnings = self._session.status, packets.warnings
        wanted = packets.sequence + packets.count, status, warnings
        if kept.end_for != wanted:
            kept.between = b"" if reply.deprecate_eof else replies.eof(packets.sequence - 1, status, warnings, False)
            kept.end = replies.eof(packets.sequence + packets.count, status, warnings, reply.deprecate_eof)
            kept.end_for = wanted
        reply.connection.write(b"".join((kept.head, kept.between, packets.data, kept.end)))
        if not reply.incoming.idle:
            reply.end()
        elif not warnings:
            self._offloaded.executed(statement, status)
        return True

    def _has_written(self, statement: PreparedStatement, kept: CachedWrite, payload: bytes) -> bool:
        """Try the write fast path; return whether it changed the row."""
        reply, session = self._reply, self._session
        done = session.write(kept.write, payload) if self._is_plain(statement, kept.client) else None
        if done is None:
            return False
        state = reply.session_state() if reply.tracks else b""
        status = session.status
        wanted = done.affected, done.insert_id, status, done.matched, done.changed
        ok_packet = kept.reply
        if state or kept.reply_for != wanted:
            info = _UPDATED % (done.matched, done.changed) if kept.write.updates else ""
            ok_packet = replies.ok(1, done.affected, done.insert_id, status, 0, info, state)
            if not state:
                kept.reply, kept.reply_for = ok_packet, wanted
        reply.connection.write(ok_packet)
        if not reply.incoming.idle:
            reply.end()
        return True

    def _keep_write(self, statement: PreparedStatement) -> None:
        """Cache the write fast path after an execution that returned no rows, if the statement has one."""
        client = self._charsets.client
        codes = argument_codes(statement.types, client)
        write = self._session.fastpath_write(statement.statement_id, statement.types, codes) if codes is not None else None
        if write is not None:
            statement.written = CachedWrite(write, client)

    def _cache_read(self, statement: PreparedStatement, result: Result) -> None:
        """Cache the read fast path after an execution in C, if the statement has one."""
        charsets, columns = self._charsets, result.columns
        statement.kept_for = columns
        assert columns is not None
        codes = argument_codes(statement.types, charsets.client)
        formats = charsets.binary.of(columns)
        format = formats.native()
        if codes is None or format is None:
            return
        query = PacketQuery(statement.types, codes, PacketForm(format, self._reply.first_row(1, len(columns))))
        if statement.decoder is not None:
            arguments_of: Callable[[bytes], Sequence[Stored]] = partial(statement.arguments, statement.decoder, charsets.client)
        else:
            arguments_of = _no_arguments
        read = self._session.fastpath_select(statement.statement_id, query, arguments_of)
        if read is not None:
            statement.kept = CachedRead(read, query, charsets.client, charsets.binary, formats.head(1))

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
