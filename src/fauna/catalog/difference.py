"""The relations that differ between two catalogs.

Catalog versions share unchanged relations, so they are compared by identity.  Code that reacts to a DDL statement examines
only the difference, never every table.
"""

from __future__ import annotations

from fauna.catalog.schema import Catalog, Relation, Table


def lost(before: Catalog, after: Catalog) -> list[Relation]:
    """Return the relations of `before` that are missing or changed in `after`."""
    found: list[Relation] = []
    for name, database in before.databases.items():
        now = after.databases.get(name)
        if now is database:
            continue
        left = now.relations if now is not None else {}
        if left is not database.relations:
            found += [relation for key, relation in database.relations.items() if left.get(key) is not relation]
    return found


def made(before: Catalog, after: Catalog) -> list[Relation]:
    """Return the relations of `after` that are new or changed."""
    return lost(after, before)


def lost_tables(before: Catalog, after: Catalog) -> list[Table]:
    """Return the tables among `lost`, including those that were only renamed."""
    return [relation for relation in lost(before, after) if isinstance(relation, Table)]


def made_tables(before: Catalog, after: Catalog) -> list[Table]:
    return lost_tables(after, before)
