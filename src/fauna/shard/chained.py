"""A shard with all that a database of today has of it: besides rows it has a file, a chain and a past."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Protocol

from fauna import native
from fauna.metrics.engine_counters import Paging
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload
from fauna.shard.reading_blocks import Chain
from fauna.shard.row_versions import Past, Pruning
from fauna.shard.shard import RowOwnership, Shard
from fauna.shard.start_gate import StartGate
from fauna.shard.statistics import Statistics
from fauna.shard.write_lock import WriteQueue


class ChainedShard(Shard, Protocol):
    """homes     set when there are several shards
    path      of its file
    queue     of those that want to write
    starts    where new transactions may have to wait; the same for all shards of a node
    """

    number: int
    path: Path
    homes: RowOwnership | None
    queue: WriteQueue
    starts: StartGate

    def offload_socket(
        self, socket: OffloadedSocket, reads: Sequence[OffloadedRead], generations: Sequence[native.GenerationCheck]
    ) -> ReadOffload | None:
        """Have a thread answer these queries on a client's socket from the latest state, while all grounds hold.  None: no
        thread takes it.  From the loop's thread only."""
        ...

    @property
    def count_offloaded(self) -> OffloadedCounts:
        """How many statements such threads have answered."""
        ...

    def paging(self) -> Paging:
        """From any thread; it waits for nobody."""
        ...

    @property
    def height(self) -> int:
        """Of the latest block; 0 without one."""
        ...

    @property
    def position(self) -> int:
        """Of the latest commit, for `changes`."""
        ...

    @property
    def chain(self) -> Chain: ...
    @property
    def past(self) -> Past: ...
    @property
    def pruning(self) -> Pruning: ...
    @property
    def statistics(self) -> Statistics: ...
    def sync(self) -> None:
        """Put everything committed so far on disk."""
        ...

    def noted(self, key: str, value: str) -> str:
        """What is noted in its file under `key`: `value` from now on, when nothing was."""
        ...
