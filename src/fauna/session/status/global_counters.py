"""Server-wide counters for SHOW STATUS."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from typing import Final

from fauna.errors import error
from fauna.nodes import mutable
from fauna.result.offload import OffloadedCounts

NEVER: Final = tuple(
    """Key_blocks_not_flushed Key_blocks_unused Key_blocks_used Key_read_requests Key_reads Key_write_requests Key_writes
    Aria_pagecache_read_requests Aria_pagecache_reads Aria_pagecache_write_requests Aria_pagecache_writes
    Qcache_free_blocks Qcache_free_memory Qcache_hits Qcache_inserts Qcache_lowmem_prunes Qcache_not_cached
    Qcache_queries_in_cache Qcache_total_blocks
    Binlog_cache_disk_use Binlog_cache_use Binlog_stmt_cache_disk_use Binlog_stmt_cache_use Slave_open_temp_tables
    Delayed_errors Delayed_insert_threads Delayed_writes Not_flushed_delayed_rows
    Open_tables Opened_tables Table_open_cache_hits Table_open_cache_misses Table_locks_immediate Table_locks_waited
    Slow_launch_threads Select_range_check Handler_read_rnd
    Innodb_log_waits Innodb_buffer_pool_wait_free Innodb_buffer_pool_pages_misc Innodb_buffer_pool_read_ahead
    Innodb_buffer_pool_read_ahead_rnd""".split()
)
"""Counters that monitoring tools expect for features that FaunaDB lacks.

These are key, query and table caches, a binary log, delayed rows, table locks, a thread per client, per-row index choice,
rereads after a sort, a log buffer and read-ahead.  They stay 0, as in a MariaDB with these features off.
"""
OF_ENGINE: Final = ("Innodb_", "Handler_", "Select_", "Sort_", "Created_tmp_", "Table_locks_")
"""The name prefixes of counters that are counted where the rows are stored."""


@mutable
class Counters:
    """The server-wide counters.  Only the event loop writes them, so they need no locks.

    questions         client statements (queries and executions of prepared statements), except offloaded ones
    offloaded_count   the statements that worker threads have served
    connections       connection attempts, including refused ones
    connections_max   the peak number of open connections
    aborted_connects  attempts that did not result in a session
    aborted_clients   sessions whose client disconnected without notice
    traffic           bytes received and sent since the start
    of_primary        on a query node, the `OF_ENGINE` counters that the primary last reported
    """

    questions: int = 0
    offloaded_count: Callable[[], OffloadedCounts] = OffloadedCounts
    connections: int = 0
    connections_max: int = 0
    aborted_connects: int = 0
    aborted_clients: int = 0
    traffic: Callable[[], tuple[int, int]] = lambda: (0, 0)
    of_primary: Mapping[str, str] | None = None


class PreparedCount:
    """The thread-safe count of prepared statements in all sessions."""

    def __init__(self) -> None:
        self._changing = threading.Lock()
        self.count = 0

    def one_more(self, limit: int) -> None:
        with self._changing:
            if self.count >= limit:
                raise error("MAX_PREPARED_STMT_COUNT", limit)
            self.count += 1

    def fewer(self, gone: int) -> None:
        with self._changing:
            self.count -= gone
