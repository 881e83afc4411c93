"""Choice of the collation revision for a new or redefined column; see `catalog.collation_revisions`."""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog.collation_revisions import current_revision, public_name
from fauna.catalog.mariadb import SUBSTITUTE_COLLATIONS, server_collation
from fauna.catalog.schema import Column, Table
from fauna.ddl.ddl_work import DdlWork


def in_revision_of_database(work: DdlWork, schema: str, column: Column) -> Column:
    """Give a new column the outdated revision if columns of its database have it: a foreign key needs equal weights.

    On a cluster, an earlier release gave such columns the substitute collation of MariaDB instead."""
    name = public_name(column.sql_type.collation)
    if name == column.sql_type.collation:
        return column
    if schema not in work.used_collations:
        database = work.before.databases.get(schema)
        tables = [each for each in database.relations.values() if isinstance(each, Table)] if database else []
        work.used_collations[schema] = {each.sql_type.collation for table in tables for each in table.columns}
    used = work.used_collations[schema]
    if name in used:
        return _with_collation(column, name)
    if not work.context.on_cluster or column.sql_type.collation in used:
        return column
    return _with_collation(column, server_collation(name) if server_collation(name) in used else _on_cluster(name))


def converted_revision(work: DdlWork, column: Column, collation: str) -> str:
    """Return the revision that CONVERT TO gives a column.  On a cluster, one that has that collation already keeps its own."""
    if not work.context.on_cluster:
        return current_revision(collation)
    return column.sql_type.collation if public_name(column.sql_type.collation) == collation else _on_cluster(collation)


def _on_cluster(collation: str) -> str:
    """Return the revision that compares as MariaDB does.  The first one has exactly the weights of a substitute collation."""
    return collation if collation in SUBSTITUTE_COLLATIONS else current_revision(collation)


def in_revision_of_column(work: DdlWork, schema: str, column: Column, old: Column) -> Column:
    """Keep the revision of a redefined column whose collation stays the same."""
    if public_name(old.sql_type.collation) == public_name(column.sql_type.collation):
        return _with_collation(column, old.sql_type.collation)
    return in_revision_of_database(work, schema, column)


def _with_collation(column: Column, collation: str) -> Column:
    return replace(column, sql_type=column.sql_type.with_(collation=collation))
