"""Plans of shadow tables: the statements that can run online, and the SQLite statements for that.

The conversions are those that `rebuild` has put in the script.  A shadow is possible if each new row depends only on its old
row and keeps that row's rowid.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.lineage import lineage
from fauna.catalog.literals import chained
from fauna.catalog.schema import Index, ScriptLine, Table
from fauna.catalog.sqlite.columns import ROWID, column_class, column_collation
from fauna.ddl.drop import with_new_id
from fauna.ddl.planned import DdlContext
from fauna.ddl.sqlite import tables
from fauna.shard.shadow import ShadowIndex, ShadowPlan

# The defaults that may be evaluated in any order, and twice for a row.
_STATELESS: Final = re.compile(r"current_timestamp\(\d?\)|uuid\(\)|json_(?:array|object)\(\)|\(?[^(@]*")
_B_TREE: Final = re.compile(r"CREATE (?:UNIQUE )?INDEX (\w+) ON \w+\((.*)\)")


def copies_row_by_row(old: Table, new: Table) -> bool:
    """Return whether the columns of `new` can be filled in batches, in rows that keep their rowids."""
    key = new.rowid_column
    if key is not None and (old.rowid_column is None or old.rowid_column.number != key.number):
        return False
    had = {column.number for column in old.columns}
    added = [column for column in new.columns if column.number not in had]
    return all(not column.secret and _STATELESS.fullmatch(column.default_expr) for column in added)


def copy_statement(old: Table, new: Table, values: Mapping[str, str], verb: str = "INSERT") -> str:
    """Return the INSERT … SELECT that fills `new`.  `values` has an expression for each physical column."""
    source = f"main.{old.physical}" if old.id == new.id else old.physical  # a rehearsal's table hides the original
    if new.rowid_column is None:
        values = {ROWID: "rowid", **values}
    return f"{verb} INTO {new.physical}({', '.join(values)}) SELECT {', '.join(values.values())} FROM {source}"


def of_rebuild(
    context: DdlContext, old: Table, new: Table, values: Mapping[str, str], copying: Sequence[ScriptLine], number: int
) -> ShadowPlan:
    """Plan the shadow, with the id `number`, that becomes the table `new`.  `copying` creates and fills `new` in the script."""
    shadow = replace(with_new_id(new, number), origin=lineage(new))
    create = tuple([sql for sql, _ in (tables.create_table(shadow, context), *tables.create_indexes(shadow))])
    indexes = tuple([_index(shadow, found) for found in map(_B_TREE.fullmatch, create) if found is not None])
    lines = [sql for sql, _ in copying]
    rehearsal = (*lines, *[sql for sql, _ in tables.create_indexes(new) if _B_TREE.fullmatch(sql)])
    copy = copy_statement(old, shadow, values)
    return ShadowPlan(number, new.id, old.physical, create, indexes, copy, _row_bytes(old), True, frozenset(lines), rehearsal)


def of_new_table(context: DdlContext, table: Table, insert: str, number: int) -> ShadowPlan | None:
    """Plan the shadow that becomes the table of CREATE TABLE … SELECT, whose rows `insert` writes.

    Return None if a row needs more than that statement and the table's B-tree indexes."""
    shadow = with_new_id(table, number)
    create = tuple([sql for sql, _ in tables.create_whole(shadow, context)])
    if table.foreign_keys or table.partitioning is not None or not all(map(_B_TREE.fullmatch, create[1:])):
        return None
    return ShadowPlan(
        number, table.id, "", create, (), insert.replace(table.physical, shadow.physical, 1), "", True, frozenset(), ()
    )


def _index(table: Table, statement: re.Match[str]) -> ShadowIndex:
    words = set(re.findall(r"\w+", statement[2]))
    columns = [(each.physical, column_class(each) + column_collation(each)) for each in table.columns if each.physical in words]
    return ShadowIndex(statement[1], statement[0], statement[2], tuple(columns))


def of_indexes(
    context: DdlContext, old: Table, new: Table, indexes: Sequence[Index], added: Mapping[str, str], number: int
) -> ShadowPlan:
    """Plan a shadow that has only new indexes and the columns that they need.  `added` has the values of added columns."""
    had = {column.number for column in old.columns}
    named = {part.column.lower() for index in indexes for part in index.parts}
    columns = [replace(each, generated="") if each.number in had else each for each in new.columns]
    if not any(column.generated for column in columns):
        columns = [column for column in columns if column.name.lower() in named]
    keys = tuple([replace(index, kind="UNIQUE") if index.unique else index for index in indexes])
    narrow = replace(new, columns=tuple(columns), indexes=keys, checks=())
    values = {column.physical: added.get(column.physical, column.physical) for column in columns if not column.generated}
    copying = [tables.create_table(narrow, context), (copy_statement(old, narrow, values), ())]
    return of_rebuild(context, old, narrow, values, copying, number)._replace(is_rebuild=False)


def _row_bytes(table: Table) -> str:
    stored = [column for column in table.columns if column.stored or not column.generated]
    sizes = [f"ifnull(octet_length({each.physical}), 0)" for each in stored if column_class(each) not in ("INTEGER", "REAL")]
    return chained("+", [str(8 * len(stored)), *sizes])
