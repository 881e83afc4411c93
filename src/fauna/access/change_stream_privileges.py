"""Privileges for change streams: the same as for reading the tables."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.table_arguments import name_parts


def required_for_stream(tables: Sequence[str]) -> tuple[RequiredPrivilege, ...]:
    """Return the privileges required to stream `tables` ('database.table').  An empty list means all current and future
    tables, which requires global SELECT.
    """
    if not tables:
        return (RequiredPrivilege("SELECT"),)
    return tuple([RequiredPrivilege("SELECT", *_parts(table)) for table in tables])


def _parts(table: str) -> tuple[str, str]:
    database, name = name_parts(table)
    return (name, "") if database is None else (database, name)
