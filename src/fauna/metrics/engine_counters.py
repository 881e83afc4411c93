"""What answering has taken, as the engine has counted it."""

from __future__ import annotations

from typing import Final, NamedTuple


class StatementStats(NamedTuple):
    """Of a statement, beyond finding rows by their keys.

    rows_scanned  in tables and indexes that were read from one end
    sorts         for ORDER BY, GROUP BY and windows
    rows_indexed  for a join that has no index
    spills        how often what was sorted or indexed did not fit into memory
    """

    rows_scanned: int = 0
    sorts: int = 0
    rows_indexed: int = 0
    spills: int = 0

    def plus(self, other: StatementStats) -> StatementStats:
        return StatementStats(*map(sum, zip(self, other, strict=True)))


SORTED: Final = StatementStats(sorts=1)


class Paging(NamedTuple):
    """Of a shard since it was opened.

    pages_max, pages_cached  what its caches may hold, and hold
    hits, misses             pages that were asked of them and were there, or had to be read
    pages_logged             written to the write-ahead log
    pages_flushed            moved from there into the file
    pages_dirty              yet to be moved
    commits, syncs           that have written to the log; how often it was put on disk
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
