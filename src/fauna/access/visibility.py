"""Visibility: an account may see the objects on which it has any privilege."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Final

from fauna.access.privilege_names import ON_DATABASE, ON_ROUTINE, ON_TABLE
from fauna.access.privileges import GRANT_OPTION, NONE, GrantedPrivileges, Privileges, RequiredPrivilege
from fauna.catalog.schema import Catalog, Database, Procedure, Relation

COLUMN_PRIVILEGES: Final = ("SELECT", "INSERT", "UPDATE", "REFERENCES")
_READS: Final = frozenset({"SELECT"})
_SHOWS_ROUTINES: Final = ON_ROUTINE | {"CREATE ROUTINE"}


def sees_database(granted_privileges: GrantedPrivileges, name: str) -> bool:
    return may_use(granted_privileges, name) or any("SHOW DATABASES" in each.server for each in granted_privileges.of)


def may_use(granted_privileges: GrantedPrivileges, name: str) -> bool:
    """Return whether any privilege is granted on the database or on an object in it."""
    for each in granted_privileges.of:
        if not ON_DATABASE.isdisjoint(each.server) or each.on_database(name):
            return True
        if any(key[0] == name for held in (each.tables, each.columns, each.routines) for key in held):
            return True
    return False


def sees_table(granted_privileges: GrantedPrivileges, database: str, name: str) -> bool:
    """Return whether any privilege is held on a table, view or sequence, or on one of its columns."""
    return not _on(granted_privileges, database, ON_TABLE).isdisjoint(ON_TABLE) or is_granted(granted_privileges, database, name)


def is_granted(granted_privileges: GrantedPrivileges, database: str, name: str) -> bool:
    """Return whether a privilege is granted on this table itself or on one of its columns."""
    return any(
        (database, name) in each.tables or any(key[:2] == (database, name) for key in each.columns)
        for each in granted_privileges.of
    )


def sees_all_tables(granted_privileges: GrantedPrivileges, database: str) -> bool:
    return bool(_on(granted_privileges, database, ON_TABLE))


def sees_column(granted_privileges: GrantedPrivileges, database: str, table: str, column: str) -> bool:
    """Return whether any privilege is held on the column or its table."""
    return sees_all_tables(granted_privileges, database) or any(
        (database, table) in each.tables or each.on_column(database, table, column) for each in granted_privileges.of
    )


def sees_constraints(granted_privileges: GrantedPrivileges, database: str, name: str) -> bool:
    """Return whether a privilege other than SELECT is held on the database or a column.  As in MariaDB, table grants do not
    count.
    """
    columns = [held for each in granted_privileges.of for key, held in each.columns.items() if key[:2] == (database, name)]
    return bool(_on(granted_privileges, database, ON_TABLE - _READS)) or any(held - _READS for held in columns)


def may_list(granted_privileges: GrantedPrivileges, database: str) -> bool:
    """Return whether SHOW TABLES is allowed, even if empty.  Any global privilege suffices; GRANT OPTION alone does not."""
    return any(each.server or each.on_database(database) - {GRANT_OPTION} for each in granted_privileges.of) or any(
        key[0] == database
        for each in granted_privileges.of
        for held in (each.tables, each.columns, each.routines)
        for key in held
    )


def sees_all_routines(granted_privileges: GrantedPrivileges) -> bool:
    return not granted_privileges.lacks(RequiredPrivilege("SELECT", "mysql", "proc"))


def sees_routine(granted_privileges: GrantedPrivileges, database: str, kind: str, name: str) -> bool:
    """Return whether a routine is visible.  kind: PROCEDURE or FUNCTION."""
    held = _on(granted_privileges, database, _SHOWS_ROUTINES) or sees_all_routines(granted_privileges)
    return bool(held) or any((database, kind, name.lower()) in each.routines for each in granted_privileges.of)


def on_column(granted_privileges: GrantedPrivileges, database: str, table: str, column: str) -> tuple[str, ...]:
    """Return the privileges held on a column."""
    held = set(_on(granted_privileges, database, ON_TABLE))
    for each in granted_privileges.of:
        held |= each.tables.get((database, table), NONE) | each.on_column(database, table, column)
    return tuple([name for name in COLUMN_PRIVILEGES if name in held])


def _on(granted_privileges: GrantedPrivileges, database: str, privileges: Privileges) -> Privileges:
    """Return those of `privileges` that are held on the whole database."""
    return frozenset([name for each in granted_privileges.of for name in (each.server | each.on_database(database)) & privileges])


def seen_by(granted_privileges: GrantedPrivileges, catalog: Catalog) -> Catalog:
    """Return the catalog reduced to the visible objects."""
    databases = {
        name: _seen(granted_privileges, each)
        for name, each in catalog.databases.items()
        if sees_database(granted_privileges, name)
    }
    return replace(catalog, databases=databases, _lookup=None)


def _seen(granted_privileges: GrantedPrivileges, database: Database) -> Database:
    relations = {each.name: each for each in _relations(granted_privileges, database)}
    procedures, functions = [_routines(granted_privileges, database, each) for each in (database.procedures, database.functions)]
    return replace(database, relations=relations, procedures=procedures, functions=functions)


def _relations(granted_privileges: GrantedPrivileges, database: Database) -> Iterator[Relation]:
    every = bool(_on(granted_privileges, database.name, ON_TABLE))
    for relation in database.relations.values():
        if every or getattr(relation, "temporary", False) or is_granted(granted_privileges, database.name, relation.name):
            yield relation


def _routines(
    granted_privileges: GrantedPrivileges, database: Database, routines: Mapping[str, Procedure]
) -> dict[str, Procedure]:
    return {key: each for key, each in routines.items() if sees_routine(granted_privileges, database.name, each.kind, each.name)}
