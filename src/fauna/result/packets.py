"""Result rows that are encoded as protocol packets directly where they are read."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol

from fauna.sqltypes import ResultColumn, Ticket


class PacketForm:
    """The encoding in which a client receives its rows.

    format    a `fauna.native` `Format`
    sequence  the sequence id of the first row's packet
    sort      a `Sort`, or None to keep the order in which rows are read
    whole     returns the result set for encoded rows, their number, the status flags and the number of warnings
    """

    __slots__ = ("format", "sequence", "sort", "whole")

    def __init__(self, format: Any, sequence: int, whole: Any = None) -> None:
        self.format = format
        self.sequence = sequence
        self.sort: Any = None
        self.whole: Callable[[bytes, int, int, int], bytes] = whole


class Replies(Protocol):
    """The client of a statement that is a command of its own, whose reply therefore begins with sequence id 1.

    tracks      its OK packets report changes of the session's state
    repeatable  set to the columns of a query that a worker thread in C could have answered
    """

    tracks: bool
    repeatable: tuple[ResultColumn, ...] | None

    @property
    def sync_if_alone(self) -> Callable[[Ticket], bool]:
        """Makes a commit durable at once if no other client would wait for that, and returns whether it has."""
        ...

    def first_form(self, columns: tuple[ResultColumn, ...]) -> PacketForm:
        """Return the encoding of a result with these columns. Clients share it, so the caller sets `sort` for each use."""
        ...


class PacketForms(Protocol):
    """The provider of packet encodings for one client."""

    def packet_form(self, columns: tuple[ResultColumn, ...]) -> PacketForm | None:
        """Return the encoding for a result with these columns that is the next reply to the client, or None to ask for rows."""
        ...


class PacketQuery:
    """A query whose arguments are read directly from a COM_STMT_EXECUTE packet.

    types  the parameter types, two bytes each, as in the packet
    codes  one letter per parameter that says how its value is bound (`query.c` in `fauna.native`)
    sql    the SQLite text to run
    """

    __slots__ = ("codes", "form", "sql", "types")

    def __init__(self, types: bytes, codes: bytes, form: PacketForm) -> None:
        self.types = types
        self.codes = codes
        self.form = form
        self.sql = ""


Packets = tuple[bytes, int]
"""The encoded rows of a whole result, and their number."""


class PacketSource(Protocol):
    """A producer of the row packets of a long result, in pieces.

    sequence  the sequence id of the next packet
    count     the number of rows so far
    done      there are no more rows
    """

    sequence: int
    count: int
    done: bool

    def take(self, bytes_max: int) -> bytes:
        """Return the next packets, about `bytes_max` bytes of them. An error can occur in the middle of a result."""
        ...

    def close(self) -> None:
        """Discard the remaining rows."""
        ...


class ShardPacketSource(PacketSource, Protocol):
    """A `PacketSource` that a shard provides."""

    @property
    def is_computed(self) -> bool:
        """Whether all remaining packets have been read ahead."""
        ...

    def read_ahead(self, bytes_max: int) -> int:
        """Compute the next packets now, for a later `take`, and return their size."""
        ...
