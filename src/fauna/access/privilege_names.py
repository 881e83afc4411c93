"""Privilege names, by the level at which they can be granted."""

from __future__ import annotations

from typing import Final

from fauna.access.privileges import GRANT_OPTION, Privileges
from fauna.parser.privilege_words import COLUMN_PRIVILEGES, PRIVILEGES

ON_SERVER: Final[Privileges] = frozenset(PRIVILEGES)
ON_TABLE: Final[Privileges] = COLUMN_PRIVILEGES | {
    "DELETE", "CREATE", "DROP", "INDEX", "ALTER", "CREATE VIEW", "SHOW VIEW", "TRIGGER", "DELETE HISTORY",
}  # fmt: skip
ON_ROUTINE: Final[Privileges] = frozenset({"EXECUTE", "ALTER ROUTINE"})
ON_DATABASE: Final[Privileges] = ON_TABLE | ON_ROUTINE | {"CREATE TEMPORARY TABLES", "LOCK TABLES", "CREATE ROUTINE", "EVENT"}

EVERYTHING: Final[Privileges] = ON_SERVER | {GRANT_OPTION}
