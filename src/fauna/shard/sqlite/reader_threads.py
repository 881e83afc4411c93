"""Threads in C that read the latest state for clients whose sockets are lent to them (`native/reader_thread.c`).

One that has been started stays until the shard is closed.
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
    """`offload_socket` is called in the event loop's thread, the others in any."""

    def __init__(self, connect: Callable[[], apsw.Connection], commits: native.Generation, settings: EngineSettings) -> None:
        """connect: opens a connection that knows no function of Python's."""
        self._connect = connect
        self._commits = commits
        self._settings = settings
        self._library = native.compiled()
        self._threads: list[ReaderThread] = []
        self._connections: list[apsw.Connection] = []
        self._threads_max = threads_max() if self._library is not None else 0
        self._may_last = True

    def offload_socket(
        self, socket: OffloadedSocket, reads: Sequence[OffloadedRead], generations: Sequence[native.GenerationCheck]
    ) -> ReadOffload | None:
        """To the thread that has the fewest.  None: none takes it."""
        thread = least_busy(self._threads, self._threads_max, self._start)
        if thread is None:
            return None
        terms = tuple(
            (number, text, each.sql, each.codes, each.types, each.form.format, each.form.sequence, each.form.sort, head, end)
            for number, text, each, head, end in reads
        )
        return thread.offload_socket(socket, tuple(generations), terms, self._settings.inline_rows, PACKETS_BYTES_MAX)

    def _start(self) -> None:
        """Where files or memory have run out those that there are go on, and the loop."""
        assert self._library is not None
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
        thread.let_last(self._may_last)  # once it is listed: `let_last` may be called at any time

    @property
    def answered(self) -> OffloadedCounts:
        """By all of them, ever."""
        return OffloadedCounts(*map(sum, zip(*[thread.answered() for thread in self._threads], strict=True)))

    def let_last(self, may: bool) -> None:
        """Whether their read transactions may stay open from one statement to the next."""
        self._may_last = may
        for thread in self._threads:
            thread.let_last(may)

    def end_reading(self) -> None:
        """End those that are open."""
        for thread in self._threads:
            thread.end_reading()

    def close(self) -> None:
        """Loans that are left are over."""
        self._threads_max = 0
        for thread, connection in zip(self._threads, self._connections, strict=True):
            thread.close()
            connection.close(True)
