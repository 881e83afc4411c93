"""Planning of short sorts, which run outside the engine: queries that sort by text columns, without LIMIT."""

from __future__ import annotations

from dataclasses import replace

from fauna.ir.expressions import BoundQuery, BoundSelect, ColumnRef, Typed, indexed, place_of
from fauna.native.library import Sort
from fauna.plan.merge import SortKey
from fauna.plan.query import ShortSort
from fauna.sql.bind.context import BindContext
from fauna.sql.runtime.collation import is_supported, levels_of, sort_keys
from fauna.sql.runtime.collation_in_c import collation_in_c
from fauna.sqltypes import CHARS


def short_sort(context: BindContext, query: BoundQuery) -> ShortSort | None:
    """Return the short sort for a query, or None if the engine must sort."""
    if not isinstance(query, BoundSelect) or not query.order_by or context.users.assignments:
        return None
    grouped = query.aggregate or query.group_by or query.having is not None or query.rollup
    if grouped or query.ctes or query.limit is not None or query.source is None:
        return None
    if query.distinct and len(query.outputs) > 1:
        return None
    keys, in_c = [], []
    for key in query.order_by:
        position = place_of(query, key)
        if position is None or not is_sortable_text(query.outputs[position].expr):
            return None
        collation = query.outputs[position].expr.type.collation
        keys.append(SortKey(position, sort_keys(collation), key.descending))
        in_c.append((position, collation_in_c(collation), key.descending))
    unsorted = context.compiler.statement(replace(query, order_by=(), distinct=False))
    return ShortSort(unsorted, tuple(keys), query.distinct, Sort(tuple(in_c), query.distinct))


def is_sortable_text(node: Typed) -> bool:
    """Tell whether `sort_keys` orders a value as the engine does."""
    if not isinstance(node, ColumnRef) or node.table is None or node.type.kind not in CHARS or indexed(node):
        return False
    return bool(node.type.collation) and is_supported(node.type.collation) and not levels_of(node.type.collation)
