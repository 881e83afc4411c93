"""Handlers of the simple commands, such as COM_PING and COM_INIT_DB."""

from __future__ import annotations

from functools import partial

from fauna.errors import error
from fauna.sqltypes import ResultColumn
from fauna.wire import commands, protocol, replies
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.command_reply import CommandReply
from fauna.wire.framing import frame
from fauna.wire.text_statements import TextStatements


class SimpleCommands:
    """The simple commands. One that has an equivalent statement runs as that statement, with its privilege checks and
    auditing.
    """

    def __init__(self, reply: CommandReply, charsets: ClientCharsets, texts: TextStatements) -> None:
        self._reply = reply
        self._session = reply.session
        self._charsets = charsets
        self._texts = texts

    def com_quit(self, payload: bytes) -> None:
        self._reply.connection.close()

    def com_ping(self, payload: bytes) -> None:
        reply = self._reply
        reply.connection.write(replies.ok(reply.sequence, 0, 0, self._session.status, 0))

    def com_init_db(self, payload: bytes) -> None:
        self._session.must_be_free()
        self._reply.call(partial(self._session.use, self._charsets.decoded(payload[1:])), self._reply.ok)

    def com_field_list(self, payload: bytes) -> None:
        self._session.must_be_free()
        command = commands.ComFieldList.parse(payload)
        table, wildcard = self._charsets.decoded(command.table), self._charsets.decoded(command.wildcard)
        self._reply.call(partial(self._session.field_list, table, wildcard), self._field_list)

    def _field_list(self, columns: tuple[ResultColumn, ...]) -> None:
        reply, charsets = self._reply, self._charsets
        pieces = []
        for column in columns:
            definition = replies.column_definition(column, charsets.results, extended=charsets.extended)
            definition += replies.default_value(None)
            pieces.append(frame(definition, reply.sequence))
            reply.sequence += 1
        pieces.append(replies.eof(reply.sequence, self._session.status, 0, reply.deprecate_eof))
        reply.connection.write(b"".join(pieces))
        reply.end()

    def com_statistics(self, payload: bytes) -> None:
        self._session.must_be_free()
        self._reply.connection.write(frame(self._session.statistics().encode(), self._reply.sequence))

    def com_refresh(self, payload: bytes) -> None:
        """Run FLUSH LOGS, whatever the flags request."""
        self._texts.run("FLUSH LOGS")

    def com_process_info(self, payload: bytes) -> None:
        self._texts.com_query(b"\x03SHOW PROCESSLIST")

    def com_process_kill(self, payload: bytes) -> None:
        self._texts.run(f"KILL {commands.ComProcessKill.parse(payload).connection_id}")

    def com_debug(self, payload: bytes) -> None:
        self._session.must_be_free()
        self._session.debug()
        self._reply.eof()

    def com_set_option(self, payload: bytes) -> None:
        self._session.must_be_free()
        option = commands.ComSetOption.parse(payload).option
        if option not in (protocol.MYSQL_OPTION_MULTI_STATEMENTS_ON, protocol.MYSQL_OPTION_MULTI_STATEMENTS_OFF):
            raise error("UNKNOWN_COM")
        self._texts.multi_statements = option == protocol.MYSQL_OPTION_MULTI_STATEMENTS_ON
        self._session.set_option(self._texts.multi_statements)
        self._reply.eof()

    def com_unknown(self, payload: bytes) -> None:
        raise error("UNKNOWN_COM")
