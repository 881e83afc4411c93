"""Full-text indexes in the engine: FTS5 tables that are named like indexes and maintained by triggers.

Their content is derived from the rows, and is in no block or write set. Their triggers must therefore also fire during a
replay, when foreign key triggers do nothing.
"""

from __future__ import annotations

from typing import Final

import apsw

_KEEPS: Final = "SELECT 1 FROM sqlite_schema WHERE type = 'trigger' AND name GLOB 'i[0-9]*' LIMIT 1"


def is_index(table: str) -> bool:
    """Return whether the table is part of a full-text index."""
    return table[0] == "i" and table[1:2].isdigit()


def silence_triggers(connection: apsw.Connection) -> None:
    """Disable triggers, unless an index needs them. The caller must make `fauna_replaying()` return 1."""
    connection.config(apsw.SQLITE_DBCONFIG_ENABLE_TRIGGER, int(bool(connection.execute(_KEEPS).fetchall())))
