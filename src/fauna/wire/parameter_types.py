"""The parameter types in COM_STMT_EXECUTE and COM_STMT_BULK_EXECUTE, which a client sends only when they change.  Pure."""

from __future__ import annotations

from typing import Final

from fauna.session.charset import Charset
from fauna.wire.commands import EXECUTE_HEAD_BYTES
from fauna.wire.framing import malformed
from fauna.wire.protocol import COM_STMT_BULK_EXECUTE, COM_STMT_EXECUTE, STMT_BULK_FLAG_CLIENT_SEND_TYPES
from fauna.wire.row_codec import Param, param_decoder

EXECUTIONS: Final = frozenset({COM_STMT_EXECUTE, COM_STMT_BULK_EXECUTE})
_BULK_FLAGS_AT: Final = 5


def _places(payload: bytes, parameters: int) -> tuple[int, int, int]:
    """Return the offset of the byte that announces types, the bit that does so, and the offset of the types."""
    if payload[0] == COM_STMT_BULK_EXECUTE:
        return _BULK_FLAGS_AT, STMT_BULK_FLAG_CLIENT_SEND_TYPES, _BULK_FLAGS_AT + 2
    flag_at = EXECUTE_HEAD_BYTES + (parameters + 7 >> 3)
    return flag_at, 1, flag_at + 1


def sent_types(payload: bytes, parameters: int) -> bytes:
    """Return the types that an execution carries; nothing if it has none, or is too short."""
    flag_at, bit, types_at = _places(payload, parameters)
    types = payload[types_at : types_at + 2 * parameters]
    return types if len(types) == 2 * parameters > 0 and payload[flag_at] & bit else b""


def values_of(payload: bytes, types: bytes, charset: Charset) -> list[Param]:
    """Decode the parameters of a COM_STMT_EXECUTE without long data, whose latest types are `types`."""
    parameters = len(types) // 2
    flag_at, _, types_at = _places(payload, parameters)
    if len(payload) < types_at:
        raise malformed("parameters are missing")
    position = types_at + len(sent_types(payload, parameters))
    return param_decoder(types, charset).decode(payload, position, payload[EXECUTE_HEAD_BYTES:flag_at], {}, charset)


def with_types(payload: bytes, parameters: int, types: bytes) -> bytes:
    """Return an execution that carries `types`, unless it has its own or is too short."""
    flag_at, bit, types_at = _places(payload, parameters)
    if not types or len(payload) < types_at or payload[flag_at] & bit:
        return payload
    return b"".join(
        [payload[:flag_at], bytes([payload[flag_at] | bit]), payload[flag_at + 1 : types_at], types, payload[types_at:]]
    )
