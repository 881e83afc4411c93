"""A total order for ORDER BY with LIMIT on several shards, so that pages neither repeat nor skip rows that sort alike.  Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fauna.ir.expressions import BoundSelect, ColumnRef, JoinSource, OrderKey, TableSource
from fauna.sql.bind.expressions.ordering import unsorted
from fauna.sql.bind.queries.key_order import key_order
from fauna.sql.bind.writes.target_rows import rowid_of
from fauna.sql.distribute.query_parts import has_row_numbers, ordered_by, sources_in


def with_total_order(select: BoundSelect, *, remote: bool) -> BoundSelect:
    """Add the sort keys that break a page's ties.  remote: the rows are on MariaDB, where only a key identifies them."""
    if not select.order_by or select.limit is None or select.source is None:
        return select
    ordered = [ordered_by(select, key) for key in select.order_by]
    added = [key for key in _tie_breakers(select, remote) if key.expr not in ordered]
    return replace(select, order_by=(*select.order_by, *added))


def _tie_breakers(select: BoundSelect, remote: bool) -> Sequence[OrderKey]:
    assert select.source is not None
    sources = [each for each in sources_in(select.source) if not isinstance(each, JoinSource)]
    tables = [each for each in sources if isinstance(each, TableSource) and has_row_numbers(each)]
    if select.group_by and not select.distinct:
        return select.group_by
    if select.aggregate and not select.group_by:
        return ()
    if select.distinct or len(tables) < len(sources):  # rows that show the same values can stand for each other
        return [OrderKey(output.expr, place) for place, output in enumerate(select.outputs, 1)]
    if any(_is_sorted_by_key(select, each) for each in tables):  # the remaining ties are on one shard
        return ()
    return [
        replace(key, descending=key.descending != _is_scanned_backwards(select, each))
        for each in tables
        for key in (key_order(each) if remote else ()) or [OrderKey(rowid_of(each.alias))]
    ]


def _sorted_columns(select: BoundSelect, source: TableSource) -> dict[str, bool]:
    """Return the table's columns in ORDER BY by lower-case name, and whether each descends."""
    keys = [(unsorted(ordered_by(select, key)), key.descending) for key in select.order_by]
    return {node.name.lower(): descends for node, descends in keys if isinstance(node, ColumnRef) and node.source == source.alias}


def _is_sorted_by_key(select: BoundSelect, source: TableSource) -> bool:
    key, columns = source.table.clustered_key, _sorted_columns(select, source)
    return key is not None and source.table.placement != "BROADCAST" and all(part.column.lower() in columns for part in key.parts)


def _is_scanned_backwards(select: BoundSelect, source: TableSource) -> bool:
    """Tell whether an index can deliver the order only from its end, which also reverses its rows with equal values."""
    columns = _sorted_columns(select, source)
    for index in source.table.indexes if len(columns) == len(select.order_by) else ():
        parts = index.parts[-len(columns) :]
        if [part.column.lower() for part in parts] == [*columns]:
            return all(part.descending != columns[part.column.lower()] for part in parts)
    return False
