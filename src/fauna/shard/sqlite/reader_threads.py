"""Worker threads in C that serve offloaded sockets from the latest state (`native/reader_thread.c`).

A started thread runs until the shard is closed.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import apsw

from fauna import native
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload, least_busy, threads_max
from fauna.shard.sqlite.fastpath_reader import PACKETS_BYTES_MAX
from fauna.shard.sqlite.settings import EngineSettings

if TYPE_CHECKING:
    from fauna.native.library import ReaderThread


class ReaderThreads:
    """The worker threads of one shard. Only the event loop's thread calls `offload_socket`; any thread may call the rest."""

    def __init__(self, connect: Callable[[], apsw.Connection], commits: native.Generation, settings: EngineSettings) -> None:
        """Start without threads. `connect` opens a connection that has no Python functions."""
        self._connect = connect
        self._commits = commits
        self._settings = settings
        self._library = native.compiled()
        self._threads: list[ReaderThread] = []
        self._connections: list[apsw.Connection] = []
        self._threads_max = threads_max() if native.HAS_SOCKET_THREADS else 0
        self._keep_transactions = True

    def offload_socket(
        self, socket: OffloadedSocket, reads: Sequence[OffloadedRead], generations: Sequence[native.GenerationCheck]
    ) -> ReadOffload | None:
        """Offload a socket to the least busy thread. Return None if none takes it."""
        thread = least_busy(self._threads, self._threads_max, self._start)
        if thread is None:
            return None
        terms = tuple(
            (number, template, q.sql, q.codes, q.types, q.form.format, q.form.sequence, q.form.sort, head, end, text)
            for number, template, q, head, end, text in reads
        )
        return thread.offload_socket(socket, tuple(generations), terms, self._settings.inline_rows, PACKETS_BYTES_MAX)

    def _start(self) -> None:
        """Start a thread. If descriptors or memory have run out, the existing threads and the event loop do the work."""
        try:
            connection = self._connect()
        except apsw.Error:
            return
        try:
            thread: ReaderThread = self._library.ReaderThread(connection, self._commits, self._settings.inline_steps)
        except OSError:
            connection.close(True)
            return
        self._connections.append(connection)
        self._threads.append(thread)
        thread.set_keep_transactions(self._keep_transactions)  # after listing it, because the setting may change at any time

    @property
    def answered(self) -> OffloadedCounts:
        """Return the total number of statements that the threads have served."""
        return OffloadedCounts(*map(sum, zip(*[thread.answered() for thread in self._threads], strict=True)))

    def set_keep_transactions(self, may: bool) -> None:
        """Set whether the threads' read transactions may stay open between statements."""
        self._keep_transactions = may
        for thread in self._threads:
            thread.set_keep_transactions(may)

    def end_reading(self) -> None:
        """End the threads' open read transactions."""
        for thread in self._threads:
            thread.end_reading()

    def close(self) -> None:
        """Stop the threads, which ends the remaining offloads."""
        self._threads_max = 0
        for thread, connection in zip(self._threads, self._connections, strict=True):
            thread.close()
            connection.close(True)
