"""The rows of SHOW STATUS, limited to the values that FaunaDB counts."""

from __future__ import annotations

import os
import stat
import time
from collections.abc import Sequence
from contextlib import suppress

from fauna.follow import status as follower_status
from fauna.metrics.engine_counters import Paging
from fauna.session.state import State
from fauna.session.status.global_counters import NEVER, OF_ENGINE
from fauna.session.status.open_transactions import waiting_count
from fauna.session.status.session_counters import shown


def status_rows(session: State, scope: str) -> list[tuple[str, str]]:
    """Return the status rows.  Clients of a query node share backend connections, so the primary has no per-client counters."""
    rows, of_primary = _local_counters(session, scope), session.instance.sessions.counters.of_primary
    if of_primary is None:
        return rows
    sees_stats = scope != "SESSION" and session.watch.counts_stats
    reported = [row for row in of_primary.items() if sees_stats or row[0].startswith("Innodb_")]
    return [row for row in rows if not row[0].startswith(OF_ENGINE)] + reported


def _local_counters(session: State, scope: str) -> list[tuple[str, str]]:
    """Return this server's own counters.  Ssl_… describes the session in every scope."""
    instance, sessions = session.instance, session.instance.sessions
    counters = sessions.counters
    offloaded_count = counters.offloaded_count()
    queries = counters.questions + offloaded_count.selects
    if scope == "SESSION":
        own = session.status_counters
        counted, questions, (received, sent) = shown([own], own.offloaded_count), own.questions, session.client.traffic()
    else:
        counted, questions = shown(sessions.all_status_counters(), offloaded_count), queries
        received, sent = counters.traffic()
    return [
        *counted,
        *[(name, "0") for name in NEVER],
        *_paging([shard.paging() for shard in instance.storage.shards]),
        ("Aborted_clients", str(counters.aborted_clients)),
        ("Aborted_connects", str(counters.aborted_connects)),
        ("Bytes_received", str(received)),
        ("Bytes_sent", str(sent)),
        ("Connections", str(counters.connections)),
        ("Innodb_row_lock_current_waits", str(waiting_count(session))),
        ("Max_used_connections", str(counters.connections_max)),
        ("Open_files", str(_open_files())),
        ("Prepared_stmt_count", str(instance.sessions.prepared_count.count)),
        ("Queries", str(queries)),
        ("Questions", str(questions)),
        ("Ssl_cipher", session.client.tls_cipher),
        ("Ssl_version", session.client.tls_version),
        # The event loop serves clients, so there are no per-client threads to cache.
        ("Threads_cached", "0"),
        ("Threads_created", "0"),
        ("Threads_connected", str(len(sessions))),
        ("Threads_running", str(sessions.running)),
        ("Uptime", str(int(time.monotonic() - instance.sessions.started))),
        ("Uptime_since_flush_status", str(int(time.monotonic() - sessions.flushed))),
        *(follower_status.variables(following) if (following := instance.follower_status()) is not None else ()),
    ]


def _paging(shards: Sequence[Paging]) -> list[tuple[str, str]]:
    """Return page statistics under InnoDB's names, which monitoring tools know.  The buffer pool is all shards' caches."""
    total, page_bytes = Paging(*map(sum, zip(*shards, strict=True))), shards[0].page_bytes
    counted = {
        "page_size": page_bytes,
        "buffer_pool_pages_total": total.pages_max,
        "buffer_pool_pages_data": total.pages_cached,
        "buffer_pool_pages_free": total.pages_max - total.pages_cached,
        "buffer_pool_pages_dirty": total.pages_dirty,
        "buffer_pool_pages_flushed": total.pages_flushed,
        "buffer_pool_bytes_data": total.pages_cached * page_bytes,
        "buffer_pool_bytes_dirty": total.pages_dirty * page_bytes,
        "buffer_pool_read_requests": total.hits + total.misses,
        "buffer_pool_reads": total.misses,
        "buffer_pool_write_requests": total.pages_logged,
        "pages_read": total.misses,
        "pages_written": total.pages_flushed,
        "data_reads": total.misses,
        "data_read": total.misses * page_bytes,
        "data_writes": total.pages_flushed,
        "data_written": total.pages_flushed * page_bytes,
        "data_fsyncs": total.syncs,
        "log_write_requests": total.commits + total.pages_logged,
        "log_writes": total.commits,
        "os_log_written": total.pages_logged * page_bytes,
    }
    return [(f"Innodb_{name}", str(value)) for name, value in counted.items()]


def _open_files() -> int:
    """Return the number of files that the process has open, excluding sockets."""
    files = 0
    with suppress(OSError):
        for descriptor in os.listdir("/dev/fd"):
            with suppress(OSError):
                files += stat.S_ISREG(os.fstat(int(descriptor)).st_mode)
    return files
