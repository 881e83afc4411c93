"""Session state on a data node, recorded so that it can be restored on another connection.  Pure."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from fauna.ddl.mariadb.programs import OWN_TRIGGERS

_COM_STMT_EXECUTE: Final = 0x17
_NUMBER_END: Final = 5
_RUNS_TRIGGERS: Final = f"{OWN_TRIGGERS}=1"
_HEAD_BYTES: Final = 10  # of COM_STMT_EXECUTE, before the NULL bitmap
_LONG_DATA_HEAD_BYTES: Final = 7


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
    long_data   the COM_STMT_SEND_LONG_DATA commands for the next execution
    executed    it has been executed with them
    cursor      it has an open cursor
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
    long_bytes: int = 0
    executed: bool = False
    cursor: bool = False

    @property
    def is_ready(self) -> bool:
        """Return whether the server needs only the next COM_STMT_EXECUTE and holds no state from the last one."""
        knows_types = len(self.types) == 2 * self.parameters and (self.has_sent_types or not self.parameters)
        return knows_types and not self.long_data and not self.cursor

    def keep_long_data(self, command: bytes, bytes_max: int) -> None:
        """Buffer COM_STMT_SEND_LONG_DATA until the execution, which may run on another server.  Drop what follows the limit."""
        self.begin_execution()
        self.executed = False
        if not self.long_data:
            self.long_bytes = 0
        if self.long_bytes <= bytes_max:
            self.long_data.append(command)
            self.long_bytes += max(len(command) - _LONG_DATA_HEAD_BYTES, 1)

    @property
    def pending_long_data(self) -> list[bytes]:
        """Return the long data of the next execution."""
        return [] if self.executed else self.long_data

    def exceeds(self, bytes_max: int) -> bool:
        """Tell whether the next execution has too much long data."""
        return bool(self.long_data) and not self.executed and self.long_bytes > bytes_max

    def begin_execution(self) -> None:
        """Discard the long data of the previous execution."""
        if self.executed:
            self.long_data.clear()
        self.executed = True

    def for_local_session(self, payload: bytes) -> bytes:
        """Return an execution with its parameter types, which the client may have sent only to the server."""
        self.has_sent_types = False
        backend_id, self.backend_id = self.backend_id, self.number
        payload = self.for_server(payload)
        self.backend_id, self.has_sent_types, self.cursor = backend_id, False, False
        return payload

    def for_server(self, payload: bytes) -> bytes:
        """Translate the client's command on this statement for the server."""
        if payload[0] == _COM_STMT_EXECUTE:
            self.cursor = payload[_NUMBER_END] != 0
        if payload[0] == _COM_STMT_EXECUTE and self.parameters:
            bound = _HEAD_BYTES + (self.parameters + 7 >> 3)
            types_end = bound + 1 + 2 * self.parameters
            if payload[bound : bound + 1] == b"\1":
                self.types = payload[bound + 1 : types_end]
            elif not self.has_sent_types and self.types:
                payload = payload[:bound] + b"\1" + self.types + payload[bound + 1 :]
            self.has_sent_types = True
        if self.backend_id == self.number:
            return payload
        return payload[:1] + self.backend_id.to_bytes(4, "little") + payload[_NUMBER_END:]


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
        return [f"SET {', '.join([*self.settings.values(), _RUNS_TRIGGERS])}"]
