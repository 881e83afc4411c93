"""Aggregation below joins: the shards aggregate one table by its join columns, and return a row for each group.  Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from fauna.ir.expressions import AggregateOp, BoundSelect, ColumnRef, GatheredSource, QueryOp, Typed, has_window
from fauna.sql.bind.bound_trees import everything, expressions_of, nodes_of, rewritten
from fauna.sql.distribute.conditions import aliases_in, is_silent, is_stable
from fauna.sql.distribute.fragments import Fragment
from fauna.sql.distribute.from_clause import required_sources
from fauna.sql.distribute.partial_aggregates import can_be_merged, of_parts
from fauna.sql.distribute.query_parts import is_closed


def aggregated_early(select: BoundSelect, fragments: Sequence[Fragment]) -> BoundSelect:
    """Move the aggregates of a SELECT into the one of its fragments that they read, and return the SELECT that merges them."""
    if not select.aggregate or select.rollup or has_window(select) or not can_be_merged(select):
        return select
    of_groups = [node for each in expressions_of(replace(select, where=None)) for node in nodes_of(each)]
    aggregates = [node for node in of_groups if isinstance(node, AggregateOp)]
    # The arguments are also evaluated for rows that no join will use.
    if not aggregates or any(each.distinct or not all(map(is_silent, each.args)) for each in aggregates):
        return select
    if any(isinstance(node, QueryOp) and not is_closed(node.query) for node in of_groups) or not is_stable(select):
        return select  # a subquery may have aggregates of this SELECT
    required = {each.alias for each in required_sources(select.source) if isinstance(each, GatheredSource)}
    # The row that an outer join adds has NULL for each partial result, which is right only for aggregates of a column.
    of_columns = all(each.args and all(isinstance(arg, ColumnRef) for arg in each.args) for each in aggregates)
    read = {alias for each in aggregates for alias in aliases_in(each)}
    for fragment in fragments:
        if read <= {fragment.alias} and (of_columns or fragment.alias in required):
            merged = _moved_into(fragment, select)
            if merged is not None:
                return merged
    return select


def _moved_into(fragment: Fragment, select: BoundSelect) -> BoundSelect | None:
    """Return None if each group would be one row, or might mix rows that the SELECT tells apart."""
    partials: dict[str, AggregateOp] = {}

    def place(node: AggregateOp) -> Typed:
        there = fragment.on_shard(node)
        name = next((name for name, each in partials.items() if each == there), f"{fragment.name}_{len(partials)}")
        partials[name] = there
        return ColumnRef(node.type, True, fragment.alias, name, name)

    def change(part: Any) -> Any:
        if isinstance(part, QueryOp):
            return replace(part, args=rewritten(part.args, change))
        return of_parts(part, place) if isinstance(part, AggregateOp) else None

    merged: BoundSelect = replace(
        rewritten(replace(select, source=None, ctes=()), change), source=select.source, ctes=select.ctes
    )
    named = {part.physical for part in everything(merged) if isinstance(part, ColumnRef) and part.source == fragment.alias}
    if not fragment.has_duplicates(named - partials.keys()):
        return None
    fragment.partials = partials
    return merged
