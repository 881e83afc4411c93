"""Privileges on the past.  They follow a table's identity: a grant on a name says nothing of an earlier table with that name."""

from __future__ import annotations

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.lineage import Fate


def need_of_past(fate: Fate, columns: tuple[str, ...] | None = None) -> RequiredPrivilege:
    """Return the privilege that reading the past of a table takes.  columns: as in `RequiredPrivilege`."""
    return RequiredPrivilege("SELECT", fate.table.schema, fate.table.name, None if fate.level else columns, level=fate.level)
