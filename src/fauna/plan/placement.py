"""Row placement: the shard that a row goes to, and moves between shards."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Literal

from fauna.nodes import immutable
from fauna.shard.searches import Search
from fauna.sqltypes import Stored

# The placement of a written table: "" for the first shard only, HASH for any shard, BROADCAST for a copy on each.
Spread = Literal["", "HASH", "BROADCAST"]


@immutable
class RowPlace:
    """The rule that places a row on a shard.

    everywhere  each shard gets a copy
    positions   the shard key's positions among the row's values; empty for the hidden row id, which follows the values
    shard_of    returns the shard for the values of the shard key
    """

    everywhere: bool
    positions: tuple[int, ...]
    shard_of: Callable[[Sequence[Stored]], int]


@immutable
class CrossShardKey:
    """A unique key whose duplicates could be on different shards.

    index       its SQLite name; "" for the rowid
    columns     lower-case names, in the order of the parameters of `find`, which selects a row with the same value
    search      that of `find`
    collations  one per column; "" for non-text columns
    lengths     of each column's prefix; 0 for the whole value
    identifies  it is the primary key, or the unique key that InnoDB would use in its place
    """

    index: str
    columns: tuple[str, ...]
    collations: tuple[str, ...]
    find: str
    search: Search
    lengths: tuple[int, ...]
    identifies: bool


@immutable
class RowMove:
    """The statements that move a row whose shard key has changed.

    select     selects the rowid and the values of `columns`, by rowid ?1
    insert     inserts that row on the other shard
    positions  the shard key's positions in the output of `select`
    rowid      the position of the changed row's rowid among the values of the `TargetUpdate`
    """

    select: str
    delete: str
    insert: str
    columns: tuple[str, ...]
    rowid: int
    positions: tuple[int, ...]
    shard_of: Callable[[Sequence[Stored]], int]


@immutable
class RowsMove:
    """The statements that move batches of one table's rows to another shard.  A batch is a JSON array of rowids in ?1.

    match           selects the rowids of a batch
    keys, keys_of   select the rowid and the shard key, of all rows or of a batch
    key_columns     the shard key; empty if it is the rowid
    rows_of         like `keys_of`, followed by the values for `insert`
    all_rows        selects the values for `insert` from all rows
    delete          deletes a batch
    slot            returns a row's slot, given its shard key, or its rowid if that is the key
    """

    table: str
    match: str
    keys: str
    keys_of: str
    key_columns: tuple[str, ...]
    rows_of: str
    all_rows: str
    delete: str
    insert: str
    slot: Callable[[Sequence[Stored]], int]

    @property
    def width(self) -> int:
        """The number of columns that `keys` selects."""
        return 1 + len(self.key_columns)

    def slot_of(self, row: Sequence[Stored]) -> int:
        """Return the slot of a row that `keys` has selected."""
        return self.slot(row[1 : self.width] or row[:1])
