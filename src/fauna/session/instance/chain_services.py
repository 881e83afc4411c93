"""The services of a database with chains: history, change streams, retention and support for followers."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from fauna.deferred import component
from fauna.execute.engine import stored_columns
from fauna.follow.file_copies import FileCopies
from fauna.shard.interrupt import Watch
from fauna.txn.history import Indexer, Past
from fauna.txn.retention import PrunedTable, Pruner, Retention
from fauna.txn.storage import Storage

if TYPE_CHECKING:
    from fauna.changes.reader import ChangeSource
    from fauna.follow.consistent_cut import Cuts
    from fauna.shard.chained import ChainedShard
    from fauna.txn.history_space import Compacted, Report, Usage


class ChainServices:
    """The chain services of an instance.

    server_id      the identifier of this process, for followers
    cuts, copies   consistent cuts of the chains, and copies of shard files, which followers read
    """

    def __init__(self, storage: Storage, past: Past) -> None:
        self.past = past
        self.shards: Callable[[], Sequence[ChainedShard]] = lambda: storage.shards
        self.retention = Retention(lambda: storage.shards, lambda: storage.catalog, storage.clock)
        self.server_id = os.urandom(16).hex()
        self.copies = FileCopies(storage.directory.path)
        self._storage = storage
        self._indexer: Indexer | None = None
        self._pruner: Pruner | None = None

    @component
    def changes(self) -> ChangeSource:
        from fauna.changes.reader import ChangeSource

        storage = self._storage
        return ChangeSource(
            lambda: storage.shards, self.past, storage.clock, storage.growth, lambda: storage.catalog, stored_columns(),
            storage.database,
        )  # fmt: skip

    @component
    def cuts(self) -> Cuts:
        from fauna.follow.consistent_cut import Cuts

        return Cuts(self._storage.database, lambda: self._storage.shards, self.past)

    @property
    def is_kept(self) -> bool:
        """Whether commits are being sealed. A cluster's data nodes decide that."""
        return True

    def prune_now(self, watch: Watch) -> list[PrunedTable]:
        return self.retention.prune(stop=lambda: watch.stop_reason() is not None, watch=watch)

    def usage(self) -> list[Usage]:
        from fauna.txn.history_space import usage

        return usage(self.retention, self._storage.shards)

    def compact(self, watch: Watch, report: Report) -> list[Compacted]:
        from fauna.txn.history_space import compact

        retention = None if self._storage.read_only else self.retention  # a follower does not prune
        return compact(retention, self._storage.shards, lambda: watch.stop_reason() is not None, report, watch)

    def index(self) -> None:
        """Start indexing blocks into row versions while the shards are idle."""
        self._indexer = Indexer(lambda: self._storage.shards)

    def prune(self, every_s: float) -> None:
        """Start removing expired history periodically."""
        self._pruner = Pruner(self.retention, every_s, lambda: not self._storage.read_only)

    def close(self) -> None:
        """Stop the background threads.  Idempotent."""
        for thread in (self._pruner, self._indexer):
            if thread is not None:
                thread.close()
