"""What GRANT and REVOKE make of an account's grants."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping
from dataclasses import replace
from typing import Final, NamedTuple, TypeVar

from fauna.access.privilege_names import ON_DATABASE, ON_ROUTINE, ON_SERVER, ON_TABLE
from fauna.access.privileges import NONE, Grants, Privileges

Key = TypeVar("Key", bound=Hashable)
Granted = Mapping[str, tuple[str, ...]]
"""Privileges, each with the columns that it is for; () for the whole of it."""


class Level(NamedTuple):
    """What a privilege is granted on.

    database  a pattern when it is the whole database; "": the server
    table     "": the whole database
    routine   "PROCEDURE" or "FUNCTION", of which `table` is then the name
    """

    database: str = ""
    table: str = ""
    routine: str = ""

    @property
    def all(self) -> Privileges:
        """What ALL PRIVILEGES means there."""
        if self.routine:
            return ON_ROUTINE
        return ON_TABLE if self.table else ON_DATABASE if self.database else ON_SERVER


SERVER: Final = Level()


def granted(grants: Grants, level: Level, privileges: Granted) -> Grants:
    whole = frozenset([name for name, columns in privileges.items() if not columns])
    changed = _with(grants, level, held(grants, level) | whole)
    columns = dict(changed.columns)
    for name, of in privileges.items():
        for column in of:
            key = level.database, level.table, column
            columns[key] = columns.get(key, NONE) | {name}
    return replace(changed, columns=columns)


def revoked(grants: Grants, level: Level, privileges: Granted) -> Grants:
    """A privilege that is revoked on a whole table is gone from its columns too."""
    whole = frozenset([name for name, columns in privileges.items() if not columns])
    changed = _with(grants, level, held(grants, level) - whole)
    columns = dict(changed.columns)
    for key, names in changed.columns.items():
        if level.table and not level.routine and key[:2] == (level.database, level.table):
            left = names - whole - {name for name, of in privileges.items() if key[2] in of}
            _put(columns, key, left)
    return replace(changed, columns=columns)


def holds_any(grants: Grants, level: Level) -> bool:
    """Whether something is granted on this very level."""
    on_columns = level.table and not level.routine and any(key[:2] == (level.database, level.table) for key in grants.columns)
    return level == SERVER or bool(held(grants, level)) or bool(on_columns)


def held(grants: Grants, level: Level) -> Privileges:
    """What is granted on this very level."""
    if level.routine:
        return grants.routines.get((level.database, level.routine, level.table), NONE)
    if level.table:
        return grants.tables.get((level.database, level.table), NONE)
    return grants.databases.get(level.database, NONE) if level.database else grants.server


def _with(grants: Grants, level: Level, privileges: Privileges) -> Grants:
    if level.routine:
        routines = dict(grants.routines)
        _put(routines, (level.database, level.routine, level.table), privileges)
        return replace(grants, routines=routines)
    if level.table:
        tables = dict(grants.tables)
        _put(tables, (level.database, level.table), privileges)
        return replace(grants, tables=tables)
    if level.database:
        databases = dict(grants.databases)
        _put(databases, level.database, privileges)
        return replace(grants, databases=databases)
    return replace(grants, server=privileges)


def _put(into: dict[Key, Privileges], key: Key, privileges: Privileges) -> None:
    if privileges:
        into[key] = privileges
    else:
        into.pop(key, None)


def merged(all_of: Iterable[Grants]) -> Grants:
    """What several have been granted, as one has it: a role, and the roles that it has."""
    together = Grants()
    for each in all_of:
        together = Grants(
            together.server | each.server,
            _united(together.databases, each.databases),
            _united(together.tables, each.tables),
            _united(together.columns, each.columns),
            _united(together.routines, each.routines),
        )
    return together


def _united(some: Mapping[Key, Privileges], others: Mapping[Key, Privileges]) -> Mapping[Key, Privileges]:
    if not some or not others:
        return some or others
    return {**some, **{key: some.get(key, NONE) | names for key, names in others.items()}}
