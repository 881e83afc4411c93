"""Table placement: rows are hashed by a shard key, copied to every shard, or all stored on one.

HASH        PARTITION BY KEY (columns); by default the primary key, otherwise the hidden row id
BROADCAST   on every shard
SINGLE      on shard SINGLE_SHARD
"""

from __future__ import annotations

from typing import Final
from typing import Literal as OneOf

from fauna.catalog.schema import Column, Index, Table
from fauna.catalog.values import keeps_values
from fauna.nodes import immutable

SINGLE_SHARD: Final = 0


@immutable
class Placement:
    """A table's effective placement.  `columns` is the shard key; it is empty for the hidden row id, BROADCAST and SINGLE."""

    kind: OneOf["HASH", "BROADCAST", "SINGLE"]
    columns: tuple[Column, ...] = ()


def placement_of(table: Table) -> Placement:
    if table.placement:
        return Placement(table.placement)
    names = table.shard_key or _default_key(table)
    return Placement("HASH", tuple(table.by_name[name.lower()] for name in names))


def _default_key(table: Table) -> tuple[str, ...]:
    """Return the primary key's columns if they can be the shard key.

    Equal keys must have equal hashes, which excludes FLOAT columns and prefixes.  Encrypted columns are excluded because a
    row's location would leak their values.
    """
    from fauna.catalog.shard_slots import may_be_hashed

    key = table.primary_key
    if key is None or any(part.length is not None for part in key.parts):
        return ()
    columns = [table.by_name[part.column.lower()] for part in key.parts]
    fits = all(may_be_hashed(column.sql_type) and not column.is_encrypted for column in columns)
    return tuple([part.column for part in key.parts]) if fits else ()


def spread_unique_keys(table: Table) -> list[Index]:
    """Return the unique keys whose equal values can be on different shards, because they lack the whole shard key."""
    placement = placement_of(table)
    shard_key = {column.name.lower() for column in placement.columns}
    unique = [index for index in table.indexes if index.unique and placement.kind == "HASH"]
    return [
        index for index in unique
        if not shard_key or not shard_key <= {part.column.lower() for part in index.parts if part.length is None}
    ]  # fmt: skip


def keeps_rows_on_shards(old: Table, new: Table) -> bool:
    """Return whether altering `old` to `new` is certain to leave every row on its shard.  Columns are matched by number."""
    before, after = placement_of(old), placement_of(new)
    if before.kind != after.kind or len(before.columns) != len(after.columns):
        return False
    return all(_keeps_hashes(was, now) for was, now in zip(before.columns, after.columns, strict=True))


def _keeps_hashes(was: Column, now: Column) -> bool:
    from fauna.catalog.shard_slots import comparison_class

    if was.nullable > now.nullable or was.auto_increment < now.auto_increment:  # NULL or zero is replaced
        return False
    return (
        was.number == now.number and comparison_class(was) == comparison_class(now) and keeps_values(was.sql_type, now.sql_type)
    )
