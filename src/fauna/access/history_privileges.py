"""Privileges for reading history.  They follow the table's identity: a grant does not cover an earlier table of that name."""

from __future__ import annotations

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.lineage import Fate


def required_for_history(fate: Fate, columns: tuple[str, ...] | None = None) -> RequiredPrivilege:
    """Return the privilege required to read a table's history.  columns: as in `RequiredPrivilege`."""
    return RequiredPrivilege("SELECT", fate.table.schema, fate.table.name, None if fate.level else columns, level=fate.level)
