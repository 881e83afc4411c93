"""Relay threads in C, which forward a client's commands to its backend connection and the replies back.

See `native/relay_thread.c`.  A thread, once started, runs until the node stops.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna import native
from fauna.result.offload import OffloadedSocket, least_busy, threads_max
from fauna.router.backend.connection import BackendConnection

if TYPE_CHECKING:
    from fauna.native.library import RelayOffload, RelayThread

NOT_UNDER_WAY: Final = -1


class Relayed(NamedTuple):
    """A prepared statement as in `session_state.Prepared` or, with a `template`, the texts that match it."""

    number: int
    there: int
    types: bytes
    template: bytes
    is_read: bool


class Left(NamedTuple):
    """The state at the end of an offload.

    unsent, unanswered             the client's bytes, as `Offload.take_back` returns them
    types                          the parameter types of each statement
    status, warnings, insert_id    as in `ResponseParser`, for the replies that the client has received
    under_way                      the index of the statement that is sent but unanswered; the rest describes it
    payload                        the command as the client sent it
    unsent_there                   unsent bytes of the backend socket
    reply                          the part of the reply received so far
    """

    unsent: bytes
    unanswered: bytes
    types: tuple[bytes, ...]
    status: int
    warnings: int
    insert_id: int
    under_way: int
    payload: bytes
    unsent_there: bytes
    reply: bytes


class RelayThreads:
    """The relay threads of a query node.  Only the event loop's thread uses this object."""

    def __init__(self) -> None:
        self._library = native.compiled()
        self._threads: list[RelayThread] = []
        self._threads_max = threads_max() if self._library is not None else 0
        self._until_s = 0.0

    def allow(self, for_s: float) -> None:
        """Let the threads start commands for `for_s` more seconds; they then stop even if the event loop is stalled."""
        self._until_s = time.monotonic() + for_s
        for thread in self._threads:
            thread.allow_until(self._until_s)

    def offload_socket(
        self,
        socket: OffloadedSocket,
        generations: Sequence[native.GenerationCheck],
        backend: BackendConnection,
        statements: Sequence[Relayed],
    ) -> RelayOffload | None:
        """Offload to the least busy thread; return None if no thread accepts."""
        line = backend.idle_socket()
        if line is None:
            return None
        thread = least_busy(self._threads, self._threads_max, self._start)
        if thread is None:
            return None
        return thread.offload_socket(
            socket, tuple(generations), *line, backend.deprecate_eof, backend.end.status, backend.end.warnings, tuple(statements)
        )

    def _start(self) -> None:
        """Start a thread.  If file descriptors have run out, the existing threads and the loop carry on."""
        assert self._library is not None
        try:
            thread: RelayThread = self._library.RelayThread()
        except OSError:
            return
        thread.allow_until(self._until_s)
        self._threads.append(thread)

    @property
    def written(self) -> int:
        """Return a count that grows with each relayed command that may have changed data, before its client gets the reply."""
        return sum(thread.written() for thread in self._threads)

    def close(self) -> None:
        self._threads_max = 0
        for thread in self._threads:
            thread.close()
