"""The audit record: one row of `fauna.audit`."""

from __future__ import annotations

from typing import Final, NamedTuple

from fauna.clock import shown

CONNECT: Final = "CONNECT"
FAILED_CONNECT: Final = "FAILED_CONNECT"
DISCONNECT: Final = "DISCONNECT"
DONE: Final = "OK"
ROLLED_BACK: Final = "ROLLED BACK"
PREPARED: Final = "PREPARED"


class Record(NamedTuple):
    """An audit record.

    at_us      the time, unique among records
    event      a login, a disconnect, or the kind of statement
    object     the tables and accounts involved
    statement  the text, without secrets
    outcome    DONE, ROLLED_BACK, PREPARED by XA, or 'ERROR' with its number
    alike      the number of similar events that the record stands for
    """

    at_us: int
    user: str
    host: str
    connection: int
    event: str
    object: str = ""
    statement: str = ""
    outcome: str = DONE
    alike: int = 1

    def row(self) -> tuple[int | str, ...]:
        """Return the record as a table row."""
        return (
            self.at_us, shown(self.at_us), _valid(self.user)[:128], self.host[:255], self.connection, self.event,
            _valid(self.object)[:1024], _valid(self.statement), self.outcome, self.alike,
        )  # fmt: skip


def _valid(text: str) -> str:
    """Escape invalid bytes from a client as \\udcNN."""
    return text.encode("utf-8", "backslashreplace").decode()


def failed_with(errno: int) -> str:
    return f"ERROR {errno}"
