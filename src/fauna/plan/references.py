"""Foreign keys that are enforced above the engine, because the other row may be on another shard."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING

from fauna.catalog.schema import Column, Table
from fauna.nodes import immutable
from fauna.plan.placement import CrossShardKey, RowMove, Spread
from fauna.shard.searches import Search
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.catalog.cascaded_values import Fit


@immutable
class ParentCheck:
    """A foreign key check for a written row: the parent row must exist and stay until the transaction ends.  Values are in
    stored form, so those of ENCRYPTED columns are encrypted.

    columns   the row's columns, by lower-case name
    problem   the error that a trigger would have raised
    parent    None if the parent table does not exist
    find      selects the parent row's rowid in `physical`, given the values
    search    that of `find`; None if the parent table does not exist
    shards    the shards that may hold the parent; None for any
    own_key   the referenced columns, if the parent table is the row's own
    referenced  the parent's columns
    """

    columns: tuple[str, ...]
    problem: str
    parent: Table | None
    physical: str
    find: str
    search: Search | None
    shards: Callable[[Sequence[Stored]], Sequence[int] | None]
    own_key: tuple[str, ...] = ()
    referenced: tuple[Column, ...] = ()

    def refers_to_itself(self, row: Mapping[str, Stored]) -> bool:
        return [row.get(name) for name in self.own_key] == [row[name] for name in self.columns]


@immutable
class ChildAction:
    """A referential action on the rows of `table` whose parent is deleted or updated.

    ref_columns, columns   the parent's and the child's columns, by lower-case name
    match, search          select the rowids of the child rows for a value
    delete, update         write one child row by rowid; update takes new values for `columns`
    move                   set if the update may move the row to another shard
    keys, parents          the child's cross-shard unique keys and other foreign keys that an update affects
    is_own                 the key refers to its own table
    children               the actions of the keys that refer to the child in turn
    fits                   a test for each column that cannot hold all of the parent's values
    """

    table: Table
    ref_columns: tuple[str, ...]
    columns: tuple[str, ...]
    problem: str
    on_delete: str
    on_update: str
    match: str
    search: Search
    delete: str
    update: str
    spread: Spread
    shards: Callable[[Sequence[Stored]], Sequence[int] | None]
    move: RowMove | None
    keys: tuple[CrossShardKey, ...]
    parents: tuple[ParentCheck, ...]
    is_own: bool
    children: Callable[[], tuple[ChildAction, ...]]
    fits: tuple[Fit | None, ...]
