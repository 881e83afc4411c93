"""The protocol state of a prepared statement."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fauna.errors import SqlError
from fauna.session.charset import Charset
from fauna.wire import commands
from fauna.wire.backend import Prepared
from fauna.wire.framing import malformed
from fauna.wire.native_format import params_in_c
from fauna.wire.row_codec import Param, ParamDecoder, param_decoder
from fauna.wire.rows import Cursor

_IN_C_BYTES_MAX: Final = 512  # of the types, by which the readers are cached


class PreparedStatement:
    """The state that lasts between executions: parameter types, long data and an open cursor.

    types       the parameter types from the last execution that sent them
    long_bytes  the bytes received for its parameters through COM_STMT_SEND_LONG_DATA
    """

    __slots__ = (
        "_charset", "_in_c", "_is_long_data_taken", "_long_data", "columns", "cursor", "decoder", "long_bytes", "param_count",
        "prepared",        "statement_id", "types",
    )  # fmt: skip

    def __init__(self, prepared: Prepared) -> None:
        self.prepared = prepared
        self.statement_id = prepared.statement_id
        self.param_count = prepared.param_count
        self.columns = prepared.columns
        self.decoder: ParamDecoder | None = None
        self._in_c: Callable[[bytes], list[Param] | None] | None = None
        self.long_bytes = 0
        self.cursor: Cursor | None = None
        self.types = b""
        self._charset: Charset | None = None  # the character set of `decoder`
        self._long_data: dict[int, list[bytes]] = {}  # by parameter, in the pieces that came
        self._is_long_data_taken = False  # it belongs to an execution that has begun

    def is_plain(self, spoken: Charset) -> bool:
        """Return whether an execution depends only on its packet, and the client's character set is still that of the last."""
        return (self._charset is None or self._charset is spoken) and not self.long_bytes and self.cursor is None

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
        if self._in_c is not None and charset is self._charset and not self._long_data and (found := self._in_c(payload)):
            return found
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

    def take_types(self, types: bytes, charset: Charset) -> None:
        if len(types) != self.param_count * 2:
            raise malformed("parameter types are missing")
        self.decoder = param_decoder(types, charset)
        self._in_c = params_in_c(types, charset) if len(types) <= _IN_C_BYTES_MAX else None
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
