"""The engine's limits, in one place."""

from __future__ import annotations

from dataclasses import dataclass

from fauna.catalog.schema import TEMPORARY_IDS


@dataclass(frozen=True, slots=True)
class EngineSettings:
    """The limits and options of the engine.

    inline_steps      virtual machine steps between two progress checks; an inline statement gets about twice as many
    inline_rows       rows that an inline query may return; a larger one moves to a worker thread
    readers_max       read connections that stay open; more are opened while streams and snapshots need them
    spare_reader_cache_kib   the cache size of those additional connections
    sorting_cache_kib  the smallest and largest cache for building an index; see `to_sort_kib`
    untracked         tables whose changes never conflict, and are recorded as statements
    counters          the untracked tables (AUTO_INCREMENT) whose changes commit at prepare, whatever the outcome
    recent_rows_max   row changes remembered for open snapshots; a snapshot that falls further behind cannot write (1213)
    recent_commits_min  commits remembered for `changes` even when no snapshot needs them
    mmap_bytes        off: measured, mapped pages make reads 10 % slower and read-write transactions 1.5 times
    tracked_rows_max  rows that a transaction may change before it counts as having changed whole tables
    prepared_rows_max  the limit for a transaction that may commit with other shards, which must track every row
    images_max        rows whose values are captured with their change; a larger transaction is never replayed
    write_set_rows_max, write_set_bytes_max   the largest write set with which others can write between statements;
                      a larger transaction keeps the write lock to its end
    write_set_rows_per_locked   extra rows for each row read FOR UPDATE, up to `images_max`, since a batch of jobs is
                      marked, copied and removed. All of it is replayed whenever others have written
    worker_rows_min   the lowest such limit after SKIP LOCKED, so that other workers need not wait; also the limit
                      for a series of statements that each stay within `write_set_rows_max`
    views             whether clients' transactions use private views and table locks. Their write set may then have
                      `images_max` rows and `images_bytes_max` bytes, instead of the limits above
    views_max         the most views of a shard; further transactions replay their write set on the writer
    view_rows_min     the smallest write set that gets a view; replaying a smaller one is cheaper
    import_rows_min   the smallest write set whose view imports the commits of others, instead of being rebased
    hidden_rowid      the name of the invisible rowid column
    chain             whether commits are sealed in blocks
    unsealed          tables whose changes are in no block
    temporary_from    the lowest number in the name of a temporary table; those tables are not sealed either
    restart_pages     the log size at which the log restarts; if readers prevent that, the next attempt comes when it
                      has doubled or grown by truncate_pages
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
    untracked: frozenset[str] = frozenset({"auto_increment"})
    counters: frozenset[str] = frozenset({"auto_increment"})
    recent_rows_max: int = 100_000
    recent_commits_min: int = 256
    tracked_rows_max: int = 10_000
    prepared_rows_max: int = 2_000_000
    images_max: int = 10_000
    images_bytes_max: int = 16 << 20
    write_set_rows_max: int = 64
    write_set_bytes_max: int = 1 << 20
    write_set_rows_per_locked: int = 4
    worker_rows_min: int = 2_000
    views: bool = False
    views_max: int = 32
    view_rows_min: int = 4
    import_rows_min: int = 32
    hidden_rowid: str = "_rowid"
    chain: bool = True
    unsealed: frozenset[str] = frozenset({"definition_count", "definition_script"})
    temporary_from: int = TEMPORARY_IDS
    sealer_rows_max: int = 20_000
    sealer_bytes_max: int = 16 << 20
    mixed_read_rows_max: int = 10_000
    stream_buffer_rows_max: int = 100_000
    checkpoint_pages: int = 8_000
    restart_pages: int = 8_000
    truncate_pages: int = 64_000

    def to_sort_kib(self, pages: int) -> int:
        """Return the cache size for building an index in a file of this many pages.

        SQLite sorts runs as large as its cache, small ones faster, and merges 16 at a time. With more than 256 runs each row
        is written and read once more. Ten million texts stay below that with the largest cache, but not with the smallest.
        """
        least, most = self.sorting_cache_kib
        return min(max(pages // 128, least), most)
