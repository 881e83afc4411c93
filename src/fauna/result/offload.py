"""Interfaces for offloading a client's socket to a C worker thread, which serves it without the event loop."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, NamedTuple, Protocol

from fauna.operating_system import processors
from fauna.result.packets import PacketQuery

THREADS_MAX: Final = 16
"""The maximum number of worker threads of each kind, regardless of the processor count."""


class OffloadedSocket(NamedTuple):
    """A client socket that is handed to a worker thread.

    descriptor         no other code may read, write or close it until the offload is taken back
    tls                its `TlsRecords`, under the same restriction; None for an unencrypted connection
    notifier           a `fauna.native` `Notifier` that is signalled when the offload ends
    payload_bytes_max  the maximum size of a command
    """

    descriptor: int
    tls: Any
    notifier: Any
    payload_bytes_max: int


class OffloadedRead(NamedTuple):
    """A SELECT that a worker thread can serve: a prepared statement, or any text that matches `template`.

    head, end  the packets before the rows, and the packet after them, whose sequence id is set for each result
    text       a statement with its digest, which the session adds for its statistics
    """

    statement_id: int
    template: bytes
    query: PacketQuery
    head: bytes
    end: bytes
    text: str = ""


class OffloadedCounts(NamedTuple):
    """Counts of the SELECTs that worker threads served, in total and as prepared statements."""

    selects: int = 0
    prepared: int = 0


class Offload(Protocol):
    """An offload in progress. Only the event loop's thread may use it."""

    def is_over(self) -> bool:
        """Return whether the thread has received something that it does not handle."""
        ...

    def take_back(self) -> tuple[bytes, bytes]:
        """End the offload, whether or not it is over, waiting for any running statement. Call this only once.

        Return the socket bytes that are yet to be sent, and the packet bytes that are yet to be processed.
        """
        ...


class ReadOffload(Offload, Protocol):
    """An offload to a worker thread that serves reads."""

    def take_count(self) -> tuple[int, int, int]:
        """Return the `OffloadedCounts` fields since the last call, and the row count of the last SELECT."""
        ...

    def take_all_stats(self) -> list[tuple[int, int, int, int]]:
        """Return, for each read since the last call, how many results had `StatementStats`, and the first fields of their sum."""
        ...

    def take_durations(self) -> list[tuple[str, list[tuple[int, int]]]]:
        """Return the fields of a `session.statement.Batch` for each read that was served since the last call."""
        ...


class OffloadWorker(Protocol):
    """A worker thread in C that serves offloaded sockets."""

    def offloads(self) -> int: ...


def threads_max() -> int:
    """Return the number of worker threads allowed of each kind: one per processor."""
    return min(processors(), THREADS_MAX)


def least_busy[Worker: OffloadWorker](threads: list[Worker], most: int, start: Callable[[], None]) -> Worker | None:
    """Return the thread with the fewest offloads. If all have a client, first call `start`, which adds a thread if it can."""
    if len(threads) < most and all(thread.offloads() for thread in threads):
        start()
    return min(threads, key=lambda thread: thread.offloads(), default=None)
