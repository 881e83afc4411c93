"""Full-text indexes as the engine has them: tables of FTS5's, named as indexes are, that triggers keep with the rows.

What is in them is in no block and in no write set: it follows from the rows.  So these triggers have to fire also where changes
are done again, when those of foreign keys do nothing.
"""

from __future__ import annotations

from typing import Final

import apsw

_KEEPS: Final = "SELECT 1 FROM sqlite_schema WHERE type = 'trigger' AND name GLOB 'i[0-9]*' LIMIT 1"


def is_index(table: str) -> bool:
    """Whether it is one of the tables that such an index consists of."""
    return table[0] == "i" and table[1:2].isdigit()


def silence_triggers(connection: apsw.Connection) -> None:
    """No trigger fires from here on, unless there is an index to keep.  The caller sees to it that `fauna_replaying()` is 1."""
    connection.config(apsw.SQLITE_DBCONFIG_ENABLE_TRIGGER, int(bool(connection.execute(_KEEPS).fetchall())))
