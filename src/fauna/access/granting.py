"""The effect of GRANT and REVOKE on an account's grants."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping
from dataclasses import replace
from typing import Final, NamedTuple

from fauna.access.privilege_names import ON_DATABASE, ON_ROUTINE, ON_SERVER, ON_TABLE
from fauna.access.privileges import NONE, Grants, Privileges

Granted = Mapping[str, tuple[str, ...]]
"""Privileges, each with the columns that it applies to; () means the whole object."""


class Level(NamedTuple):
    """A privilege level: the object that a privilege is granted on.

    database  a pattern at database level; "" for the server
    table     "" for the whole database
    routine   "PROCEDURE" or "FUNCTION"; `table` is then the routine's name
    """

    database: str = ""
    table: str = ""
    routine: str = ""

    @property
    def all(self) -> Privileges:
        """Return the privileges that ALL PRIVILEGES means at this level."""
        if self.routine:
            return ON_ROUTINE
        return ON_TABLE if self.table else ON_DATABASE if self.database else ON_SERVER


SERVER: Final = Level()


def granted(grants: Grants, level: Level, privileges: Granted) -> Grants:
    whole = frozenset([name for name, columns in privileges.items() if not columns])
    changed = _with(grants, level, held(grants, level) | whole)
    columns = dict(changed.columns)
    spelled = {key[2].lower(): key[2] for key in columns if key[:2] == (level.database, level.table)}
    for name, of in privileges.items():
        for column in of:
            key = level.database, level.table, spelled.get(column.lower(), column)
            columns[key] = columns.get(key, NONE) | {name}
    return replace(changed, columns=columns)


def revoked(grants: Grants, level: Level, privileges: Granted) -> Grants:
    """Return the grants without these privileges.  Revoking on a table also revokes on its columns."""
    whole = frozenset([name for name, columns in privileges.items() if not columns])
    changed = _with(grants, level, held(grants, level) - whole)
    columns = dict(changed.columns)
    for key, names in changed.columns.items():
        if level.table and not level.routine and key[:2] == (level.database, level.table):
            left = names - whole - {name for name, of in privileges.items() if key[2].lower() in map(str.lower, of)}
            _put(columns, key, left)
    return replace(changed, columns=columns)


def holds_any(grants: Grants, level: Level) -> bool:
    """Return whether anything is granted at exactly this level."""
    on_columns = level.table and not level.routine and any(key[:2] == (level.database, level.table) for key in grants.columns)
    return level == SERVER or bool(held(grants, level)) or bool(on_columns)


def held(grants: Grants, level: Level) -> Privileges:
    """Return the privileges granted at exactly this level."""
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


def _put[Key: Hashable](into: dict[Key, Privileges], key: Key, privileges: Privileges) -> None:
    if privileges:
        into[key] = privileges
    else:
        into.pop(key, None)


def merged(all_of: Iterable[Grants]) -> Grants:
    """Return the union of several sets of grants, such as those of a role and of the roles granted to it."""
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


def _united[Key: Hashable](some: Mapping[Key, Privileges], others: Mapping[Key, Privileges]) -> Mapping[Key, Privileges]:
    if not some or not others:
        return some or others
    return {**some, **{key: some.get(key, NONE) | names for key, names in others.items()}}
