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
NO_KEY: Final = -1
SHARDS_MAX: Final = 16
"""The number of shards up to which a thread routes queries; an offloaded client occupies a connection to each."""


class Relayed(NamedTuple):
    """A prepared statement as in `session_state.Prepared` or, with a `template`, the texts that match it.

    key     with several shards, the argument whose slot decides the shard; without one, the statement goes to the first
    codes   the `argument_codes` of `types`, if there is a key
    others  its id on each further shard in four bytes, or 0 if it is not prepared there
    writes, commits  as in `backend.session.Command`
    """

    number: int
    backend_id: int
    types: bytes
    template: bytes
    is_read: bool
    key: int = NO_KEY
    codes: bytes = b""
    others: bytes = b""
    writes: bool = False
    commits: bool = False


class Stamps(NamedTuple):
    """The `stamp.templates` of a session, and the count in its last tag. Without templates, no commit is stamped."""

    savepoint: bytes = b""
    comment: bytes = b""
    tags: int = 0


class Left(NamedTuple):
    """The state at the end of an offload.

    unsent, unanswered             the client's bytes, as `Offload.take_back` returns them
    types                          the parameter types of each statement
    status, warnings, insert_id    as in `ResponseParser`, for the replies that the client has received
    under_way                      the index of the statement that is sent but unanswered; the rest describes it
    payload                        the command as the client sent it
    unsent_there                   unsent bytes of the backend socket
    reply                          the part of the reply received so far
    shard                          the server that got the last command, and that all this is about; -1 if none did
    needs_stamp                    the transaction has written, unless it has ended
    is_stamping                    only the savepoint that precedes the command has been sent
    tags                           as in `Stamps`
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
    shard: int
    needs_stamp: bool
    is_stamping: bool
    tags: int


class RelayThreads:
    """The relay threads of a query node.  Only the event loop's thread uses this object."""

    def __init__(self) -> None:
        self._library = native.compiled()
        self._threads: list[RelayThread] = []
        self._threads_max = threads_max() if native.HAS_SOCKET_THREADS else 0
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
        backends: Sequence[BackendConnection | None],
        statements: Sequence[Relayed],
        owners: bytes,
        stamps: Stamps,
    ) -> RelayOffload | None:
        """Offload to the least busy thread; return None if no thread accepts.

        backends  the client's connection to each shard, if it has one
        owners    the shard of each slot; empty for a cluster with one shard"""
        found = [backend.idle_socket() if backend is not None else (-1, None) for backend in backends]
        lines = [line for line in found if line is not None]
        thread = least_busy(self._threads, self._threads_max, self._start) if len(lines) == len(found) else None
        if thread is None:
            return None
        first = next(backend for backend in backends if backend is not None)
        (descriptor, tls), *others = lines
        return thread.offload_socket(
            socket, tuple(generations), descriptor, tls, first.deprecate_eof, first.end.status, first.end.warnings,
            tuple(statements), owners, tuple(others), stamps,
        )  # fmt: skip

    def _start(self) -> None:
        """Start a thread.  If file descriptors have run out, the existing threads and the loop carry on."""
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
