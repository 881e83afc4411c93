"""The foreign keys whose actions a replica could apply to a row that the primary keeps.  Pure.

The binlog has only the parent's change, and replicas and ledgers repeat its action at commit.  A child that is written after the
action has run must therefore commit later.  InnoDB's check of the child ensures that by waiting for the parent, unless checks are
off or another parent has the same value.  The query node then waits instead; see `shards.one_shard`.
"""

from __future__ import annotations

from fauna.catalog.schema import Catalog, ForeignKey, Table


def unlocked_parents(catalog: Catalog, child: Table, checks_keys: object) -> list[ForeignKey]:
    """Return the keys with an action for which writing the child may not lock all parents."""
    return [
        key for key in child.foreign_keys
        if not {key.on_delete, key.on_update}.isdisjoint(("CASCADE", "SET NULL"))
        if isinstance(parent := catalog.referenced_by(key), Table) and not (checks_keys and _is_unique(parent, key))
    ]  # fmt: skip


def _is_unique(parent: Table, key: ForeignKey) -> bool:
    referenced = {name.lower() for name in key.ref_columns}
    return any(index.unique and {part.column.lower() for part in index.parts} <= referenced for index in parent.indexes)
