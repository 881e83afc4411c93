"""The upgrade of a decision log from format 1, whose rows have no checksums."""

from __future__ import annotations

from typing import Any

import apsw

from fauna.txn.decision_log import local_rows


def add_checksums(connection: apsw.Connection) -> None:
    for table in (local_rows.ENTRIES, local_rows.LEASES, local_rows.DECISIONS):
        rows: list[Any] = connection.execute(f"SELECT * FROM {table}").fetchall()
        connection.execute(f"DROP TABLE {table}")
        connection.execute(local_rows.TABLES[table])
        for row in rows:
            local_rows.put(connection, table, *row)
    connection.execute("UPDATE coordinator_meta SET value = ? WHERE key = 'format'", (local_rows.FORMAT,))
