"""Cross-shard effects of an update: the row may move, and keys and references may need lookups on other shards."""

from __future__ import annotations

from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import Typed
from fauna.plan.placement import CrossShardKey
from fauna.plan.references import ChildAction, ParentCheck
from fauna.sql.bind.context import BindContext
from fauna.sql.distribute.place import is_spread, spread_keys
from fauna.sql.distribute.references import checked_again_after, children_of, parents_of


def may_move(context: BindContext, table: Table, sets: list[tuple[Column, Typed]]) -> bool:
    """Return whether setting these columns of a row concerns other shards."""
    if sets_shard_key(context, table, sets) or set_keys(context, table, sets):
        return True
    return any(set_references(context, table, sets))


def set_references(
    context: BindContext, table: Table, sets: list[tuple[Column, Typed]]
) -> tuple[tuple[ParentCheck, ...], tuple[ChildAction, ...]]:
    """Return the cross-shard foreign keys that an update affects: the row's own, and those that refer to it."""
    names = _may_change(table, sets)
    parents = parents_of(context.compiler, context.catalog, table)
    children = children_of(context.compiler, context.catalog, table)
    return (
        tuple([each for each in parents if names & checked_again_after(context.catalog, table, each.columns)]),
        tuple([each for each in children if not names.isdisjoint(each.ref_columns)]),
    )


def sets_shard_key(context: BindContext, table: Table, sets: list[tuple[Column, Typed]]) -> bool:
    return is_spread(context.catalog, table) and any(column in placement_of(table).columns for column, _ in sets)


def set_keys(context: BindContext, table: Table, sets: list[tuple[Column, Typed]]) -> tuple[CrossShardKey, ...]:
    """Return the cross-shard unique keys that an update affects."""
    names = _may_change(table, sets)
    keys = spread_keys(context.compiler, context.catalog, table)
    return tuple([key for key in keys if names & checked_again_after(context.catalog, table, key.columns)])


def _may_change(table: Table, sets: list[tuple[Column, Typed]]) -> set[str]:
    """Return the assigned columns and the generated ones, which may change with any other."""
    generated = [column for column in table.columns if column.generated and sets]
    return {column.name.lower() for column in (*[column for column, _ in sets], *generated)}
