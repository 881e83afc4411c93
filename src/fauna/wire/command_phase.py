"""The command phase: command dispatch, and resetting and ending a session.

https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_command_phase.html

A typical command stays in one call chain: its handler calls the session, and `Execution.send_result` writes the result.
Suspending and resuming a command is the driver's job (`scheduler.driver`).
"""

from __future__ import annotations

import logging
import re
from collections.abc import Callable
from functools import partial
from typing import Final

from fauna.errors import SqlError
from fauna.session.charset import Charset
from fauna.sqltypes import MustMove
from fauna.wire import protocol
from fauna.wire.backend import Session
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.command_reply import CommandReply
from fauna.wire.connection import Connection
from fauna.wire.cursors import Cursors
from fauna.wire.execution import Execution
from fauna.wire.framing import malformed
from fauna.wire.incoming import Phase
from fauna.wire.offload_reads import ReadOffloader
from fauna.wire.prepared_statements import PreparedStatements
from fauna.wire.protocol import (
    CLIENT_LOCAL_FILES,
    CLIENT_MULTI_STATEMENTS,
    MARIADB_CLIENT_EXTENDED_METADATA,
    MARIADB_CLIENT_STMT_BULK_OPERATIONS,
    SERVER_STATUS_AUTOCOMMIT,
    SERVER_STATUS_IN_TRANS,
)
from fauna.wire.simple_commands import SimpleCommands
from fauna.wire.text_statements import TextStatements

log = logging.getLogger("fauna")
# Commands whose payload may arrive in pieces, which a worker thread joins first.
_STATEMENTS: Final = frozenset({protocol.COM_QUERY, protocol.COM_STMT_PREPARE, protocol.COM_STMT_EXECUTE})
_START: Final = re.compile(r"(?:\s|/\*.*?\*/|(?:--\s|#)[^\n]*)*+(\w+)", re.DOTALL)
_START_CHARACTERS_MAX: Final = 4096
_COMMITTING: Final = frozenset({"CALL", "EXECUTE", "COMMIT"})
_WRITING: Final = frozenset({"INSERT", "REPLACE", "UPDATE", "DELETE"})


class CommandPhase(Phase):
    """The commands of one logged-in client."""

    def __init__(self, connection: Connection, session: Session, capabilities: int) -> None:
        self.session = session
        self._connection = connection
        self._incoming = connection.incoming
        self._capabilities = capabilities
        self._ended = False
        self._charsets = charsets = ClientCharsets(session, bool(capabilities & MARIADB_CLIENT_EXTENDED_METADATA))
        self.reply = reply = CommandReply(connection, session, charsets, capabilities, self._end_session)
        counters = connection.server.counters
        cursors = Cursors(reply, charsets)
        execution = Execution(reply, charsets, cursors, bool(capabilities & CLIENT_LOCAL_FILES))
        session.answer_in(execution)
        self._infile = execution.infile
        multi_statements = bool(capabilities & CLIENT_MULTI_STATEMENTS)
        offloaded = ReadOffloader(reply, charsets)
        self._texts = TextStatements(reply, charsets, execution, counters, offloaded, multi_statements=multi_statements)
        self._prepared = PreparedStatements(
            reply, charsets, execution, cursors, counters, offloaded,
            bulk_operations=bool(capabilities & MARIADB_CLIENT_STMT_BULK_OPERATIONS),
        )  # fmt: skip
        self._simple = SimpleCommands(reply, charsets, self._texts)
        self._used: dict[int, Callable[[bytes], None]] = {}  # from `_function`, which a query node overrides

    def _function(self, command: int) -> Callable[[bytes], None]:
        """Return the handler of a command. Handlers are cached on first use, since a client uses few of them."""
        texts, prepared, simple = self._texts, self._prepared, self._simple
        functions: dict[int, Callable[[bytes], None]] = {
            protocol.COM_QUERY: texts.com_query,
            protocol.COM_STMT_PREPARE: prepared.com_stmt_prepare,
            protocol.COM_STMT_EXECUTE: prepared.com_stmt_execute,
            protocol.COM_STMT_BULK_EXECUTE: prepared.com_stmt_bulk_execute,
            protocol.COM_STMT_SEND_LONG_DATA: prepared.com_stmt_send_long_data,
            protocol.COM_STMT_FETCH: prepared.com_stmt_fetch,
            protocol.COM_STMT_RESET: prepared.com_stmt_reset,
            protocol.COM_STMT_CLOSE: prepared.com_stmt_close,
            protocol.COM_PING: simple.com_ping,
            protocol.COM_INIT_DB: simple.com_init_db,
            protocol.COM_FIELD_LIST: simple.com_field_list,
            protocol.COM_STATISTICS: simple.com_statistics,
            protocol.COM_REFRESH: simple.com_refresh,
            protocol.COM_PROCESS_INFO: simple.com_process_info,
            protocol.COM_PROCESS_KILL: simple.com_process_kill,
            protocol.COM_DEBUG: simple.com_debug,
            protocol.COM_SET_OPTION: simple.com_set_option,
            protocol.COM_RESET_CONNECTION: self._com_reset_connection,
            protocol.COM_CHANGE_USER: self._com_change_user,
            protocol.COM_QUIT: simple.com_quit,
        }
        function = self._used[command] = functions.get(command, simple.com_unknown)
        return function

    # --- a command comes in ----------------------------------------------------------------------------------------

    def run_single_packet(self, payload: bytes) -> None:
        """Run a single-packet command from an idle client: the hot path."""
        self.reply.sequence = 1
        if self.session.set_count != self._charsets.set_count:
            self._charsets.read()
        try:
            (self._used.get(payload[0]) or self._function(payload[0]))(payload)
        except Exception as problem:  # noqa: BLE001 (logged, and sent as error 1105)
            self.reply.fail(problem)

    def payload(self, payload: bytes) -> None:
        """Run a command that did not take the hot path."""
        incoming = self._incoming
        incoming.commands += 1
        self.reply.sequence = incoming.reader.sequence
        self._charsets.refresh()
        if not payload:
            raise malformed("the command packet is empty")
        try:
            (self._used.get(payload[0]) or self._function(payload[0]))(payload)
        except Exception as problem:  # noqa: BLE001 (logged, and sent as error 1105)
            self.reply.fail(problem)
        if incoming.idle:
            incoming.reader.start_command()

    def takes_long(self, pieces: list[bytes]) -> bool:
        """Return whether a payload that arrived in pieces is a statement, which a worker thread joins first."""
        incoming = self._incoming
        if not incoming.idle or pieces[0][0] not in _STATEMENTS:
            return False
        incoming.commands += 1
        self.reply.sequence = incoming.reader.sequence
        self._charsets.refresh()
        self.reply.work(partial(_joined, pieces), self._function(pieces[0][0]))
        return True

    # --- resetting the connection and changing the user ---

    def _com_reset_connection(self, payload: bytes) -> None:
        self.session.must_be_free()
        try:
            self.session.reset(inline=True)
        except MustMove:
            self.reply.work(partial(self.session.reset, inline=False), self._was_reset)
        else:
            self._was_reset(None)

    def _was_reset(self, _: None) -> None:
        self._prepared.forget()
        self._charsets.read()
        self.reply.ok()

    def _com_change_user(self, payload: bytes) -> None:
        """Handle COM_CHANGE_USER. The old session ends first, so that a failed change leaves nothing behind."""
        connection = self._connection
        connection.start_login(self.reply.sequence)
        self._end_session()
        connection.server.change_user(connection, payload, self._capabilities)

    # --- ends and limits -------------------------------------------------------------------------------------------

    def may_commit(self) -> bool:
        text = self.session.running_text
        if self.reply.following or ";" in text.rstrip("; \t\r\n"):
            return True
        start = _START.match(text, 0, _START_CHARACTERS_MAX)
        keyword = start[1].upper() if start is not None else ""
        is_autocommit = bool(self.session.status & SERVER_STATUS_AUTOCOMMIT) and not self.in_transaction
        return keyword in _COMMITTING or is_autocommit and keyword in _WRITING

    def vanished(self) -> None:
        """Handle a disconnect at any stage of a command: stop it, roll back and free everything."""
        self._infile.break_off()
        if self.reply.working:
            self.session.interrupt()  # the session is closed when the worker thread returns
        else:
            self._end_session()

    def _end_session(self) -> None:
        if self._ended:
            return
        self._ended = True
        self.reply.close_stream()
        self._prepared.forget()
        if self.session.status & SERVER_STATUS_IN_TRANS:
            try:
                self.reply.workers.submit(self._close)  # a large rollback takes long
                return
            except SqlError:
                pass  # the worker threads are gone: the server is shutting down
        self._close()

    def _close(self) -> None:
        try:
            self.session.close()
        except Exception:  # noqa: BLE001 (logged, and sent as error 1105)
            log.exception("connection %d: the session could not be closed", self._connection.connection_id)

    def error_charset(self) -> Charset:
        return self._charsets.of_messages()


def _joined(pieces: list[bytes]) -> bytes:
    payload = b"".join(pieces)
    pieces.clear()  # free the pieces even if the list is still referenced
    return payload
