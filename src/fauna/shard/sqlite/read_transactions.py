"""Reuse of read transactions across statements, until the next commit.

Beginning and ending a transaction takes longer than reading a row. A connection that reads the latest state therefore keeps
its transaction until there is a new commit. It still sees every commit that any client has seen or had acknowledged, because
no transaction is reused while a commit is in progress.

An open transaction would block WAL checkpoints and log restarts, so the checkpointer ends them first.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.reader_pool import ReaderPool
from fauna.shard.sqlite.reader_threads import ReaderThreads
from fauna.shard.sqlite.writer import ShardFile


class ReadTransactions:
    """The reused read transactions of a shard. A connection's `reads_at` is the last commit that it is sure to see."""

    __slots__ = ("_file", "_pool", "_threads")

    def __init__(self, file: ShardFile, pool: ReaderPool, threads: ReaderThreads) -> None:
        """Track the readers. `threads` refresh themselves."""
        self._file = file
        self._pool = pool
        self._threads = threads

    def see_latest(self, handle: Handle) -> None:
        """Ensure that the connection's next read sees the latest commit."""
        committing = self._file.committing  # first: a commit that ends now has its position by then
        position = self._file.version
        if handle.reads_at == position and not committing or handle.read_transaction is None:
            return
        # The previous statement's limits must not interrupt COMMIT or BEGIN.
        handle.guard.watch, handle.guard.checks_left = None, 0
        if handle.read_transaction.begin() and not handle.connection.txn_state("main"):
            handle.reads_at = position
        else:
            handle.drop_snapshot()
        if self._pool.ends_reading:  # checked last: `none` may begin in another thread at any time
            handle.end_reading()

    def end(self) -> None:
        """End all idle read transactions. Those in use end by themselves at the next commit."""
        self._pool.end_reading()
        self._threads.end_reading()

    @contextmanager
    def none(self) -> Iterator[None]:
        """Keep no read transaction open during the block."""
        self._pool.ends_reading = True
        self._threads.set_keep_transactions(False)
        try:
            self.end()
            yield
        finally:
            self._pool.ends_reading = False
            self._threads.set_keep_transactions(True)
