"""The extended shard interface: rows, plus a file, a hash chain and history."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Protocol

from fauna import native
from fauna.metrics.engine_counters import Paging
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload
from fauna.shard.interrupt import Watch
from fauna.shard.reading_blocks import LocalChain
from fauna.shard.row_versions import Past, Pruning
from fauna.shard.shadow import FilledShadow, Shadow, ShadowPlan
from fauna.shard.shard import Shard, TransactionOptions
from fauna.shard.statistics import Statistics


class ChainedShard(Shard, Protocol):
    """A shard with a file, a chain and history.

    path      the shard's file
    """

    number: int
    path: Path

    def offload_socket(
        self, socket: OffloadedSocket, reads: Sequence[OffloadedRead], generations: Sequence[native.GenerationCheck]
    ) -> ReadOffload | None:
        """Offload a client's socket to a worker thread, which runs these queries at the latest state while `generations`
        hold.

        Return None if no thread takes it. Call only from the event loop's thread.
        """
        ...

    @property
    def count_offloaded(self) -> OffloadedCounts:
        """Return how many statements the worker threads have run."""
        ...

    def paging(self) -> Paging:
        """Return the page statistics. Thread-safe and non-blocking."""
        ...

    @property
    def height(self) -> int:
        """Return the height of the latest block, or 0 if there is none."""
        ...

    @property
    def position(self) -> int:
        """Return the position of the latest visible commit, on any shard."""
        ...

    @property
    def chain(self) -> LocalChain: ...
    @property
    def past(self) -> Past: ...
    @property
    def pruning(self) -> Pruning: ...
    @property
    def statistics(self) -> Statistics: ...

    def shadow(self, plan: ShadowPlan, terms: TransactionOptions, has_warned: Callable[[], bool]) -> Shadow:
        """Begin a shadow table. `terms` are those of its batches; `has_warned` tells whether a conversion has warned."""
        ...

    def filled_shadow(self, plan: ShadowPlan, terms: TransactionOptions, after: FilledShadow | None = None) -> FilledShadow:
        """Begin a shadow table without a source. `terms` are those of its batches.

        after  the last shadow of the same statement, which is full"""
        ...

    def drop_left_shadows(self) -> None:
        """Drop the shadow tables that a crash has left.  On a full disk they stay until the next start."""
        ...

    def disk_bytes(self) -> int:
        """Return the size of all the shard's files."""
        ...

    def freeing(self) -> AbstractContextManager[None]:
        """Let work that is going to free space use the disk's reserve."""
        ...

    def make_room(self) -> None:
        """Restart the WAL if that is due, for a writer that must not outrun the background thread."""
        ...

    def empty_wal(self) -> None:
        """Return the space of the WAL, unless queries or a large transaction keep using it."""
        ...

    def shrink(self, stop: Callable[[], bool], report: Callable[[float], None], watch: Watch | None) -> None:
        """Return the file's free pages to the file system. `report` gets the fraction that is done."""
        ...

    def is_in_use(self, name: str) -> bool:
        """Return whether a transaction has locks or changes in this table."""
        ...

    def meta_or_default(self, key: str, value: str) -> str:
        """Return the file's metadata value for `key`, first storing `value` if there is none."""
        ...
