"""What a database that keeps chains can do besides: tell its past and its changes, forget in time, and be followed."""

from __future__ import annotations

import os

from fauna.changes.reader import ChangeSource
from fauna.execute.engine import stored_columns
from fauna.follow.consistent_cut import Cuts
from fauna.follow.file_copies import FileCopies
from fauna.txn.history import Indexer, Past
from fauna.txn.retention import Pruner, Retention
from fauna.txn.storage import Storage


class ChainServices:
    """server_id      the name of this process among servers, for those that follow it
    cuts, copies   the chains up to one time, and the shards' files: what followers read
    """

    def __init__(self, storage: Storage, past: Past) -> None:
        self.past = past
        self.retention = Retention(lambda: storage.shards, lambda: storage.catalog, storage.clock)
        self.changes = ChangeSource(
            lambda: storage.shards, past, storage.clock, storage.growth, lambda: storage.catalog, stored_columns(),
            storage.database,
        )  # fmt: skip
        self.server_id = os.urandom(16).hex()
        self.cuts = Cuts(storage.database, lambda: storage.shards, past)
        self.copies = FileCopies(storage.directory.path)
        self._storage = storage
        self._indexer: Indexer | None = None
        self._pruner: Pruner | None = None

    def index(self) -> None:
        """Take blocks into the row versions while nobody writes."""
        self._indexer = Indexer(lambda: self._storage.shards)

    def prune(self, every_s: float) -> None:
        """Take out what tables do not keep any more, again and again."""
        self._pruner = Pruner(self.retention, every_s, lambda: not self._storage.read_only)

    def close(self) -> None:
        """Idempotent."""
        for thread in (self._pruner, self._indexer):
            if thread is not None:
                thread.close()
