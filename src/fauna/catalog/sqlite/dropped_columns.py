"""The SQL for columns that DROP COLUMN has left in SQLite's table (`Table.dropped_columns`)."""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.literals import sqlite_literal
from fauna.catalog.schema import Table

DROP_MARKER: Final = re.compile(r"DROP VIEW IF EXISTS (t\d+)_dropped_columns", re.ASCII)


def drop_marker(table: Table) -> str:
    """Return the statement that records an instant DROP COLUMN in each shard's block.

    No such view exists, so SQLite does nothing.  Readers of the chain begin new row versions there, as they do at ADD COLUMN.
    """
    return f"DROP VIEW IF EXISTS {table.physical}_dropped_columns"


def filler_names(table: Table) -> list[str]:
    """Return the physical names of the dropped columns, which every INSERT must name."""
    return [column.physical for column in table.dropped_columns]


def filler_literals(table: Table) -> list[str]:
    """Return a new row's values for `filler_names`."""
    return [sqlite_literal(column.filler) for column in table.dropped_columns]
