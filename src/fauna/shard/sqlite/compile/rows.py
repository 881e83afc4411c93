"""SQLite text for statements on rows that are identified by rowid or by a key value."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.catalog.literals import chained
from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite.columns import column_collation, equal_key_part, has_null_prefix, key_collation
from fauna.catalog.sqlite.encrypted_columns import assignments, differs, held, looked_for, referred
from fauna.ir import row_statements as r
from fauna.ir.expressions import Typed
from fauna.sqltypes import CHARS

_THOSE = "_rowid_ IN (SELECT value FROM json_each(?1))"


def deciding(sets: Sequence[tuple[Column, Typed]]) -> list[tuple[int, Column, Typed]]:
    """Return the assignments that decide whether a row changes, with their positions: the last explicit one of each column."""
    last = {column.number: (i, column, value) for i, (column, value) in enumerate(sets) if not r.is_on_update(value)}
    return list(last.values())


def update_row(statement: r.UpdateRow) -> str:
    table, sets = statement.table, statement.sets
    tests = chained("OR", [differs(table, column, f"?{i + 2}") for i, column, _ in deciding(sets)])
    settings = assignments(table, {column.physical: f"?{i + 2}" for i, (column, _) in enumerate(sets)})
    changes = f"(um({tests or '0'}) OR fauna_leave('{table.physical}', ?1))"
    return f"UPDATE {table.physical} SET {settings} WHERE _rowid_ = ?1 AND {changes}"


def set_values(statement: r.SetValues) -> str:
    columns = statement.columns
    settings = assignments(statement.table, {column.physical: f"?{i + 1}" for i, column in enumerate(columns)})
    return f"UPDATE {statement.table.physical} SET {settings} WHERE _rowid_ = ?{len(columns) + 1}"


def set_references(statement: r.SetReferences) -> str:
    table, columns = statement.table, statement.columns
    values = [
        referred(source, f"?{i + 2}", (table, column))
        for i, (column, source) in enumerate(zip(columns, statement.sources, strict=True))
    ]
    given = [held(source, f"?{i + 2}") for i, source in enumerate(statement.sources)]
    settings = assignments(table, {column.physical: value for column, value in zip(columns, given, strict=True)})
    names = ", ".join(column.physical + (" COLLATE BINARY" if column.sql_type.kind in CHARS else "") for column in columns)
    places = ", ".join(values)
    return f"UPDATE {statement.table.physical} SET {settings} WHERE _rowid_ = ?1 AND ({names}) IS NOT ({places})"


def delete_row(statement: r.DeleteRow) -> str:
    return f"DELETE FROM {statement.table.physical} WHERE _rowid_ = ?1"


def delete_rows(statement: r.DeleteRows) -> str:
    return f"DELETE FROM {statement.table.physical} WHERE {_THOSE}"


def add_row(statement: r.AddRow) -> str:
    places = ", ".join(f"?{i + 1}" for i in range(len(statement.columns)))
    return f"INSERT INTO {statement.table.physical} ({', '.join(statement.columns)}) VALUES ({places})"


def read_row(statement: r.ReadRow) -> str:
    return f"{_selected(statement.table, statement.columns)} WHERE _rowid_ = ?1"


def read_rows(statement: r.ReadRows) -> str:
    return f"{_selected(statement.table, statement.columns)} WHERE {_THOSE}"


def read_table(statement: r.ReadTable) -> str:
    return _selected(statement.table, statement.columns)


def _selected(table: Table, columns: Sequence[str]) -> str:
    return f"SELECT {', '.join(columns)} FROM {table.physical}"


def read_key(statement: r.ReadKey) -> str:
    """The row with exactly the given text comes first: on a cluster, MariaDB may tell apart prefixes that are equal here."""
    table, tests, inexact = statement.table, [], []
    for i, part in enumerate(statement.key.parts, 1):
        column = table.by_name[part.column.lower()]
        cut = f"substr({{}}, 1, {part.length})" if part.length is not None else "{}"
        value = looked_for(table, column, cut.format(f"?{i}"))
        if has_null_prefix(column, part.length):
            tests.append(equal_key_part(column, part.length, column.physical, f"?{i}"))
        else:
            tests.append(
                f"{cut.format(column.physical)} = {value}{key_collation(table, column, on_cluster=statement.on_cluster)}"
            )
        if part.length is not None and column.sql_type.kind in CHARS:
            inexact.append(f"{column.physical} IS NOT ?{i} COLLATE BINARY")
    order = f" ORDER BY {', '.join(inexact)}" if inexact else ""
    return f"SELECT _rowid_ FROM {table.physical} WHERE {' AND '.join(tests)}{order}"


def read_equal(statement: r.ReadEqual) -> str:
    from fauna.catalog.foreign_keys import search_value

    table = statement.table
    tests = [
        f"{column.physical} = {search_value(source, f'?{i + 1}', (table, column))}{column_collation(column)}"
        for i, (column, source) in enumerate(zip(statement.columns, statement.sources, strict=True))
    ]
    return f"SELECT _rowid_ FROM {table.physical} WHERE {' AND '.join(tests)}"


def read_other(statement: r.ReadOther) -> str:
    table = statement.table
    values = [looked_for(table, column, f"?{i + 2}") for i, column in enumerate(statement.columns)]
    tests = " AND ".join(f"{column.physical} = {value}" for column, value in zip(statement.columns, values, strict=True))
    return f"SELECT 1 FROM {table.physical} WHERE {tests} AND _rowid_ <> ?1"


# ── REPLACE ──────────────────────────────────────────────────────────────────────────────────────────────────────


def delete_duplicates(statement: r.DeleteDuplicates) -> str:
    table = statement.table
    delete = f"DELETE FROM {table.physical} AS a0 WHERE ({_same_key(statement)}){if_long(table, 'a0')}"
    return f"{delete} RETURNING {_identical(statement)}" if statement.compares else delete


def read_identical(statement: r.ReadIdentical) -> str:
    delete = statement.delete
    return f"SELECT {_identical(delete)} FROM {delete.table.physical} AS a0 WHERE {_same_key(delete)}"


def _identical(statement: r.DeleteDuplicates) -> str:
    table = statement.table
    return chained("AND", [f"NOT {differs(table, column, f'?{i + 1}')}" for i, column in enumerate(statement.given)])


def _same_key(statement: r.DeleteDuplicates) -> str:
    tests, table = [], statement.table
    for key in statement.keys:
        parts = []
        for part in key.parts:
            column = table.by_name[part.column.lower()]
            left, place = f"a0.{column.physical}", looked_for(table, column, f"?{statement.given.index(column) + 1}")
            parts.append(equal_key_part(column, part.length, left, place))
        tests.append("(" + " AND ".join(parts) + ")")
    return " OR ".join(tests)


# ── rows that are long ───────────────────────────────────────────────────────────────────────────────────────────

_LONG_BYTES = 1 << 20


def if_long(table: Table, alias: str) -> str:
    """Return an always-true condition that calls `fauna_long()` for a row that is slow to write, or "" if the table has
    none.

    The condition reads only the lengths of values.
    """
    long = [column for column in table.columns if _may_be_long(column)]
    sizes = chained("+", [f"ifnull(octet_length({alias}.{column.physical}), 0)" for column in long])
    return f" AND ({sizes} < {_LONG_BYTES} OR fauna_long())" if sizes else ""


def _may_be_long(column: Column) -> bool:
    return column.sql_type.length >= _LONG_BYTES and not column.generated
