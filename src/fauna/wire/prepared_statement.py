"""The protocol state of a prepared statement."""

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
    """The cached fast path of a prepared SELECT.

    read     the session's part
    query    the query that C runs
    client   the character set in which it reads arguments
    formats  the result formats with which it writes rows
    head     the packets before the rows, without the EOF that some clients expect there
    between  that EOF packet
    end      the packet after the rows of the last result, cached with its key `end_for`, since the next is usually identical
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
    """The cached fast path of a prepared write.

    write     the session's part
    client    the character set in which it reads arguments
    reply     the last reply, cached with its key `reply_for`, since the next is usually identical
    """

    __slots__ = ("client", "reply", "reply_for", "write")

    def __init__(self, write: FastPathWrite, client: Charset) -> None:
        self.write = write
        self.client = client
        self.reply = b""
        self.reply_for = (-1, -1, -1, -1, -1)


class PreparedStatement:
    """The state that lasts between executions: parameter types, long data and an open cursor.

    types       the parameter types from the last execution that sent them
    long_bytes  the bytes received for its parameters through COM_STMT_SEND_LONG_DATA
    kept        the cached read fast path, valid while the client's packets keep their form
    kept_for    the result columns for which that fast path was last considered, whatever the outcome
    written     the cached write fast path, valid under the same condition
    """

    __slots__ = (
        "_charset", "_is_long_data_taken", "_long_data", "columns", "cursor", "decoder", "kept", "kept_for", "long_bytes",
        "param_count", "statement_id", "types", "written",
    )  # fmt: skip

    def __init__(self, prepared: Prepared) -> None:
        self.statement_id = prepared.statement_id
        self.param_count = prepared.param_count
        self.columns = prepared.columns
        self.decoder: ParamDecoder | None = None
        self.long_bytes = 0
        self.cursor: Cursor | None = None
        self.types = b""
        self.kept: CachedRead | None = None
        self.kept_for: tuple[ResultColumn, ...] | None = None
        self.written: CachedWrite | None = None
        self._charset: Charset | None = None  # the character set of `decoder`
        self._long_data: dict[int, list[bytes]] = {}  # by parameter, in the pieces that came
        self._is_long_data_taken = False  # it belongs to an execution that has begun

    def is_plain(self, kept_for: Charset, spoken: Charset) -> bool:
        """Return whether an execution depends only on its packet, and the client's character set is still the cached one."""
        return kept_for is spoken and not self.long_bytes and self.cursor is None

    @property
    def has_long_data(self) -> bool:
        return bool(self._long_data)

    def begin_execution(self, types: bytes, charset: Charset) -> None:
        """Note an execution that may fail before `params` reads it.  Its types stay, and its long data serves no other."""
        self._drop_taken_long_data()
        self._is_long_data_taken = True
        if types and types != self.types:
            self.take_types(types, charset)

    def _drop_taken_long_data(self) -> None:
        if self._is_long_data_taken:
            self._long_data, self.long_bytes, self._is_long_data_taken = {}, 0, False

    def params(self, payload: bytes, charset: Charset, long_bytes_max: int) -> list[Param]:
        """Return the arguments of a COM_STMT_EXECUTE, including long data sent before it."""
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
            raise malformed("the first execution must specify the parameter types")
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
        """Return the arguments of a COM_STMT_EXECUTE that sent these types or no types."""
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
        """Buffer long data. Beyond `bytes_max` in total it is dropped, and the next execution reports the error."""
        self._drop_taken_long_data()
        self.long_bytes += len(data)
        if self.long_bytes <= bytes_max:
            self._long_data.setdefault(param_id, []).append(data)
        elif param_id not in self._long_data:
            self._long_data[param_id] = []

    def reset(self) -> None:
        """Discard long data and close the cursor (COM_STMT_RESET)."""
        self._long_data = {}
        self.long_bytes = 0
        self.close_cursor()

    def close_cursor(self) -> None:
        if self.cursor is not None:
            self.cursor.close()
            self.cursor = None
