"""Statement and page cache counters that the storage engine reports."""

from __future__ import annotations

from typing import Final, NamedTuple


class StatementStats(NamedTuple):
    """The work that a statement did beyond looking up rows by key.

    rows_scanned  rows read in full scans of tables and indexes
    sorts         sorts for ORDER BY, GROUP BY and windows
    rows_indexed  rows put into automatic indexes for joins
    spills        times that a sort or an automatic index did not fit into memory
    """

    rows_scanned: int = 0
    sorts: int = 0
    rows_indexed: int = 0
    spills: int = 0

    def plus(self, other: StatementStats) -> StatementStats:
        return StatementStats(*map(sum, zip(self, other, strict=True)))


SORTED: Final = StatementStats(sorts=1)


class Paging(NamedTuple):
    """Page cache and WAL counters of a shard since it was opened.

    pages_max, pages_cached  capacity and current size of its caches
    hits, misses             pages found in the caches, and pages that had to be read
    pages_logged             pages written to the write-ahead log
    pages_flushed            pages moved from the log into the database file
    pages_dirty              pages yet to be moved
    commits, syncs           commits that wrote to the log, and syncs of the log
    """

    page_bytes: int
    pages_max: int
    pages_cached: int
    hits: int
    misses: int
    pages_logged: int
    pages_flushed: int
    pages_dirty: int
    commits: int
    syncs: int
