"""The placement clauses of CREATE TABLE and ALTER TABLE: PARTITION BY KEY (…), BROADCAST and SINGLE.

The errors are those of MariaDB's PARTITION BY KEY.  Unlike MariaDB, FaunaDB allows unique keys that do not contain the shard
key, and foreign keys; both are enforced across shards.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from fauna.catalog.placement import keeps_rows_on_shards, placement_of
from fauna.catalog.schema import Catalog, Column, Table
from fauna.catalog.shard_slots import may_be_hashed
from fauna.ddl.draft import Draft
from fauna.errors import error, unsupported
from fauna.parser import ast
from fauna.sqltypes import FLOATS

PARTITIONS_MAX: Final = 8192
SHARD_KEY_COLUMNS_MAX: Final = 32  # MariaDB's


def place(draft: Draft, options: ast.TableOptions) -> None:
    """Give a table that is being made its placement.  Its columns and keys must be known."""
    if options.placement and options.shard_key is not None:
        raise error("WRONG_USAGE", options.placement, "PARTITION BY")
    _check_temporary(draft.table, options)
    draft.table = replace(draft.table, placement=options.placement, shard_key=())
    if options.shard_key is not None:
        shard_key = check_shard_key(draft.by_name(), options.shard_key or _own_key(draft))
        draft.table = replace(draft.table, shard_key=shard_key)


def _check_temporary(table: Table, options: ast.TableOptions) -> None:
    """Refuse a placement for a temporary table, which is not stored on a shard."""
    if table.temporary and options.shard_key is not None:
        raise error("FEATURE_NOT_SUPPORTED_WITH_PARTITIONING", "CREATE TEMPORARY TABLE")
    if table.temporary and options.placement:
        raise error("WRONG_USAGE", "TEMPORARY", options.placement)


def _own_key(draft: Draft) -> tuple[str, ...]:
    """Return the columns for KEY (): the primary key, otherwise the first unique key without NULLs, as in MySQL."""
    columns = draft.by_name()
    for kind in ("PRIMARY", "UNIQUE"):
        for key in draft.keys:
            names = tuple(part.column for part in key.parts)
            found = [columns.get(name.lower()) for name in names]
            if key.kind == kind and all(column is not None and (kind == "PRIMARY" or not column.nullable) for column in found):
                return names
    raise error("FIELD_NOT_FOUND_PART")


def check_shard_key(columns: Mapping[str, Column], shard_key: tuple[str, ...]) -> tuple[str, ...]:
    """Check that the shard key names distinct, hashable columns; return their names as the table spells them."""
    names: list[str] = []
    for name in shard_key:
        column = columns.get(name.lower())
        if column is None:
            raise error("FIELD_NOT_FOUND_PART")
        if column.name in names:
            raise error("SAME_NAME_PARTITION_FIELD", column.name)
        _check_column(column)
        names.append(column.name)
    if len(names) > SHARD_KEY_COLUMNS_MAX:
        raise error("TOO_MANY_PARTITION_FIELDS", "list of partition fields")
    return tuple(names)


def _check_column(column: Column) -> None:
    if column.generated:
        raise unsupported("a generated column in the shard key")
    if column.sql_type.kind in FLOATS:
        raise unsupported("a FLOAT or DOUBLE column in the shard key")
    if not may_be_hashed(column.sql_type):
        raise error("BLOB_FIELD_IN_PART_FUNC")


def place_again(draft: Draft, options: ast.TableOptions) -> None:
    """Accept a placement clause in ALTER TABLE only if it matches the current placement."""
    old = draft.table
    if options.shard_key is None and not options.placement and not old.shard_key:
        return  # partitions alone: a row stays where it is
    place(draft, options)
    effective_key = old.shard_key or tuple([column.name for column in placement_of(old).columns])
    if draft.table.placement != old.placement or draft.table.shard_key not in (old.shard_key, effective_key):
        raise unsupported(
            "changing the placement of a table with ALTER TABLE (how its rows are spread over shards); "
            "copy the rows to a new table"
        )


def check_keeps_places(catalog: Catalog, old: Table, new: Table, *, renamed: bool) -> None:
    """Refuse a rename together with a new shard key: the rows that move to other shards are found by the table's name."""
    if catalog.slots.shards > 1 and not new.temporary and renamed and not keeps_rows_on_shards(old, new):
        raise unsupported(
            "changing the shard key and renaming the table in one ALTER TABLE, with several shards; use two statements"
        )
