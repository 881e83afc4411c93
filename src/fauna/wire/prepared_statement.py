"""A prepared statement as the wire knows it."""

from __future__ import annotations

from fauna.errors import SqlError
from fauna.result.packets import PacketQuery
from fauna.session.charset import Charset
from fauna.sqltypes import ResultColumn, Stored
from fauna.wire import commands
from fauna.wire.backend import FastPathWrite, Prepared
from fauna.wire.framing import malformed
from fauna.wire.replies import Formats
from fauna.wire.row_codec import Param, ParamDecoder, param_decoder
from fauna.wire.rows import Cursor


class CachedRead:
    """read     the session's part
    query    what C runs
    client   the character set for which it reads arguments
    formats  by which it writes rows
    head     of the result, before the rows and the EOF that some clients want before them
    between  that EOF, and
    end      what is after the rows, of the last result; and what they were for: mostly the next is the same
    """

    __slots__ = ("between", "client", "end", "end_for", "formats", "head", "query", "read")

    def __init__(self, read: object, query: PacketQuery, client: Charset, formats: Formats, head: bytes) -> None:
        self.read = read
        self.query = query
        self.client = client
        self.formats = formats
        self.head = head
        self.between = self.end = b""
        self.end_for = (-1, -1, -1)


class CachedWrite:
    """write     the session's part
    client    the character set for which it reads arguments
    reply     the last one, and what it was for: mostly the next is the same
    """

    __slots__ = ("client", "reply", "reply_for", "write")

    def __init__(self, write: FastPathWrite, client: Charset) -> None:
        self.write = write
        self.client = client
        self.reply = b""
        self.reply_for = (-1, -1, -1, -1, -1)


class PreparedStatement:
    """What lasts from one execution to the next: the types of its parameters, long data, an open cursor.

    types       of the parameters, as the last execution that named them had them
    may_set     it may change a character set
    long_bytes  that have come for its parameters by COM_STMT_SEND_LONG_DATA
    kept        it can be answered from the client's packet, as long as that is as it was
    kept_for    the columns of the result after which that was found out, whichever it was
    written     it can change a row from the client's packet, likewise
    """

    __slots__ = (
        "_charset", "_long_data", "columns", "cursor", "decoder", "kept", "kept_for", "long_bytes", "may_set", "param_count",
        "statement_id", "types", "written",
    )  # fmt: skip

    def __init__(self, prepared: Prepared, may_set: bool) -> None:
        self.statement_id = prepared.statement_id
        self.param_count = prepared.param_count
        self.columns = prepared.columns
        self.may_set = may_set
        self.decoder: ParamDecoder | None = None
        self.long_bytes = 0
        self.cursor: Cursor | None = None
        self.types = b""
        self.kept: CachedRead | None = None
        self.kept_for: tuple[ResultColumn, ...] | None = None
        self.written: CachedWrite | None = None
        self._charset: Charset | None = None  # that `decoder` is for
        self._long_data: dict[int, list[bytes]] = {}  # by parameter, in the pieces that came

    def is_plain(self, kept_for: Charset, spoken: Charset) -> bool:
        """Whether a packet is all there is to an execution, from a client that still speaks as when something was kept."""
        return kept_for is spoken and not self.long_bytes and self.cursor is None

    def params(self, payload: bytes, charset: Charset, long_bytes_max: int) -> list[Param]:
        """The arguments in a COM_STMT_EXECUTE, and those that came before it."""
        count = self.param_count
        position = commands.EXECUTE_HEAD_BYTES + ((count + 7) >> 3)
        if len(payload) <= position:
            raise malformed("parameters are missing")
        nulls = payload[commands.EXECUTE_HEAD_BYTES : position]
        position += 1
        types = self.types
        if payload[position - 1] == 1:
            types = payload[position : position + count * 2]
            position += count * 2
        if types != self.types or types and charset is not self._charset:
            self.take_types(types, charset)
        if self.decoder is None:
            raise malformed("the first execution names no parameter types")
        if not self._long_data:
            return self.decoder.decode(payload, position, nulls, {}, charset)
        if self.long_bytes > long_bytes_max:
            self.reset()
            raise SqlError(1105, "HY000", "Parameter of prepared statement which is set through mysql_send_long_data() is "
                                          "longer than 'max_allowed_packet' bytes")  # fmt: skip
        long_data = {param_id: b"".join(pieces) for param_id, pieces in self._long_data.items()}
        self._long_data, self.long_bytes = {}, 0
        return self.decoder.decode(payload, position, nulls, long_data, charset)

    def arguments(self, decoder: ParamDecoder, charset: Charset, payload: bytes) -> list[Stored]:
        """Those in a COM_STMT_EXECUTE that named these types, or none."""
        position = commands.EXECUTE_HEAD_BYTES + ((self.param_count + 7) >> 3)
        nulls = payload[commands.EXECUTE_HEAD_BYTES : position]
        position += 1 + (self.param_count * 2 if payload[position] == 1 else 0)
        return [value for _, value in decoder.decode(payload, position, nulls, {}, charset)]

    def take_types(self, types: bytes, charset: Charset) -> None:
        if len(types) != self.param_count * 2:
            raise malformed("parameter types are missing")
        self.decoder = param_decoder(types, charset)
        self.kept = self.kept_for = self.written = None
        self.types = types
        self._charset = charset

    def add_long_data(self, param_id: int, data: bytes, bytes_max: int) -> None:
        """More than `bytes_max` in all is not kept; the next execution tells."""
        self.long_bytes += len(data)
        if self.long_bytes <= bytes_max:
            self._long_data.setdefault(param_id, []).append(data)
        elif param_id not in self._long_data:
            self._long_data[param_id] = []

    def reset(self) -> None:
        """COM_STMT_RESET: forget long data, close the cursor."""
        self._long_data = {}
        self.long_bytes = 0
        self.close_cursor()

    def close_cursor(self) -> None:
        if self.cursor is not None:
            self.cursor.close()
            self.cursor = None
