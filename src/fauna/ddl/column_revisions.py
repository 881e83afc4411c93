"""Choice of the collation revision for a new or redefined column; see `catalog.collation_revisions`."""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog.collation_revisions import is_outdated, public_name
from fauna.catalog.schema import Column, Table
from fauna.ddl.ddl_work import DdlWork


def in_revision_of_database(work: DdlWork, schema: str, column: Column) -> Column:
    """Give a new column the outdated revision if columns of its database have it: a foreign key needs equal weights."""
    name = public_name(column.sql_type.collation)
    if name == column.sql_type.collation:
        return column
    if schema not in work.outdated_collations:
        database = work.before.databases.get(schema)
        tables = [each for each in database.relations.values() if isinstance(each, Table)] if database else []
        used = {each.sql_type.collation for table in tables for each in table.columns}
        work.outdated_collations[schema] = set(filter(is_outdated, used))
    return _with_collation(column, name) if name in work.outdated_collations[schema] else column


def in_revision_of_column(work: DdlWork, schema: str, column: Column, old: Column) -> Column:
    """Keep the revision of a redefined column whose collation stays the same."""
    if public_name(old.sql_type.collation) == public_name(column.sql_type.collation):
        return _with_collation(column, old.sql_type.collation)
    return in_revision_of_database(work, schema, column)


def _with_collation(column: Column, collation: str) -> Column:
    return replace(column, sql_type=column.sql_type.with_(collation=collation))
