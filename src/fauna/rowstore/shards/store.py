"""The row store of one session on a cluster with several shards."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import contextmanager

from fauna.rowstore.shards.connections import ShardConnections
from fauna.rowstore.shards.one_shard import OneShardTransaction
from fauna.rowstore.shards.transaction import ShardedTransaction
from fauna.rowstore.store import StoreTransaction
from fauna.shard.shard import REPEATABLE_READ, Isolation


class ShardedStore(ShardConnections):
    """A row store whose transactions span shards, as soon as the cluster has several."""

    _current: ShardedTransaction | None = None
    _of_query: ShardedTransaction | None = None  # until a stored function of the query begins to write in it

    def _transaction(self, isolation: Isolation, lock_wait_timeout_s: float, *, alone: bool) -> OneShardTransaction:
        return OneShardTransaction(self, isolation, lock_wait_timeout_s, alone=alone)

    def begin(self, isolation: Isolation, lock_wait_timeout_s: float, *, alone: bool) -> StoreTransaction:
        if not self.is_sharded:
            return super().begin(isolation, lock_wait_timeout_s, alone=alone)
        transaction, self._of_query = self._of_query, None
        if transaction is None:
            transaction = ShardedTransaction(self, isolation, lock_wait_timeout_s, alone=alone)
        self._current = transaction
        return transaction

    @contextmanager
    def reading(
        self, transaction: StoreTransaction | None, shards: Collection[int] | None, level: Isolation = REPEATABLE_READ
    ) -> Iterator[StoreTransaction]:
        current = self._current if self._current is not None and (transaction is not None or self._current.is_open) else None
        if not self.is_sharded or transaction is not None and transaction is not current:  # it has begun on one shard
            with super().reading(transaction, shards, level) as reading:
                yield reading
        elif current is None:
            with self._own_transaction(shards, level) as own:
                yield own
        elif not current.reads_latest or current.reads_with_locks or shards is not None and len(shards) < 2:
            yield current
        elif shards is not None and not current.is_large and self.local is None and self.query_snapshot is None:
            # It has no changes that the query must see, and no calling query whose snapshot applies.
            try:
                with self._own_transaction(shards, level) as own:
                    yield own
            finally:
                self._current = current
        else:  # each page has a snapshot of its own, so no transaction may commit in parts until the query ends
            with current.barrier(current.shards_to_read(shards)):
                yield current

    @contextmanager
    def _own_transaction(self, shards: Collection[int] | None, level: Isolation) -> Iterator[ShardedTransaction]:
        own = self._current = self._of_query = ShardedTransaction(self, level, self._lock_wait_s, alone=True)
        own.expected = shards
        try:
            yield own
        finally:
            if self._of_query is own:
                self._of_query = None
                own.rollback()
