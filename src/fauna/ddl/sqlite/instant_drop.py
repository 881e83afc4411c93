"""Instant DROP COLUMN: the columns that may leave the catalog and stay in SQLite's table until its next rebuild."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.expressions import names_in
from fauna.catalog.foreign_keys import is_self_reference
from fauna.catalog.retention import FOREVER, table_retention
from fauna.catalog.schema import Catalog, Check, Column, DroppedColumn, Table
from fauna.catalog.sqlite.columns import storage_class
from fauna.catalog.sqlite.encrypted_columns import json_check, key_columns
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.partitions import partition_columns

DROPPED_COLUMNS_MAX: Final = 32


def dropped_by(old: Table, new: Table) -> list[Column]:
    """Return the columns of `old` that `new` lacks."""
    kept = {column.number for column in new.columns}
    return [column for column in old.columns if column.number not in kept]


def may_stay(work: DdlWork, old: Table, new: Table, dropped: Sequence[Column]) -> bool:
    """Tell whether the dropped columns are plain, and nothing that SQLite or the placement of rows keeps depends on them."""
    context = work.context
    if not context.drops_instantly or context.of_server or old.temporary:
        return False
    needed = _needed_names(work, old, new)
    return all(
        not (column.secret or column.generated or column.auto_increment)
        and column.name.lower() not in needed
        and column.number < new.next_column
        for column in dropped
    )


def _needed_names(work: DdlWork, old: Table, new: Table) -> set[str]:
    """Return the lower-case names of the columns that an expression reads, that identify or place a row, or that are a parent."""
    texts = [text for column in old.columns for text in (column.generated, column.default_expr) if text]
    texts += [check.text for check in old.checks if not _accepts_filler(old, check)]
    names = [name for text in texts for name in names_in(work.context.parse_expression(text))]
    names += [check.column for check in old.checks if not _accepts_filler(old, check)]
    names += [*old.shard_key, *partition_columns(old, work.context), *[column.name for column in key_columns(old)]]
    kept = {key.number for key in new.foreign_keys}
    for child, key in work.catalog.children_of(old):
        if key.number in kept or not is_self_reference(child, key):
            names += key.ref_columns
    return {name.lower() for name in names}


def _accepts_filler(table: Table, check: Check) -> bool:
    """Tell whether this is the check of a JSON column, which can stay in SQLite because the filler is valid JSON."""
    column = table.column(check.column)
    return column is not None and check.text == json_check(column.name) and storage_class(column.sql_type) == "TEXT"


def without(table: Table, dropped: Sequence[Column]) -> Table:
    """Return the table without these columns, their checks and their indexes."""
    names = {column.name.lower() for column in dropped}
    return replace(
        table,
        columns=tuple([column for column in table.columns if column.name.lower() not in names]),
        checks=tuple([check for check in table.checks if check.column.lower() not in names]),
        indexes=tuple([index for index in table.indexes if names.isdisjoint([part.column.lower() for part in index.parts])]),
    )


def with_dropped(table: Table, dropped: Sequence[Column]) -> Table:
    """Return the table with a record of these columns."""
    added = [DroppedColumn(column.number, "" if column.nullable else storage_class(column.sql_type)) for column in dropped]
    return replace(table, dropped_columns=(*table.dropped_columns, *added))


def must_purge(catalog: Catalog, table: Table, *, requested: bool) -> bool:
    """Tell whether to rebuild the table to remove the values of its dropped columns.

    A retention period promises that old values go, but pruning never reaches those that current rows hold."""
    count = len(table.dropped_columns)
    return count > DROPPED_COLUMNS_MAX or count > 0 and (requested or table_retention(catalog, table) != FOREVER)
