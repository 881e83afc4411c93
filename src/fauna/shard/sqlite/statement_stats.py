"""Reporting of SQLite's statement counters to the session that ran the statement."""

from __future__ import annotations

from collections.abc import Callable

import apsw

from fauna import native
from fauna.metrics.engine_counters import StatementStats


def report_all_stats(connection: apsw.Connection, callback: Callable[[StatementStats], None]) -> None:
    """Call `callback` at the end of each statement on a new connection that has non-zero counters."""

    def ended(rows_scanned: int, sorts: int, rows_indexed: int) -> None:
        spilled_bytes = connection.status(apsw.SQLITE_DBSTATUS_TEMPBUF_SPILL, True)[0]
        callback(StatementStats(rows_scanned, sorts, rows_indexed, int(bool(spilled_bytes and (sorts or rows_indexed)))))

    native.library(connection).report_all_stats(connection, ended)
