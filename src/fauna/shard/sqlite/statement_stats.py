"""Reporting of SQLite's statement counters to the session that ran the statement."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import apsw

from fauna import native
from fauna.metrics.engine_counters import StatementStats

_COUNTED: Final = ("SQLITE_STMTSTATUS_FULLSCAN_STEP", "SQLITE_STMTSTATUS_SORT", "SQLITE_STMTSTATUS_AUTOINDEX")


def report_all_stats(connection: apsw.Connection, callback: Callable[[StatementStats], None]) -> None:
    """Call `callback` at the end of each statement on a new connection that has non-zero counters."""

    def ended(rows_scanned: int, sorts: int, rows_indexed: int) -> None:
        spilled_bytes = connection.status(apsw.SQLITE_DBSTATUS_TEMPBUF_SPILL, True)[0]
        callback(StatementStats(rows_scanned, sorts, rows_indexed, int(bool(spilled_bytes and (sorts or rows_indexed)))))

    def traced(event: dict[str, Any]) -> None:
        steps, sorts, indexed = [event["stmt_status"][name] for name in _COUNTED]
        if steps or sorts or indexed:
            ended(steps + bool(steps), sorts, indexed)  # a step leads from one row to the next

    library = native.library(connection)
    if library is not None:
        library.report_all_stats(connection, ended)
    else:
        connection.trace_v2(apsw.SQLITE_TRACE_PROFILE, traced)
