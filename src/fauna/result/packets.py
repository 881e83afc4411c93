"""Rows that are written where they are read, as the packets of the client/server protocol."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Protocol

from fauna.sqltypes import ResultColumn


class PacketForm:
    """How a client gets its rows.

    format    a `Format` of `fauna.native`'s
    sequence  the id of the first row's packet
    sort      a `Sort`, or None: as they are read
    """

    __slots__ = ("format", "sequence", "sort")

    def __init__(self, format: Any, sequence: int) -> None:
        self.format = format
        self.sequence = sequence
        self.sort: Any = None


class PacketForms(Protocol):
    """Of one client."""

    def packet_form(self, columns: tuple[ResultColumn, ...]) -> PacketForm | None:
        """For a result with these columns, if the client's command is answered by it next; None: it takes rows."""
        ...


class PacketQuery:
    """A query whose arguments are read from a COM_STMT_EXECUTE.

    types  of the parameters, two bytes for each, as that packet has them
    codes  one letter for each: how its value is bound (`native/query.c`)
    sql    what runs
    reads  the rows that a run reads, from its packet
    """

    __slots__ = ("codes", "form", "reads", "sql", "types")

    def __init__(self, types: bytes, codes: bytes, form: PacketForm) -> None:
        self.types = types
        self.codes = codes
        self.form = form
        self.sql = ""
        self.reads: Callable[[bytes], Sequence[Any]] = _nothing


def _nothing(packet: bytes) -> Sequence[Any]:
    return ()


class Packets:
    """All rows of a result: `count` packets, the first with the id `sequence`."""

    __slots__ = ("count", "data", "sequence", "warnings")

    def __init__(self, data: bytes, count: int, sequence: int) -> None:
        self.warnings = 0
        self.data = data
        self.count = count
        self.sequence = sequence


class PacketSource(Protocol):
    """The rows of a long result, written as packets in pieces.

    sequence  the id of the next packet
    count     how many rows there have been
    done      there are no more
    """

    sequence: int
    count: int
    done: bool

    def take(self, bytes_max: int) -> bytes:
        """The next packets, of about so many bytes.  Errors may come in the middle."""
        ...

    def close(self) -> None:
        """The rest is not wanted."""
        ...
