"""The order in which InnoDB scans a table, for statements whose result depends on it.  The engine scans by rowid."""

from __future__ import annotations

from fauna.ir.expressions import ColumnRef, OrderKey, Source, TableSource


def key_order(source: Source | None) -> tuple[OrderKey, ...]:
    """Return the order of a table's clustered key; () if the source is no table, or has no key that an index sorts by."""
    if not isinstance(source, TableSource) or source.past is not None or (key := source.table.clustered_key) is None:
        return ()
    table = source.table
    parts = [(table.by_name[part.column.lower()], part) for part in key.parts]
    if any(column.secret or part.length is not None for column, part in parts):
        return ()
    return tuple([
        OrderKey(ColumnRef(c.sql_type, c.nullable, source.alias, c.physical, c.name, source.name, table, c), 0, part.descending)
        for c, part in parts
    ])  # fmt: skip


def scan_order(source: Source | None) -> tuple[OrderKey, ...]:
    """Return `key_order` if it differs from the engine's own order."""
    return key_order(source) if isinstance(source, TableSource) and source.table.rowid_column is None else ()
