"""Foreign keys that are kept at the query node, because the other row may be on another shard."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from fauna.catalog.cascaded_values import Fit
from fauna.catalog.schema import Table
from fauna.plan.placement import RowMove, Spread, SpreadKey
from fauna.sqltypes import Stored


@dataclass(frozen=True, slots=True)
class ParentCheck:
    """A foreign key of a row that is written: a parent row must exist, and stay until the transaction ends.  Values are those
    that the row has: of ENCRYPTED columns encrypted.

    columns   the row's, by lower-case name
    problem   what a trigger would have raised
    parent    None: there is no such table
    find      selects the parent row's rowid in `physical`, given the values
    shards    that may have it; None: any
    """

    columns: tuple[str, ...]
    problem: str
    parent: Table | None
    physical: str
    find: str
    shards: Callable[[Sequence[Stored]], Sequence[int] | None]


@dataclass(frozen=True, slots=True)
class ChildAction:
    """What a foreign key does to rows of `table` that refer to a row which goes or changes.

    ref_columns, columns   of the parent and of the child, by lower-case name
    match                  selects the rowids of the child rows of a value
    delete, update         one of them by rowid; update: with new values for `columns`
    move                   when the update may send it to another shard
    keys, parents          the child's unique keys over shards, and its other foreign keys, that an update concerns
    is_own                 the key refers to its own table
    children               what refers to the child in turn
    fits                   of each column, where it does not hold all of the parent's values
    """

    table: Table
    ref_columns: tuple[str, ...]
    columns: tuple[str, ...]
    problem: str
    on_delete: str
    on_update: str
    match: str
    delete: str
    update: str
    spread: Spread
    shards: Callable[[Sequence[Stored]], Sequence[int] | None]
    move: RowMove | None
    keys: tuple[SpreadKey, ...]
    parents: tuple[ParentCheck, ...]
    is_own: bool
    children: Callable[[], tuple[ChildAction, ...]]
    fits: tuple[Fit | None, ...]
