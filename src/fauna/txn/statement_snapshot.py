"""The snapshot that the reads of one autocommit statement share: its subqueries, and those of its stored functions."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from typing import Any, cast

from fauna.shard.interrupt import Watch
from fauna.shard.shard import REPEATABLE_READ, Transaction, TransactionOptions
from fauna.txn.storage import Storage


@contextmanager
def reading_shards(storage: Storage, watch: Watch) -> Iterator[Transaction]:
    """Provide a read-only transaction with a snapshot of all embedded shards."""
    transaction = storage.engine.begin(TransactionOptions(REPEATABLE_READ, read_only=True, watch=watch))
    try:
        transaction.open_snapshot()
        yield transaction
    finally:
        transaction.rollback()


class StatementSnapshot:
    """A reentrant context manager around the evaluations of a statement that may read more than once.

    The executor opens the snapshot at the first read outside a transaction. The outermost exit releases it.

    depth  the number of enclosing blocks; 0 if each read takes a snapshot of its own
    """

    __slots__ = ("_opened", "_reader", "depth")

    def __init__(self) -> None:
        self.depth = 0
        self._opened: ExitStack | None = None
        self._reader: Any = None

    def __enter__(self) -> None:
        self.depth += 1

    def __exit__(self, *problem: object) -> None:
        self.depth -= 1
        if not self.depth:
            self.release()

    def reader[Reader](self, opening: Callable[[], AbstractContextManager[Reader]]) -> Reader:
        """Return the transaction that holds the snapshot, opening it on first use."""
        if self._reader is None:
            self._opened = self._opened or ExitStack()
            self._reader = self._opened.enter_context(opening())
        return cast(Reader, self._reader)

    def nested_statements(self) -> AbstractContextManager[None]:
        """Let a stored function query the snapshot in the middle of the query that calls it."""
        return nullcontext() if self._reader is None else cast(Transaction, self._reader).nested_statements()

    def retire(self) -> None:
        """Let the next read open a new snapshot. This one stays open for the queries that are still running on it."""
        self._reader = None

    def release(self) -> None:
        """Close the snapshot, on which no query may be running."""
        opened, self._opened, self._reader = self._opened, None, None
        if opened is not None:
            opened.close()
