"""Numbers that are given once, whoever asks: AUTO_INCREMENT, hidden row ids, sequences."""

from __future__ import annotations

from fauna.execute.auto_increment import AutoIncrement
from fauna.execute.row_ids import RowIds
from fauna.session.sequences import Sequences
from fauna.txn.storage import Storage


class Numbers:
    def __init__(self, storage: Storage) -> None:
        self.auto_increments = AutoIncrement()
        self.row_ids = RowIds(lambda: storage.shards)
        self.sequences: Sequences = Sequences(storage.shards[0], lambda: storage.catalog)
