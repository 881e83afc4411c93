"""The upgrade of `coordinator.db` from format 1, whose rows have no checksums."""

from __future__ import annotations

from typing import Any

import apsw

from fauna.coordinator import local_rows


def add_checksums(connection: apsw.Connection) -> None:
    tables = local_rows.tables(connection)
    for table in sorted(tables.keys() - {local_rows.META}):
        rows: list[Any] = connection.execute(f"SELECT * FROM {table}").fetchall()
        connection.execute(f"DROP TABLE {table}")
        connection.execute(tables[table])
        for row in rows:
            local_rows.put(connection, table, *row)
    connection.execute("UPDATE coordinator_meta SET value = ? WHERE key = 'format'", (local_rows.FORMAT,))
