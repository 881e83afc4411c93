"""The engine's limits, in one place."""

from __future__ import annotations

import re
from typing import Final

from fauna import deferred
from fauna.catalog.schema import TEMPORARY_IDS
from fauna.nodes import immutable

_NUMBERED: Final = deferred.pattern(r"[a-z]+(\d+)", re.ASCII)


@immutable
class EngineSettings:
    """The limits and options of the engine.

    inline_steps      virtual machine steps between two progress checks; an inline statement gets about twice as many
    inline_rows       rows that an inline query may return; a larger one moves to a worker thread
    readers_max       read connections that stay open; more are opened while streams and snapshots need them
    spare_reader_cache_kib   the cache size of those additional connections
    sorting_cache_kib  the smallest and largest cache for building an index; see `to_sort_kib`
    mmap_bytes        off: measured, mapped pages make reads 10 % slower and read-write transactions 1.5 times
    chain             whether commits are sealed in blocks
    unsealed          tables whose changes are in no block
    temporary_from    the lowest number in the name of a temporary table; those tables are not sealed either
    checkpoint_pages  the growth of the WAL after which it is copied into the file and restarted
    truncate_pages    the size to which a restarted WAL is cut
    sealer_rows_max, sealer_bytes_max   the changes kept in memory for a transaction's block; more go to a file
    """

    page_size: int = 4096
    inline_steps: int = 20_000
    inline_rows: int = 500
    prefetch_rows: int = 256
    readers_max: int = 64
    reader_cache_kib: int = 2 * 1024
    spare_reader_cache_kib: int = 128
    inline_cache_kib: int = 32 * 1024
    writer_cache_kib: int = 32 * 1024
    sorting_cache_kib: tuple[int, int] = (2 * 1024, 3 * 1024)
    mmap_bytes: int = 0
    statement_cache: int = 512
    reader_statement_cache: int = 64
    chain: bool = True
    unsealed: frozenset[str] = frozenset({"definition_count", "definition_script"})
    temporary_from: int = TEMPORARY_IDS
    sealer_rows_max: int = 20_000
    sealer_bytes_max: int = 16 << 20
    stream_buffer_rows_max: int = 100_000
    checkpoint_pages: int = 12_000
    truncate_pages: int = 64_000

    def is_temporary(self, name: str) -> bool:
        """Return whether a table or an index is a temporary one."""
        found = _NUMBERED.match(name)
        return found is not None and int(found[1]) >= self.temporary_from

    def is_sealed(self, table: str) -> bool:
        """Return whether a chain records the rows of this table."""
        return not (table.startswith(("fauna_", "sqlite_")) or self.is_temporary(table) or table in self.unsealed)

    def to_sort_kib(self, pages: int) -> int:
        """Return the cache size for building an index in a file of this many pages.

        SQLite sorts runs as large as its cache, small ones faster, and merges 16 at a time. With more than 256 runs each row
        is written and read once more. Ten million texts stay below that with the largest cache, but not with the smallest.
        """
        least, most = self.sorting_cache_kib
        return min(max(pages // 128, least), most)
