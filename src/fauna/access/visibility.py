"""What of a database one may know: that on which one has been granted anything."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Final

from fauna.access.privilege_names import ON_DATABASE, ON_ROUTINE, ON_TABLE
from fauna.access.privileges import GRANT_OPTION, NONE, GrantedPrivileges, Privileges
from fauna.catalog.schema import Catalog, Database, Procedure, Relation

COLUMN_PRIVILEGES: Final = ("SELECT", "INSERT", "UPDATE", "REFERENCES")
_READS: Final = frozenset({"SELECT"})  # on `mysql`, where everything of this kind is
_SHOWS_ROUTINES: Final = ON_ROUTINE | {"CREATE ROUTINE"}


def sees_database(granted_privileges: GrantedPrivileges, name: str) -> bool:
    return may_use(granted_privileges, name) or any("SHOW DATABASES" in each.server for each in granted_privileges.of)


def may_use(granted_privileges: GrantedPrivileges, name: str) -> bool:
    """Whether anything has been granted on it, or in it."""
    for each in granted_privileges.of:
        if not ON_DATABASE.isdisjoint(each.server) or each.on_database(name):
            return True
        if any(key[0] == name for held in (each.tables, each.columns, each.routines) for key in held):
            return True
    return False


def sees_table(granted_privileges: GrantedPrivileges, database: str, name: str) -> bool:
    """A table, a view or a sequence: some privilege on it, be it on one of its columns."""
    return not _on(granted_privileges, database, ON_TABLE).isdisjoint(ON_TABLE) or is_granted(granted_privileges, database, name)


def is_granted(granted_privileges: GrantedPrivileges, database: str, name: str) -> bool:
    """Whether there is a privilege on the very table, or a column of it."""
    return any(
        (database, name) in each.tables or any(key[:2] == (database, name) for key in each.columns)
        for each in granted_privileges.of
    )


def sees_all_tables(granted_privileges: GrantedPrivileges, database: str) -> bool:
    return bool(_on(granted_privileges, database, ON_TABLE))


def sees_column(granted_privileges: GrantedPrivileges, database: str, table: str, column: str) -> bool:
    """Whether anything may be done with it, or with its table."""
    return sees_all_tables(granted_privileges, database) or any(
        (database, table) in each.tables or (database, table, column) in each.columns for each in granted_privileges.of
    )


def sees_constraints(granted_privileges: GrantedPrivileges, database: str, name: str) -> bool:
    """As MariaDB has it: who may do more than read, on the whole database or on a column; on the table does not count."""
    columns = [held for each in granted_privileges.of for key, held in each.columns.items() if key[:2] == (database, name)]
    return bool(_on(granted_privileges, database, ON_TABLE - _READS)) or any(held - _READS for held in columns)


def may_list(granted_privileges: GrantedPrivileges, database: str) -> bool:
    """Whether SHOW TABLES has an answer, be it an empty one: any privilege of the server will do, GRANT OPTION alone will not."""
    return any(each.server or each.on_database(database) - {GRANT_OPTION} for each in granted_privileges.of) or any(
        key[0] == database
        for each in granted_privileges.of
        for held in (each.tables, each.columns, each.routines)
        for key in held
    )


def sees_routine(granted_privileges: GrantedPrivileges, database: str, kind: str, name: str) -> bool:
    """kind: PROCEDURE or FUNCTION"""
    held = _on(granted_privileges, database, _SHOWS_ROUTINES) or _on(granted_privileges, "mysql", _READS)
    return bool(held) or any((database, kind, name.lower()) in each.routines for each in granted_privileges.of)


def on_column(granted_privileges: GrantedPrivileges, database: str, table: str, column: str) -> tuple[str, ...]:
    """The privileges that are held on a column."""
    held = set(_on(granted_privileges, database, ON_TABLE))
    for each in granted_privileges.of:
        held |= each.tables.get((database, table), NONE) | each.columns.get((database, table, column), NONE)
    return tuple([name for name in COLUMN_PRIVILEGES if name in held])


def _on(granted_privileges: GrantedPrivileges, database: str, privileges: Privileges) -> Privileges:
    """Those of them that are held on all of the database."""
    return frozenset([name for each in granted_privileges.of for name in (each.server | each.on_database(database)) & privileges])


def seen_by(granted_privileges: GrantedPrivileges, catalog: Catalog) -> Catalog:
    """The catalog with what one may know."""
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
