"""Server-side cursors: a prepared statement's rows, which the client reads with COM_STMT_FETCH."""

from __future__ import annotations

from functools import partial

from fauna.result import Result
from fauna.sqltypes import ResultColumn
from fauna.wire import replies
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.command_reply import CommandReply
from fauna.wire.prepared_statement import PreparedStatement
from fauna.wire.protocol import SERVER_STATUS_CURSOR_EXISTS, SERVER_STATUS_LAST_ROW_SENT
from fauna.wire.rows import Cursor, CursorFetch


class Cursors:
    def __init__(self, reply: CommandReply, charsets: ClientCharsets) -> None:
        self._reply = reply
        self._charsets = charsets

    def open(self, statement: PreparedStatement, result: Result, columns: tuple[ResultColumn, ...]) -> None:
        """Buffer the rows in a cursor, and send only the column definitions now."""
        cursor = Cursor()
        fill = partial(cursor.fill, result, self._charsets.binary.of(columns))
        self._reply.work(fill, partial(self._opened, statement, cursor, result, columns))

    def _opened(
        self, statement: PreparedStatement, cursor: Cursor, result: Result, columns: tuple[ResultColumn, ...], _: None
    ) -> None:
        reply = self._reply
        statement.cursor = cursor
        head = self._charsets.binary.of(columns).head(reply.sequence)
        sequence = reply.sequence + 1 + len(columns)
        status = reply.session.status | result.status | SERVER_STATUS_CURSOR_EXISTS
        reply.connection.write(head + replies.eof(sequence, status, result.warnings, reply.deprecate_eof))
        reply.end()

    def fetch(self, statement: PreparedStatement, cursor: Cursor, row_count: int) -> None:
        """Send the next rows, and close the cursor after the last one."""
        self._deliver(statement, CursorFetch(cursor, row_count, self._reply.sequence))

    def _deliver(self, statement: PreparedStatement, fetch: CursorFetch) -> None:
        reply = self._reply
        data = fetch.take()
        if not fetch.done:
            reply.connection.write(data)
            reply.when_writable(self._deliver, statement, fetch)
            return
        if fetch.problem is not None:
            raise fetch.problem
        status = reply.session.status | SERVER_STATUS_CURSOR_EXISTS
        if fetch.cursor.exhausted():
            status = reply.session.status | SERVER_STATUS_LAST_ROW_SENT
            statement.reset()
        reply.connection.write(data + replies.eof(fetch.sequence, status, 0, reply.deprecate_eof))
        reply.end()
