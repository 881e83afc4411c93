"""A client's socket in the hands of a thread in C, which answers it without the event loop."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, NamedTuple, Protocol, TypeVar

from fauna.operating_system import processors
from fauna.result.packets import PacketQuery

THREADS_MAX: Final = 16
"""Of each kind, however many processors there are."""


class OffloadedSocket(NamedTuple):
    """descriptor         nobody else reads, writes or closes it until the loan is taken back
    tls                its `TlsRecords`, of which the same holds; None: its bytes are its packets
    notifier               a `Notifier` of `fauna.native`'s, which is rung when the loan is over
    payload_bytes_max  of a command
    """

    descriptor: int
    tls: Any
    notifier: Any
    payload_bytes_max: int


class OffloadedRead(NamedTuple):
    """A prepared SELECT, or with a `template` the texts that fit it.

    head, end  the packets before its rows and the one after them, whose id is set each time"""

    statement_id: int
    template: bytes
    query: PacketQuery
    head: bytes
    end: bytes


class OffloadedCounts(NamedTuple):
    """By reader threads: so many SELECTs, of which so many were prepared."""

    selects: int = 0
    prepared: int = 0


class Offload(Protocol):
    """Used in the event loop's thread alone."""

    def is_over(self) -> bool:
        """Whether something has come that the thread does not answer."""
        ...

    def take_back(self) -> tuple[bytes, bytes]:
        """Once, over or not; it waits for a statement that runs.

        The socket's bytes that are yet to be sent, and the packets' that are yet to be answered."""
        ...


class ReadOffload(Offload, Protocol):
    """To a reader thread."""

    def take_count(self) -> tuple[int, int, int]:
        """What was `OffloadedCounts` since the last call, and the rows of the last one."""
        ...

    def take_all_stats(self) -> list[tuple[int, int, int, int]]:
        """Of each read since the last call: how many answers took an `StatementStats`, and the first fields of its sum."""
        ...


class OffloadWorker(Protocol):
    """A thread in C."""

    def offloads(self) -> int: ...


_Worker = TypeVar("_Worker", bound=OffloadWorker)


def threads_max() -> int:
    """Of each kind: one for each processor."""
    return min(processors(), THREADS_MAX)


def least_busy(threads: list[_Worker], most: int, start: Callable[[], None]) -> _Worker | None:
    """The one that has the fewest loans.  start: adds another to them if it can, which is asked only when all have a client."""
    if len(threads) < most and all(thread.offloads() for thread in threads):
        start()
    return min(threads, key=lambda thread: thread.offloads(), default=None)
