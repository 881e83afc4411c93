"""The SQLite objects behind a table: its CREATE TABLE, its indexes, its AUTO_INCREMENT counter.

    t<id>          the table, STRICT; columns c<number>, and `_rowid` when the rowid is no column of the user's
    i<id>_<n>      an index
    i<id>_<n>o     its companion on sort keys, if it has a UUID, INET4 or INET6 column: their text is not in their order
    auto_increment (table_id, next): the next AUTO_INCREMENT value of each table that has one

A CHECK is named "t<id>#<name>", a column's own "t<id>:c<number>", so that SQLite's message names it.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.expressions import names_in
from fauna.catalog.literals import sqlite_literal, sqlite_name
from fauna.catalog.schema import Check, Column, Index, IndexPart, ScriptLine, Table
from fauna.catalog.sqlite.columns import ROWID, collate_clause, column_class, column_collation, has_null_prefix, key_part_text
from fauna.catalog.sqlite.encrypted_columns import json_check
from fauna.ddl.planned import DdlContext
from fauna.ddl.sqlite import fulltext_keys
from fauna.ddl.sqlite.stored_expressions import stored_expression
from fauna.errors import unsupported
from fauna.sql.runtime.declared import TEXTUAL
from fauna.sqltypes import BLOBS, INT64_MAX, TEXTS, Stored

_KEPT_BY_TRIGGERS: Final = ("FULLTEXT", "SPATIAL")


def column_text(table: Table, column: Column, context: DdlContext, checks: Sequence[Check] = ()) -> str:
    """Return one column definition of a CREATE TABLE, with its checks."""
    text = f"{column.physical} {column_class(column)}"
    if column is table.rowid_column:
        text += " PRIMARY KEY"
    text += column_collation(column)
    if column.generated:
        sql = stored_expression(context, table, column.generated, column)
        text += f" GENERATED ALWAYS AS ({sql}) {'STORED' if column.stored else 'VIRTUAL'}"
    elif not column.nullable:
        text += " NOT NULL"
    return "".join([text, *(" " + check_text(table, check, context) for check in checks if not _is_of_encrypted(table, check))])


def check_name(table: Table, check: Check) -> str:
    if not check.column:
        return f"{table.physical}#{check.name}"
    column = table.column(check.column)
    assert column is not None
    return f"{table.physical}:{column.physical}"


def check_text(table: Table, check: Check, context: DdlContext) -> str:
    """Return a CHECK clause.  One on encrypted columns is evaluated only when rows are written, as the key may be absent
    later.
    """
    expr = context.parse_expression(check.text)
    sql, _ = context.compile_expression(table, expr)
    if not check.enforced:
        sql = "1"
    elif any(column is not None and column.is_encrypted for column in map(table.column, names_in(expr))):
        sql = f"fauna_replaying() OR {sql}"
    return f"CONSTRAINT {sqlite_name(check_name(table, check))} CHECK ({sql})"


def _is_of_encrypted(table: Table, check: Check) -> bool:
    """Return whether this is the JSON check of an encrypted column, which is done before encryption."""
    column = table.column(check.column) if check.column else None
    return column is not None and column.is_encrypted and check.text == json_check(column.name)


def table_items(table: Table, context: DdlContext) -> list[str]:
    """Return the definitions of the columns and checks."""
    items = [] if table.rowid_column is not None else [f"{ROWID} INTEGER PRIMARY KEY"]
    items += [column_text(table, column, context) for column in table.columns]
    items += [check_text(table, check, context) for check in table.checks if not _is_of_encrypted(table, check)]
    return items


def create_table(table: Table, context: DdlContext) -> ScriptLine:
    return f"CREATE TABLE {table.physical} ({', '.join(table_items(table, context))}) STRICT", ()


def create_index(table: Table, index: Index) -> list[ScriptLine]:
    if index.kind == "FULLTEXT":
        return fulltext_keys.create(table, index)
    if index.kind == "SPATIAL":
        from fauna.ddl.sqlite import spatial_keys

        return spatial_keys.create(table, index)
    unique = "UNIQUE " if index.unique else ""
    parts = ", ".join(_part_text(table, index, part) for part in index.parts)
    script: list[ScriptLine] = [(f"CREATE {unique}INDEX {index.physical} ON {table.physical}({parts})", ())]
    sort_keys = ", ".join(_part_text(table, index, part, by_sort_key=True) for part in index.parts)
    if sort_keys != parts:
        script.append((f"CREATE INDEX {index.physical_by_sort_key} ON {table.physical}({sort_keys})", ()))
    return script + _create_index_of_empty(table, index) if index.unique else script


def _create_index_of_empty(table: Table, index: Index) -> list[ScriptLine]:
    """Index the rows that a unique prefix key does not compare, because substr() of an empty BLOB is NULL."""
    parts = [(table.by_name[part.column.lower()], part.length) for part in index.parts]
    empty = [f"{column.physical} = x''" for column, length in parts if has_null_prefix(column, length)]
    keys = [
        f"ifnull({key_part_text(column, length)}, {column.physical})"
        if has_null_prefix(column, length)
        else key_part_text(column, length)
        for column, length in parts
    ]
    sql = f"CREATE UNIQUE INDEX {index.physical_of_empty} ON {table.physical}({', '.join(keys)}) WHERE {' OR '.join(empty)}"
    return [(sql, ())] if empty else []


def _part_text(table: Table, index: Index, part: IndexPart, *, by_sort_key: bool = False) -> str:
    column = table.column(part.column)
    assert column is not None
    text = column.physical
    if _cut(index, part, column):
        text = f"substr({text}, 1, {part.length}){collate_clause(column.sql_type)}"
    elif by_sort_key and column.declared in TEXTUAL and not column.is_encrypted:
        text = f"declared_key({text}, '{column.declared}')"
    return text + " DESC" if part.descending else text


def _cut(index: Index, part: IndexPart, column: Column) -> bool:
    """Return whether the index holds only the prefix.  A unique key must; others index short values whole, to serve lookups."""
    if part.length is None:
        return False
    return index.unique or column.sql_type.kind in TEXTS or column.sql_type.kind in BLOBS


def create_indexes(table: Table) -> list[ScriptLine]:
    """Return the CREATE INDEX statements in reverse order: SQLite checks the last index first, and MySQL the first."""
    return [line for index in reversed(table.indexes) if index.physical for line in create_index(table, index)]


def drop_index(index: Index) -> list[ScriptLine]:
    if index.kind in _KEPT_BY_TRIGGERS:
        return fulltext_keys.drop(index)
    optional = [
        index.physical_by_sort_key,
        *[index.physical_of_empty] * (index.unique and any(part.length for part in index.parts)),
    ]
    return [(f"DROP INDEX {index.physical}", ()), *[(f"DROP INDEX IF EXISTS {name}", ()) for name in optional]]


def _counter_value(wanted: int) -> int:
    if wanted > INT64_MAX:
        raise unsupported(f"an AUTO_INCREMENT option above {INT64_MAX}; insert a row with the preceding number instead")
    return max(wanted, 1)


def start_auto_increment(table: Table, first: int) -> list[ScriptLine]:
    if table.auto_column is None:
        return []
    insert = "INSERT OR IGNORE" if table.temporary else "INSERT"  # a write may have saved the counter of a rolled-back table
    return [(f"{insert} INTO auto_increment(table_id, next) VALUES (?, ?)", (table.id, _counter_value(first)))]


def raise_auto_increment(table: Table, least: int, before: Table | None = None) -> list[ScriptLine]:
    """Set the next value to `least`, but no lower than one more than the largest in use, nor than that of `before`."""
    column = table.auto_column
    if column is None:
        return []
    largest = (
        f"SELECT min(CAST(coalesce(max({column.physical}), 0) AS INTEGER), {INT64_MAX - 1}) + 1 FROM {table.physical} "
        f"WHERE typeof({column.physical}) IN ('integer', 'real')"
    )
    kept = "SELECT coalesce(max(next), 1) FROM auto_increment WHERE table_id = ?"
    return [
        (
            f"INSERT OR REPLACE INTO auto_increment(table_id, next) VALUES (?, max(?, ({largest}), ({kept})))",
            (table.id, _counter_value(least), before.id if before is not None else 0),
        )
    ]


def drop_table(table: Table) -> list[ScriptLine]:
    script: list[ScriptLine] = [(f"DROP TABLE {table.physical}", ())]
    for index in table.indexes:
        if index.kind in _KEPT_BY_TRIGGERS and index.physical:
            script += fulltext_keys.drop_words(index)
    if table.auto_column is not None:
        script.append(("DELETE FROM auto_increment WHERE table_id = ?", (table.id,)))
    return script


def create_whole(table: Table, context: DdlContext, first: int = 1) -> list[ScriptLine]:
    """Return the statements that create a table, its indexes and its AUTO_INCREMENT counter, but not its foreign keys."""
    return [create_table(table, context), *create_indexes(table), *start_auto_increment(table, first)]


def add_column(table: Table, column: Column, value: Stored, context: DdlContext) -> ScriptLine:
    """Build ALTER TABLE … ADD COLUMN, with `value` as the value of existing rows."""
    checks = [check for check in table.checks if check.column and check.column.lower() == column.name.lower()]
    text = column_text(table, column, context, checks)
    if value is not None:
        text += f" DEFAULT {sqlite_literal(value)}"
    return f"ALTER TABLE {table.physical} ADD COLUMN {text}", ()
