"""Who may read change streams: as much as who may read the tables."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.access.privileges import RequiredPrivilege


def required_for_stream(tables: Sequence[str]) -> tuple[RequiredPrivilege, ...]:
    """tables: as 'database.table'; none means all that there are and will be, which takes SELECT on the whole server."""
    if not tables:
        return (RequiredPrivilege("SELECT"),)
    return tuple([RequiredPrivilege("SELECT", *_parts(table)) for table in tables])


def _parts(table: str) -> tuple[str, str]:
    database, _, name = table.partition(".")
    return database, name
