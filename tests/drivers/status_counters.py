"""Reading the counters of SHOW STATUS."""

from __future__ import annotations

from typing import Any

# What phpMyAdmin, DBeaver, MySQL Workbench, Zabbix, Datadog and the exporter for Prometheus draw their first page from.
READ_BY_TOOLS = {
    "Aborted_clients", "Aborted_connects", "Bytes_received", "Bytes_sent", "Com_begin", "Com_commit", "Com_delete", "Com_insert",
    "Com_replace", "Com_rollback", "Com_select", "Com_update", "Connections", "Handler_delete", "Handler_update", "Handler_write", "Max_used_connections", "Prepared_stmt_count", "Queries",
    "Questions", "Slow_queries", "Threads_cached", "Threads_connected", "Threads_created", "Threads_running", "Uptime",
    "Created_tmp_disk_tables", "Created_tmp_tables", "Handler_read_rnd_next", "Innodb_buffer_pool_pages_dirty",
    "Innodb_buffer_pool_pages_free", "Innodb_buffer_pool_pages_total", "Innodb_buffer_pool_read_requests", "Innodb_buffer_pool_reads",
    "Innodb_data_fsyncs", "Innodb_log_writes", "Innodb_os_log_written", "Innodb_page_size", "Open_files", "Select_full_join",
    "Select_scan", "Sort_merge_passes", "Sort_range", "Sort_scan", "Table_locks_immediate", "Table_locks_waited",
}  # fmt: skip


def status(cursor: Any, scope: str = "SESSION") -> dict[str, str]:
    cursor.execute(f"SHOW {scope} STATUS")
    return dict(cursor.fetchall())


def gained(before: dict[str, str], after: dict[str, str], *names: str) -> list[int]:
    return [int(after[name]) - int(before[name]) for name in names]
