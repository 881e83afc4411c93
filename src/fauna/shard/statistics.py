"""The interface of a shard's planner statistics."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple, Protocol


class DominantValue(NamedTuple):
    """The most common value of a one-column index. `key` is in the engine's encoding; `equal` and `less` are row counts."""

    key: bytes
    equal: int
    less: int


class IndexStatistics(NamedTuple):
    """The statistics of an index. `figures` has the number of rows, then the rows per value of each prefix."""

    figures: tuple[int, ...]
    dominant: DominantValue | None = None


TableStatistics = Mapping[str, IndexStatistics]
"""A table's statistics by index name; "" stands for a table without indexes."""


class Statistics(Protocol):
    """The planner statistics of one shard's file. They are not part of the chain, and never change a query's result.

    Tables are given by their physical names.  Only `publish` writes the shard's file."""

    @property
    def uncounted_commits(self) -> int:
        """The number of commits whose rows `changed_rows` leaves out: those of DDL, and on a follower."""
        ...

    def changed_rows(self) -> dict[str, int]:
        """Estimate how many rows of each table have changed since the last call."""
        ...

    def extent(self, table: str) -> int:
        """Return the span of a table's row numbers: a figure that is cheap to get and grows with the table."""
        ...

    def measure(self, table: str, samples: int) -> TableStatistics:
        """Estimate a table's statistics from that many of its rows.  The result is empty if the table does not exist."""
        ...

    def published(self) -> dict[str, TableStatistics]:
        """Return the statistics that the planner uses, by table."""
        ...

    def publish(self, tables: Mapping[str, TableStatistics], lock_wait_s: float) -> None:
        """Store statistics.  Every connection plans its next statement with them, also one that it has cached."""
        ...
