"""Row placement planning for several shards."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from fauna.catalog.placement import Placement, placement_of, spread_unique_keys
from fauna.catalog.schema import Catalog, Column, Index, Table
from fauna.catalog.shard_slots import slot_function
from fauna.catalog.sqlite.columns import ROWID as HIDDEN_ROWID
from fauna.catalog.sqlite.columns import key_collation
from fauna.ir.row_statements import AddRow, DeleteRow, DeleteRows, ReadKey, ReadRow, ReadRows, ReadTable
from fauna.plan.compiler import Compiler
from fauna.plan.placement import CrossShardKey, RowMove, RowPlace, RowsMove, Spread
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import Stored


def is_spread(catalog: Catalog, table: Table) -> bool:
    """Return whether rows of the table may be on shards other than the first."""
    return catalog.slots.shards > 1 and not table.temporary and placement_of(table).kind != "SINGLE"


def spread_of(catalog: Catalog, table: Table) -> Spread:
    """Return how the table's rows are distributed."""
    if not is_spread(catalog, table):
        return ""
    return "BROADCAST" if placement_of(table).kind == "BROADCAST" else "HASH"


def spread_tables(catalog: Catalog) -> list[Table]:
    """Return the hash-sharded tables."""
    return [table for table in catalog.tables() if spread_of(catalog, table) == "HASH"]


def spread_keys(compiler: Compiler, catalog: Catalog, table: Table) -> tuple[CrossShardKey, ...]:
    """Return the unique keys that no single shard can enforce, because they do not contain the shard key."""
    if spread_of(catalog, table) != "HASH":
        return ()
    return tuple([_spread_key(compiler, catalog, table, index) for index in spread_unique_keys(table)])


def keys_in_order(compiler: Compiler, catalog: Catalog, table: Table) -> tuple[CrossShardKey, ...]:
    """Return all unique keys in the order of ON DUPLICATE KEY UPDATE, if conflicts may be on several shards."""
    if not spread_keys(compiler, catalog, table):
        return ()
    unique = sorted([index for index in table.indexes if index.unique], key=lambda index: index.kind != "PRIMARY")
    return tuple([_spread_key(compiler, catalog, table, index) for index in unique])


def _spread_key(compiler: Compiler, catalog: Catalog, table: Table, index: Index) -> CrossShardKey:
    columns = [table.by_name[part.column.lower()] for part in index.parts]
    return CrossShardKey(
        index.physical,
        tuple([column.name.lower() for column in columns]),
        tuple([key_collation(table, column, on_cluster=catalog.on_cluster).removeprefix(" COLLATE ") for column in columns]),
        compiler.row_statement(ReadKey(table, index, catalog.on_cluster)),
        compiler.lookup_searches(ReadKey(table, index))[0],
        tuple([part.length or 0 for part in index.parts]),
        index is table.clustered_key,
    )


def row_place(catalog: Catalog, table: Table, written: Sequence[Column]) -> RowPlace | None:
    """Return the placement of a row of values for the columns `written`; None for the first shard."""
    if not is_spread(catalog, table):
        return None
    placement = placement_of(table)
    if placement.kind == "BROADCAST":
        return RowPlace(True, (), lambda values: 0)
    return RowPlace(False, tuple(written.index(column) for column in placement.columns), shard_of(catalog, placement))


def found_place(catalog: Catalog, table: Table, first: int) -> RowPlace | None:
    """Return the placement of a row whose shard key (or hidden row id) a select returns from column `first` on."""
    if not is_spread(catalog, table):
        return None
    placement = placement_of(table)
    if placement.kind == "BROADCAST":
        return RowPlace(True, (), lambda values: 0)
    positions = tuple(range(first, first + max(len(placement.columns), 1)))
    return RowPlace(False, positions, shard_of(catalog, placement))


def row_move(compiler: Compiler, catalog: Catalog, table: Table, assigned: Sequence[Column]) -> RowMove:
    """Plan the move of one row to another shard."""
    columns, hidden = _written(table)
    placement, names = placement_of(table), written_names(table)
    return RowMove(
        compiler.row_statement(ReadRow(table, names)),
        compiler.row_statement(DeleteRow(table)),
        compiler.row_statement(AddRow(table, names)),
        tuple(hidden + [column.name.lower() for column in columns]),
        1 + assigned.index(table.rowid_column) if table.rowid_column in assigned else 0,
        tuple(columns.index(column) + len(hidden) for column in placement.columns),
        shard_of(catalog, placement),
    )


def _written(table: Table) -> tuple[list[Column], list[str]]:
    """Return the columns that recreate a row on another shard: the non-generated ones, and the hidden row id, if any."""
    return [column for column in table.columns if not column.generated], [HIDDEN_ROWID] if table.rowid_column is None else []


def written_names(table: Table) -> tuple[str, ...]:
    """Return the physical names of the columns that recreate a row on another shard.

    Dropped columns come last.  They keep their values, because the copies of a BROADCAST row must be equal as stored."""
    columns, hidden = _written(table)
    return (*hidden, *[column.physical for column in columns], *[column.physical for column in table.dropped_columns])


def rows_move(compiler: Compiler, table: Table) -> RowsMove:
    """Plan batch moves of a sharded table's rows."""
    placement, written = placement_of(table), written_names(table)
    key_columns = tuple([column.physical for column in placement.columns])
    key = ("_rowid_", *key_columns)
    return RowsMove(
        table.physical,
        compiler.row_statement(ReadRows(table, ("_rowid_",))),
        compiler.row_statement(ReadTable(table, key)),
        compiler.row_statement(ReadRows(table, key)),
        key_columns,
        compiler.row_statement(ReadRows(table, (*key, *written))),
        compiler.row_statement(ReadTable(table, written)),
        compiler.row_statement(DeleteRows(table)),
        compiler.row_statement(AddRow(table, written)),
        slot_function(placement.columns, casefold_key),
    )


def shard_of(catalog: Catalog, placement: Placement) -> Callable[[Sequence[Stored]], int]:
    """Return the function from a shard key's stored values, or the hidden row id, to the shard."""
    owners, slot = catalog.slots.owners, slot_function(placement.columns, casefold_key)
    return lambda key: owners[slot(key)]
