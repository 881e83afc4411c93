"""Planning of cross-shard foreign keys: the lookups and actions that run on the shards."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from fauna.catalog.foreign_keys import in_checking_order, is_enforced_by_query_node, is_self_reference
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Column, ForeignKey, Index, Table
from fauna.catalog.shard_slots import slot_function
from fauna.ir.row_statements import DeleteRow, ReadEqual, SetReferences
from fauna.plan.compiler import Compiler
from fauna.plan.placement import Spread
from fauna.plan.references import ChildAction, ParentCheck
from fauna.sql.distribute.place import row_move, spread_keys, spread_of
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import Stored


def parents_of(compiler: Compiler, catalog: Catalog, table: Table) -> tuple[ParentCheck, ...]:
    """Return the parent checks for a row of the table."""
    kept = [key for key in table.foreign_keys if is_enforced_by_query_node(catalog, table, key)]
    return tuple([_parent_check(compiler, catalog, table, key) for key in kept])


def parents_indexed_by(compiler: Compiler, catalog: Catalog, table: Table, indexes: Sequence[Index]) -> tuple[ParentCheck, ...]:
    """Return the checks of the foreign keys that these indexes serve.

    InnoDB checks a foreign key when it adds the row to that key's index, so before it finds a duplicate in a later index.
    """
    columns = [[part.column.lower() if part.length is None else "" for part in index.parts] for index in indexes]
    kept = [
        key
        for key in table.foreign_keys
        if any(each[: len(key.columns)] == [name.lower() for name in key.columns] for each in columns)
        and not any(table.by_name[name.lower()].generated for name in key.columns)
    ]
    return tuple([_parent_check(compiler, catalog, table, key) for key in kept])


def checked_again_after(catalog: Catalog, table: Table, key: Sequence[str]) -> set[str]:
    """Return the columns whose update must check a foreign or unique key again.  All names are in lower case.

    Lookups on a cluster do not always lock gaps, and can miss a row whose index entry moves behind them.  So an update that
    moves the entry takes the key's locks, as it does in InnoDB.
    """
    names = set(key)
    if not catalog.on_cluster:
        return names
    indexes = [index for index in table.indexes if index.kind == "PRIMARY" or index.parts[0].column.lower() in key]
    names |= {part.column.lower() for index in indexes for part in index.parts}
    names |= {column.name.lower() for column in placement_of(table).columns}
    follows_others = any(table.by_name[name].generated or table.by_name[name].on_update_now for name in names)
    return set(table.by_name) if follows_others else names


def _parent_check(compiler: Compiler, catalog: Catalog, table: Table, key: ForeignKey) -> ParentCheck:
    names = tuple([name.lower() for name in key.columns])
    text = f"fk:child:{table.id}.{key.number}"
    parent = table if is_self_reference(table, key) else catalog.referenced_by(key)
    targets = [parent.column(name) for name in key.ref_columns] if isinstance(parent, Table) else []
    columns = [column for column in targets if column is not None]
    if not isinstance(parent, Table) or len(columns) != len(key.columns):
        return ParentCheck(names, text, None, "", "", None, lambda values: None)
    sources = tuple([(table, table.by_name[name]) for name in names])
    lookup = ReadEqual(parent, tuple(columns), sources)
    find, (search,) = compiler.row_statement(lookup), compiler.lookup_searches(lookup)
    own_key = tuple([column.name.lower() for column in columns]) if parent is table else ()
    shards = _shards(catalog, parent, columns)
    return ParentCheck(names, text, parent, parent.physical, find, search, shards, own_key, tuple(columns))


def children_of(compiler: Compiler, catalog: Catalog, table: Table) -> tuple[ChildAction, ...]:
    """Return the referential actions that a change to a row of the table causes."""
    return tuple(
        [
            _child_action(compiler, catalog, table, child, key)
            for child, key in in_checking_order(catalog, table.schema, table.name)
            if not table.temporary and is_enforced_by_query_node(catalog, child, key)
        ]
    )


def _child_action(compiler: Compiler, catalog: Catalog, parent: Table, child: Table, key: ForeignKey) -> ChildAction:
    from fauna.catalog.cascaded_values import fit_of

    columns = tuple([child.by_name[name.lower()] for name in key.columns])
    placement = placement_of(child)
    sources = tuple([(parent, parent.by_name[name.lower()]) for name in key.ref_columns])
    moves = spread_of(catalog, child) == "HASH" and not set(placement.columns).isdisjoint(columns)
    changing = {column.name.lower() for column in child.columns if column in columns or column.generated}

    def is_affected(names: Sequence[str]) -> bool:
        return not changing.isdisjoint(checked_again_after(catalog, child, [name.lower() for name in names]))

    return ChildAction(
        child,
        tuple([name.lower() for name in key.ref_columns]),
        tuple([column.name.lower() for column in columns]),
        f"fk:parent:{child.id}.{key.number}",
        key.on_delete,
        # InnoDB lets ON UPDATE CASCADE and SET NULL act as RESTRICT where they would come back to the same table.
        "RESTRICT" if parent.id == child.id else key.on_update,
        compiler.row_statement(ReadEqual(child, columns, sources)),
        compiler.lookup_searches(ReadEqual(child, columns, sources))[0],
        compiler.row_statement(DeleteRow(child)),
        compiler.row_statement(SetReferences(child, columns, sources)),
        spread_of(catalog, child),
        _shards(catalog, child, columns),
        row_move(compiler, catalog, child, columns) if moves else None,
        tuple([each for each in spread_keys(compiler, catalog, child) if is_affected(each.columns)]),
        tuple([
            _parent_check(compiler, catalog, child, other) for other in child.foreign_keys
            if other is not key and is_enforced_by_query_node(catalog, child, other) and is_affected(other.columns)
        ]),
        parent.id == child.id,
        lambda: children_of(compiler, catalog, child),
        tuple([
            None if source.secret else fit_of(source.sql_type, own.sql_type)
            for (_, source), own in zip(sources, columns, strict=True)
        ]),
    )  # fmt: skip


def _shards(catalog: Catalog, table: Table, columns: Sequence[Column]) -> Callable[[Sequence[Stored]], Sequence[int] | None]:
    """Return a function from these columns' values to the shards that may have the row; None means any."""
    spread: Spread = spread_of(catalog, table)
    if spread != "HASH":
        return lambda values: (0,)
    key = placement_of(table).columns
    if not key or any(column not in columns for column in key):
        return lambda values: None
    positions = [columns.index(column) for column in key]
    owners, slot = catalog.slots.owners, slot_function(key, casefold_key)
    return lambda values: (owners[slot([values[position] for position in positions])],)
