"""The constraints that are checked after all rows have been restored."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from fauna.catalog.foreign_keys import is_self_reference
from fauna.catalog.schema import Table
from fauna.ddl.sqlite.partitions import value_without_partition
from fauna.errors import error
from fauna.execute.engine import COMPILER
from fauna.session.ddl import cross_shard_keys
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.flashback.steps import distinct_shards
from fauna.shard.shard import Transaction
from fauna.sql.distribute.place import spread_keys

if TYPE_CHECKING:
    from fauna.session.state import State

HasChanged = Callable[[Table, Sequence[str]], bool]
"""Tells whether a table may have other values in the named columns.  Checking a key reads its whole tables."""


def check_constraints(
    session: State, transaction: Transaction, tables: Sequence[Table], has_changed: HasChanged = lambda table, columns: True
) -> None:
    """Raise error 1452 if a row has no parent, 1526 if it has no partition, or 1062 if two shards share a unique value.

    As for any write, foreign keys are not checked under `foreign_key_checks = 0`.
    """
    catalog = session.storage.catalog
    keys = {}
    for each in tables:
        if session.remote is None:  # MariaDB checks partitions itself
            _check_partitions(session, transaction, each)
        for key in each.foreign_keys:
            if has_changed(each, key.columns):
                keys[each.id, key.number] = (each, key)
        for child, key in catalog.children_of(each):
            if has_changed(each, key.ref_columns):
                keys[child.id, key.number] = (child, key)
        for spread in spread_keys(COMPILER, catalog, each):
            if has_changed(each, spread.columns):
                cross_shard_keys.find_duplicate(session, transaction, catalog, each, spread)
    for child, key in keys.values() if session.variables.values["foreign_key_checks"] else ():
        parent = child if is_self_reference(child, key) else catalog.referenced_by(key)
        if isinstance(parent, Table):
            cross_shard_keys.find_orphan(session, transaction, child, key, parent)


def _check_partitions(session: State, transaction: Transaction, table: Table) -> None:
    sql = value_without_partition(table, ddl_context(session))
    for shard in distinct_shards(session, table) if sql else ():
        for (value,) in transaction.writer(shard).lookup(sql).fetch(1):
            raise error("NO_PARTITION_FOR_GIVEN_VALUE", value)
