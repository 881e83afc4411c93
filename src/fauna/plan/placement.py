"""On which shard a row goes, and how it gets to another."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal

from fauna.sqltypes import Stored

# Of a table that is written: "" on the first shard alone, HASH any shard may have rows of it, BROADCAST each has all.
Spread = Literal["", "HASH", "BROADCAST"]


@dataclass(frozen=True, slots=True)
class RowPlace:
    """On which of several shards a row goes.

    everywhere  a copy on each
    positions   of the shard key among the row's values; empty: the hidden row id, which comes after the values
    shard_of    the shard, given the values of the shard key
    """

    everywhere: bool
    positions: tuple[int, ...]
    shard_of: Callable[[Sequence[Stored]], int]


@dataclass(frozen=True, slots=True)
class SpreadKey:
    """A unique key of which two rows with the same value may be on two shards.

    index     its SQLite name; "" for the rowid
    columns   lower-case names, in the order of the parameters of `find`, which selects a row of the same value
    collations  of each; "" for what is no text
    locks     whether its values are what row locks know: not for a key over prefixes
    """

    index: str
    columns: tuple[str, ...]
    collations: tuple[str, ...]
    find: str
    locks: bool


@dataclass(frozen=True, slots=True)
class RowMove:
    """How a row whose shard key has been changed gets to its shard.

    select     the row's rowid and its values for `columns`, by rowid ?1
    insert     puts such a row into the other shard
    positions  of the shard key among what `select` gives
    rowid      of the changed row, its position among the values of the `TargetUpdate`
    """

    select: str
    delete: str
    insert: str
    columns: tuple[str, ...]
    rowid: int
    positions: tuple[int, ...]
    shard_of: Callable[[Sequence[Stored]], int]


@dataclass(frozen=True, slots=True)
class RowsMove:
    """How rows of one table get to another shard.

    match           the rowids of those whose rowids are in the JSON array ?1
    keys, keys_of   select the rowid and the shard key of all rows; of those
    key_columns     of the shard key; none: the rowid is the key
    rows_of         the same, and then what `insert` wants, of those
    all_rows        what `insert` wants, of all rows
    delete          those
    slot            of a row, given what `keys` selects without the rowid, or the rowid where that is the key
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
        """How many columns `keys` selects."""
        return 1 + len(self.key_columns)

    def slot_of(self, row: Sequence[Stored]) -> int:
        """row: as `keys` gives it."""
        return self.slot(row[1 : self.width] or row[:1])
