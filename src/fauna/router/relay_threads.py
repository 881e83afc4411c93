"""Threads in C that hand a client's commands on to its door, and the replies back (`native/relay_thread.c`).

One that has been started stays until the node ends.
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
    """A prepared statement as `remembered.Prepared` has it, or with a `template` the texts that fit it."""

    number: int
    there: int
    types: bytes
    template: bytes
    is_read: bool


class Left(NamedTuple):
    """How things stand when a loan is taken back.

    unsent, unanswered             the client's, as `Offload.take_back` gives them
    types                          of each statement's parameters
    status, warnings, insert_id    as `ResponseParser` has them, of the replies that the client has
    under_way                      which of the statements is sent and not answered; the rest is about that one
    payload                        as the client had it
    unsent_there                   bytes of the door's socket
    reply                          what has come of it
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
    """Used in the event loop's thread alone."""

    def __init__(self) -> None:
        self._library = native.compiled()
        self._threads: list[RelayThread] = []
        self._threads_max = threads_max() if self._library is not None else 0
        self._until_s = 0.0

    def allow(self, for_s: float) -> None:
        """They begin no command later than this, whatever holds up the event loop."""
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
        """To the thread that has the fewest.  None: none takes it."""
        line = backend.quiet_line()
        if line is None:
            return None
        thread = least_busy(self._threads, self._threads_max, self._start)
        if thread is None:
            return None
        return thread.offload_socket(
            socket, tuple(generations), *line, backend.deprecate_eof, backend.end.status, backend.end.warnings, tuple(statements)
        )

    def _start(self) -> None:
        """Where files have run out those that there are go on, and the loop."""
        assert self._library is not None
        try:
            thread: RelayThread = self._library.RelayThread()
        except OSError:
            return
        thread.allow_until(self._until_s)
        self._threads.append(thread)

    @property
    def written(self) -> int:
        """Grows with each command of theirs that may have changed something, before its client is told."""
        return sum(thread.written() for thread in self._threads)

    def close(self) -> None:
        self._threads_max = 0
        for thread in self._threads:
            thread.close()
