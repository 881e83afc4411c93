"""What a session has set at the server, to be set again on another connection.  Pure."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

_COM_STMT_EXECUTE: Final = 0x17
_COM_STMT_RESET: Final = 0x1A
_NUMBER_END: Final = 5
_HEAD_BYTES: Final = 10  # of COM_STMT_EXECUTE, before the parameters that are NULL


@dataclass(slots=True)
class Prepared:
    """A statement of the binary protocol.

    number      the client's for it
    there       that of the server where it is prepared now
    command     COM_STMT_PREPARE as the client sent it
    database    the session's when it was prepared, in which its names resolve
    types       of the parameters, as the client has told them last; it need not tell them again
    told        this server knows them
    long_data   commands with parts of parameters, for the next execution
    executed    it has been executed with them
    cursor      its rows are there, for the client to fetch
    """

    number: int
    there: int
    command: bytes
    parameters: int
    database: str | None = None
    types: bytes = b""
    told: bool = False
    long_data: list[bytes] = field(default_factory=list)
    executed: bool = False
    cursor: bool = False

    @property
    def is_ready(self) -> bool:
        """Whether the server needs nothing but the client's next COM_STMT_EXECUTE, and keeps nothing of the last one."""
        knows_types = len(self.types) == 2 * self.parameters and (self.told or not self.parameters)
        return knows_types and not self.long_data and not self.cursor

    def keep_long_data(self, command: bytes) -> None:
        """COM_STMT_SEND_LONG_DATA, whose place is right before the execution: another server would not have it."""
        self.begin_execution()
        self.executed = False
        self.long_data.append(command)

    def begin_execution(self) -> None:
        """Long data are for one."""
        if self.executed:
            self.long_data.clear()
        self.executed = True

    def for_server(self, payload: bytes) -> bytes:
        """The client's command about it as the server understands it."""
        if payload[0] == _COM_STMT_EXECUTE:
            self.cursor = payload[_NUMBER_END] != 0
        elif payload[0] == _COM_STMT_RESET:
            self.cursor = False
        if payload[0] == _COM_STMT_EXECUTE and self.parameters:
            bound = _HEAD_BYTES + (self.parameters + 7 >> 3)
            types_end = bound + 1 + 2 * self.parameters
            if payload[bound : bound + 1] == b"\1":
                self.types = payload[bound + 1 : types_end]
            elif not self.told and self.types:
                payload = payload[:bound] + b"\1" + self.types + payload[bound + 1 :]
            self.told = True
        if self.there == self.number:
            return payload
        return payload[:1] + self.there.to_bytes(4, "little") + payload[_NUMBER_END:]


@dataclass(slots=True)
class Remembered:
    """settings   by the variable's name: the assignment that sets it
    variables     by name: the assignment of a user variable
    named         statements of PREPARE, by name: their text as a literal, and the database in which they were prepared
    lost          what no other connection can have: temporary tables, locks; named as the client is told
    """

    database: str | None = None
    settings: dict[str, str] = field(default_factory=dict)
    variables: dict[str, str] = field(default_factory=dict)
    prepared: dict[int, Prepared] = field(default_factory=dict)
    named: dict[str, tuple[str, str | None]] = field(default_factory=dict)
    lost: dict[str, None] = field(default_factory=dict)
    insert_id: int = 0

    def clear(self) -> None:
        """As just connected, in the same database."""
        for each in (self.settings, self.variables, self.prepared, self.named, self.lost):
            each.clear()
        self.insert_id = 0

    @property
    def stays(self) -> bool:
        """Whether it needs a connection of its own: to set all this again for each statement would be too much."""
        return bool(self.variables or self.prepared or self.named or self.lost)

    @property
    def can_be_set_again(self) -> bool:
        """Whether another connection can have all of it."""
        return not self.lost and not any(each.cursor for each in self.prepared.values())

    def keep_settings(self, assignments: dict[str, str]) -> None:
        """In the order in which they were set: one may be part of what another sets.  "": it is in another one now."""
        for name, assignment in assignments.items():
            self.settings.pop(name, None)
            if assignment:
                self.settings[name] = assignment

    def statements(self) -> list[str]:
        """What sets it again, but for the database and prepared statements."""
        assignments = [*self.settings.values(), *self.variables.values()]
        if self.insert_id:
            assignments.append(f"last_insert_id={self.insert_id}")
        return [f"SET {', '.join(assignments)}"] if assignments else []
