"""Session state on a data node, recorded so that it can be restored on another connection.  Pure."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from fauna.wire.parameter_types import EXECUTIONS, sent_types, with_types
from fauna.wire.protocol import COM_STMT_EXECUTE

_NUMBER_END: Final = 5
_LONG_DATA_HEAD_BYTES: Final = 7
_TEXT_OR_NULL: Final = frozenset({0x06, 0x0F, *range(0xF9, 0xFF)})  # NULL, VARCHAR, the BLOBs, VAR_STRING and STRING


@dataclass(slots=True)
class Prepared:
    """A prepared statement of the binary protocol.

    number      the client's statement id
    backend_id  its id on the current server
    command     COM_STMT_PREPARE as the client sent it
    database    the session's database when it was prepared, in which its names resolve
    modes       the session's `parsing_modes` then
    types       the parameter types that the client last sent; it need not send them again
    has_sent_types  the current server has those types
    long_data   the COM_STMT_SEND_LONG_DATA commands of the current execution; `next_long_data` has those of the next
    cursor      it has an open cursor
    not_text    the parameters that have had a type other than a string or NULL
    """

    number: int
    backend_id: int
    command: bytes
    parameters: int
    database: str | None = None
    modes: str = ""
    types: bytes = b""
    has_sent_types: bool = False
    long_data: list[bytes] = field(default_factory=list)
    next_long_data: list[bytes] = field(default_factory=list)
    long_bytes: int = 0
    cursor: bool = False
    not_text: set[int] = field(default_factory=set)

    @property
    def is_ready(self) -> bool:
        """Return whether the server needs only the next COM_STMT_EXECUTE and holds no state from the last one."""
        knows_types = len(self.types) == 2 * self.parameters and (self.has_sent_types or not self.parameters)
        return knows_types and not (self.long_data or self.next_long_data or self.cursor)

    def keep_long_data(self, command: bytes, bytes_max: int) -> None:
        """Buffer COM_STMT_SEND_LONG_DATA until the execution, which may run on another server.  Drop what follows the limit."""
        if not self.next_long_data:
            self.long_data, self.long_bytes = [], 0
        if self.long_bytes <= bytes_max:
            self.next_long_data.append(command)
            self.long_bytes += max(len(command) - _LONG_DATA_HEAD_BYTES, 1)

    def exceeds(self, bytes_max: int) -> bool:
        """Tell whether the current execution has too much long data."""
        return bool(self.long_data) and self.long_bytes > bytes_max

    @property
    def would_misread(self) -> bool:
        """Tell whether MariaDB could store garbage for the current long data, which it reads as the parameter's last type."""
        return any(int.from_bytes(each[_NUMBER_END:_LONG_DATA_HEAD_BYTES], "little") in self.not_text for each in self.long_data)

    def begin_execution(self, payload: bytes) -> None:
        """Take a client's new execution.  Its types and its long data count even if it fails before any server sees it."""
        self.long_data, self.next_long_data = self.next_long_data, []
        self.cursor = False
        if types := sent_types(payload, self.parameters):
            if types != self.types:
                self.not_text |= {at for at, code in enumerate(self.types[::2]) if code not in _TEXT_OR_NULL}
            self.types, self.has_sent_types = types, False

    def for_local_session(self, payload: bytes) -> bytes:
        """Return an execution with its parameter types, which the local session may not have seen."""
        return with_types(payload, self.parameters, self.types)

    def for_server(self, payload: bytes) -> list[bytes]:
        """Translate a command on this statement for the server.  Return the commands to send; only the last has a reply."""
        commands = [payload]
        if payload[0] in EXECUTIONS:
            self.cursor = payload[0] == COM_STMT_EXECUTE and payload[_NUMBER_END] != 0
            self.has_sent_types = True
            commands = [*self.long_data, with_types(payload, self.parameters, self.types)]
        return [each[:1] + self.backend_id.to_bytes(4, "little") + each[_NUMBER_END:] for each in commands]


@dataclass(slots=True)
class BackendSessionState:
    """The restorable state of a session.

    settings   the assignment of each system variable, by name
    lost       state that cannot be restored (locks), by its description in errors
    """

    database: str | None = None
    settings: dict[str, str] = field(default_factory=dict)
    prepared: dict[int, Prepared] = field(default_factory=dict)
    lost: dict[str, None] = field(default_factory=dict)

    def add_prepared(self, number: int, command: bytes, reply: bytes) -> None:
        """Record a statement under the client's `number`, given its COM_STMT_PREPARE and the server's reply."""
        backend_id, parameters = int.from_bytes(reply[5:9], "little"), int.from_bytes(reply[11:13], "little")
        self.prepared[number] = Prepared(number, backend_id, command, parameters, self.database, self.parsing_modes)

    def clear(self) -> None:
        """Reset everything except the database."""
        for each in (self.settings, self.prepared, self.lost):
            each.clear()

    @property
    def stays(self) -> bool:
        """Return whether the session needs a dedicated connection, because restoring its state per statement is too costly."""
        return bool(self.prepared or self.lost)

    @property
    def can_be_set_again(self) -> bool:
        """Return whether all state can be restored on another connection."""
        return not self.lost and not any(each.cursor for each in self.prepared.values())

    @property
    def parsing_modes(self) -> str:
        """Return the assignments that decide how the server reads a text."""
        return ", ".join([self.settings[name] for name in ("names", "sql_mode") if name in self.settings])

    def statements(self) -> list[str]:
        """Return the statements that restore the state, except the database and prepared statements."""
        return [f"SET {', '.join(self.settings.values())}"] if self.settings else []
