"""DDL checks for cross-shard keys: unsupported keys, and validation of existing rows against a new key."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from fauna.catalog import difference
from fauna.catalog.foreign_keys import is_enforced_by_query_node, is_self_reference
from fauna.catalog.schema import Catalog, Column, ForeignKey, Index, Table
from fauna.catalog.sqlite.columns import column_class, column_collation
from fauna.catalog.sqlite.encrypted_columns import referred
from fauna.errors import unsupported
from fauna.execute.engine import COMPILER
from fauna.plan.placement import CrossShardKey
from fauna.shard.scratch import Scratch
from fauna.shard.shard import Transaction
from fauna.sql.distribute.place import spread_keys, spread_of

if TYPE_CHECKING:
    from fauna.session.state import State

_BATCH_ROWS = 512


def check(before: Catalog, after: Catalog) -> None:
    """Raise error 1235 for a key that cannot be enforced across shards."""
    if after.slots.shards == 1:
        return
    for table in _changed(before, after):
        for foreign_key in table.foreign_keys:
            if any(table.by_name[name.lower()].generated for name in foreign_key.columns):
                raise unsupported("a foreign key on a generated column, with several shards")


def _changed(before: Catalog, after: Catalog) -> list[Table]:
    return difference.made_tables(before, after)


def find_duplicates(session: State, transaction: Transaction, after: Catalog) -> None:
    """Raise error 1062 if rows on two shards have the same value in a new or changed unique key."""
    before = session.storage.catalog
    if after.slots.shards == 1:
        return
    for table in _changed(before, after):
        old = before.table_by_id(table.id) or before.relation(table.schema, table.name)
        known = [_unique_values(old, index) for index in old.indexes if index.unique] if isinstance(old, Table) else []
        for key in spread_keys(COMPILER, after, table):
            if _unique_values(table, index_of(table, key)) not in known:
                find_duplicate(session, transaction, after, table, key)


def index_of(table: Table, key: CrossShardKey) -> Index:
    return next(index for index in table.indexes if index.physical == key.index)


def _unique_values(table: Table, index: Index) -> list[tuple[object, ...]]:
    """Return an order-independent description of the key's columns, which is equal only if their values stay the same.

    A rebuild gives the table a new id, and computes generated columns again."""

    def described(column: Column, length: int) -> tuple[object, ...]:
        computed = (column.generated, table.id) if column.generated else None
        return column.number, length, column.sql_type, column.declared, column.nullable, column.auto_increment, computed

    return sorted([described(table.by_name[part.column.lower()], part.length or 0) for part in index.parts], key=repr)


def find_orphans(session: State, transaction: Transaction, after: Catalog) -> None:
    """Raise error 1452 if an existing row has no parent under a new foreign key."""
    before = session.storage.catalog
    if not session.variables.values["foreign_key_checks"]:
        return
    earlier = {table.origin or table.id: table for table in difference.lost_tables(before, after)}
    for table in _changed(before, after):
        old = earlier.get(table.origin or table.id)  # the statement may have renamed or copied it
        known = {key.number for key in old.foreign_keys} if old is not None else set()
        for key in table.foreign_keys if old is not None else ():
            parent = table if is_self_reference(table, key) else after.referenced_by(key)
            if key.number not in known and isinstance(parent, Table) and is_enforced_by_query_node(after, table, key):
                find_orphan(session, transaction, table, key, parent)


def find_orphan(session: State, transaction: Transaction, table: Table, key: ForeignKey, parent: Table) -> None:
    with scratch_of(session) as scratch:
        _fetch(session, transaction, scratch, "child", table, [table.by_name[name.lower()] for name in key.columns])
        _fetch(session, transaction, scratch, "parent", parent, [parent.by_name[name.lower()] for name in key.ref_columns])
        must_have_parents(session, scratch, table, key, parent)


def must_have_parents(session: State, scratch: Scratch, table: Table, key: ForeignKey, parent: Table) -> None:
    """Raise error 1452 if a row of the scratch table `child` has none in `parent`."""
    from fauna.catalog.sqlite.violations import Violation

    children = [table.by_name[name.lower()] for name in key.columns]
    parents = [parent.by_name[name.lower()] for name in key.ref_columns]
    present = " AND ".join(f"child.{column.physical} IS NOT NULL" for column in children)
    found = " AND ".join(
        f"parent.{p.physical} = {referred((table, c), f'child.{c.physical}', (parent, p))}"
        for c, p in zip(children, parents, strict=True)
    )
    query = f"SELECT 1 FROM child LEFT JOIN parent ON {found} WHERE {present} AND parent.rowid IS NULL LIMIT 1"
    if scratch.query(query, (), session.watch, lambda: None).fetch(1):
        raise Violation("child", table, foreign_key=key).to_error(altering=True)


def find_duplicate(session: State, transaction: Transaction, catalog: Catalog, table: Table, key: CrossShardKey) -> None:
    from fauna.catalog.sqlite.violations import Violation, duplicate_queries
    from fauna.session.ddl.changed_shard_key import has_rows

    if not has_rows(transaction, table, session.storage.catalog.slots.shards):
        return
    index = index_of(table, key)
    violation = Violation("unique", table, index=index)
    with scratch_of(session) as scratch:
        _fetch(session, transaction, scratch, table.physical, table, [table.by_name[name] for name in key.columns])
        for query, _ in duplicate_queries(violation, catalog):
            found = scratch.query(query, (), session.watch, lambda: None)
            rows = found.fetch(1)
            found.close()
            if rows:
                raise violation.to_error(rows[0], altering=True)


@contextmanager
def scratch_of(session: State) -> Iterator[Scratch]:
    scratches = session.instance.means.scratches
    scratch = scratches.take()
    try:
        yield scratch
    finally:
        scratches.give(scratch)


def _fetch(
    session: State, transaction: Transaction, scratch: Scratch, name: str, table: Table, columns: Sequence[Column]
) -> None:
    """Copy these columns of all rows into a scratch table, in row id order."""
    chosen = [column for column in columns if column is not table.rowid_column]
    rowid = table.rowid_column.physical if table.rowid_column is not None else "_rowid_"
    kinds = [f"{c.physical} {column_class(c)}{column_collation(c)}" for c in chosen]
    scratch.make(name, [f"{rowid} INTEGER PRIMARY KEY", *kinds])
    has_ids = session.remote is None or table.rowid_column is not None  # a row store numbers each shard's rows from 1
    given = ", ".join(["_rowid_" if has_ids else "NULL", *[column.physical for column in chosen]])
    for shard in range(session.storage.catalog.slots.shards if spread_of(session.storage.catalog, table) == "HASH" else 1):
        rows = transaction.writer(shard).lookup(f"SELECT {given} FROM {table.physical}")
        while batch := rows.fetch(_BATCH_ROWS):
            scratch.add(name, batch)
