"""Recovery of relay logs: the changes that a replica had received but not applied when it stopped.

The replica may have acknowledged these commits, and starting a replication thread in GTID mode deletes them. The SQL thread
therefore applies them first, by file and offset. See docs/decisions/0024-relay-log-recovery.md.
"""

from __future__ import annotations

import logging
import re
import time
from pathlib import Path
from typing import Final

from fauna.binlog.cursor import BinlogError
from fauna.binlog.files import Location, Span, number_of, transactions_after
from fauna.cluster.failover.gtid import position_of
from fauna.cluster.mariadb.relay_syncs import INDEX, clear_mark, read_mark
from fauna.cluster.mariadb.sql import THREADS_S_MAX, ServerFailed, ServerSql

log = logging.getLogger("fauna")
_PROGRESS_S: Final = 10.0
_POLL_S: Final = 0.02
_FAILED: Final = "the received changes cannot be applied"


def restore_lost_names(data: Path) -> None:
    """Create an empty file for each listed log whose name a power loss has undone. MariaDB would otherwise open none of them."""
    try:
        synced = read_mark(data)
        for file in _listed(data):
            if synced is not None and number_of(file) > number_of(synced.file) and not file.exists():
                file.touch(0o644)
    except OSError as problem:
        raise ServerFailed(f"{_FAILED}: {problem}") from None


def _listed(data: Path) -> list[Path]:
    index = data / INDEX
    return [data / name for name in re.findall(r"relay\.\d{6,}", index.read_text("latin-1"))] if index.exists() else []


def apply_relay_logs(data: Path, sql: ServerSql) -> None:
    """Apply the relay logs in a data directory. Its server must be running, with both replication threads stopped."""
    try:
        if not (files := _listed(data)):
            return
        span, torn_at = transactions_after(position_of(*sql.positions()), files, read_mark(data))
        if span is not None:
            _apply(span, sql)
        if torn_at is not None:
            clear_mark(data)
            sql.detach()  # the SQL thread may have read ahead, and its error would count as a failure to replicate
    except (BinlogError, OSError) as problem:
        raise ServerFailed(f"{_FAILED}: {problem}") from None
    logged, applied = sql.positions()
    if position_of(logged) > position_of(applied):
        sql.run(f"SET GLOBAL gtid_slave_pos = '{logged}'")


def _apply(span: Span, sql: ServerSql) -> None:
    # One thread applies the changes, because parallel workers do not stop exactly at UNTIL.
    threads = sql.run("SELECT @@slave_parallel_threads AS n")[0]["n"]
    sql.run(
        "SET GLOBAL slave_parallel_threads = 0",
        f"CHANGE MASTER TO MASTER_USE_GTID = no, {_clause(span.start)}",
        f"START SLAVE SQL_THREAD UNTIL {_clause(span.end)}",
        answer_s_max=THREADS_S_MAX,
    )
    report_at_s = time.monotonic() + _PROGRESS_S
    while True:  # without a time limit, because giving up would discard acknowledged commits
        status = sql.replication(THREADS_S_MAX)
        _, applied = sql.positions(THREADS_S_MAX)
        if position_of(applied) >= span.last:
            break
        if status["Slave_SQL_Running"] != "Yes":
            raise ServerFailed(f"{_FAILED}: {status['Last_SQL_Error'][:400] or 'the SQL thread stopped early'}")
        if time.monotonic() >= report_at_s:
            log.info("Relay log recovery has reached GTID %s, and ends at sequence number %d.", applied, span.last)
            report_at_s += _PROGRESS_S
        time.sleep(_POLL_S)
    sql.run("STOP SLAVE", f"SET GLOBAL slave_parallel_threads = {threads}", answer_s_max=THREADS_S_MAX)


def _clause(location: Location) -> str:
    return f"RELAY_LOG_FILE = '{location.file.name}', RELAY_LOG_POS = {location.offset}"
