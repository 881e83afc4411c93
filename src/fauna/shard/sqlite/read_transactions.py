"""Read transactions that stay open from one statement to the next, as long as nobody commits.

To begin and end one takes longer than to read a row.  A connection that reads the latest state therefore keeps its transaction,
and begins another only when there has been a commit since.  So it sees every commit that anybody has been told of, or
has seen: while one is under way no transaction is trusted.

A transaction that stays open would keep the log from being moved into the file, and from being started over: whoever does that
has them end first.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from fauna.shard.sqlite.connection import NOWHERE, Handle
from fauna.shard.sqlite.mvcc.recent_commits import RecentCommits
from fauna.shard.sqlite.reader_pool import ReaderPool
from fauna.shard.sqlite.reader_threads import ReaderThreads


class ReadTransactions:
    """A connection's `reads_at` is the last commit that its transaction is sure to see."""

    __slots__ = ("_inline_reader", "_pool", "_recent_commits", "_threads")

    def __init__(self, recent_commits: RecentCommits, pool: ReaderPool, inline_reader: Handle, threads: ReaderThreads) -> None:
        """inline_reader: read on the event loop alone, and ended in any thread.  threads: they see to the latest
        state themselves."""
        self._recent_commits = recent_commits
        self._pool = pool
        self._inline_reader = inline_reader
        self._threads = threads

    def see_latest(self, handle: Handle) -> None:
        """What is read on it next is of the latest commit, or of a later one."""
        committing = self._recent_commits.committing  # first: a commit that ends now has its position by then
        position = self._recent_commits.position
        if handle.reads_at == position and not committing or handle.read_transaction is None:
            return
        if not handle.has_versions:
            handle.reads_at = position if handle.read_transaction.begin() else NOWHERE
            if handle.connection.txn_state("main"):  # a statement that failed between two rows still reads what was then
                handle.renew_cursor().close(True)
                handle.reads_at = position if handle.read_transaction.begin() else NOWHERE
        if handle.has_versions or self._pool.ends_reading:  # asked last: `none` may begin in another thread at any time
            handle.end_reading()

    def done(self, handle: Handle) -> None:
        """What was to be read on it has been: without this one that reads while `none` begins would stay open."""
        if self._pool.ends_reading:
            handle.end_reading()

    def end(self) -> None:
        """Of all.  What is being read just now ends by itself, with the next commit."""
        self._inline_reader.end_reading()
        self._pool.end_reading()
        self._threads.end_reading()

    @contextmanager
    def none(self) -> Iterator[None]:
        """None is left open for a while."""
        self._pool.ends_reading = True
        self._threads.let_last(False)
        try:
            self.end()
            yield
        finally:
            self._pool.ends_reading = False
            self._threads.let_last(True)
