"""Translation of SQLite's constraint violation messages to MySQL's names and errors."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, Literal

from fauna.catalog import foreign_keys
from fauna.catalog.literals import plain_text
from fauna.catalog.schema import Catalog, Check, Column, ForeignKey, Index, Table
from fauna.catalog.sqlite.columns import key_part_text
from fauna.catalog.sqlite.encrypted_columns import revealed
from fauna.errors import SqlError, error
from fauna.nodes import immutable
from fauna.sqltypes import Kind, Stored, from_unsigned

_UNIQUE: Final = re.compile(r"UNIQUE constraint failed: (?:index '(i(\d+)_\d+)e?'|(t(\d+)\..*))")
_NOT_NULL: Final = re.compile(r"NOT NULL constraint failed: t(\d+)\.(c\d+)")
_CHECK: Final = re.compile(r"CHECK constraint failed: t(\d+)([#:])(.*)", re.DOTALL)
_NULL: Final = re.compile(r"null:(\d+)\.(c\d+):(\d+)")
_FOREIGN: Final = re.compile(r"fk:(child|parent):(\d+)\.(\d+)")
_PARTITION: Final = re.compile(r"partition:(?:(\d+):(.*)|row)", re.DOTALL)
_QUOTED: Final = re.compile(r"column '(.*)' at row (\d+)", re.DOTALL)
_INCORRECT: Final = re.compile(r"Incorrect (integer|decimal|double|float) value: '(.*)' for column", re.DOTALL)


@immutable
class Violation:
    """A constraint violation.

    kind   'unique', 'null', 'check', 'child' (no parent row), 'parent' (a child row exists) or 'partition'
    index, column, check, foreign_key   the violated object, depending on the kind
    row    the row in which ALTER TABLE found a NULL
    value  the value for which there is no partition
    """

    kind: Literal["unique", "null", "check", "child", "parent", "partition"]
    table: Table
    index: Index | None = None
    column: Column | None = None
    check: Check | None = None
    foreign_key: ForeignKey | None = None
    row: int = 1
    value: str = ""

    def to_error(self, values: Sequence[Stored] = (), *, altering: bool = False) -> SqlError:
        """Return MySQL's error.

        values    the index columns of the offending row, for error 1062
        altering  ALTER TABLE was copying the rows; it reports 1265 where INSERT reports 1048
        """
        if self.index is not None:
            return error("DUP_ENTRY", entry_text(self.table, self.index, values), self.index.name)
        if self.column is not None:
            if altering:
                return error("WARN_DATA_TRUNCATED", self.column.name, self.row)
            return error("BAD_NULL", self.column.name)
        if self.check is not None:
            name = f"{self.table.name}.{self.check.name}" if self.check.column else self.check.name
            return error("CONSTRAINT_FAILED", name, self.table.schema, self.table.name)
        if self.kind == "partition":
            return error("NO_PARTITION_FOR_GIVEN_VALUE", self.value)
        assert self.foreign_key is not None
        condition = "NO_REFERENCED_ROW" if self.kind == "child" else "ROW_IS_REFERENCED"
        problem = error(condition, foreign_keys.constraint_text(self.table, self.foreign_key))
        return foreign_keys.naming(problem, self.table, self.foreign_key)


def explain_violation(catalog: Catalog, message: str) -> Violation | None:
    """Identify the constraint in an SQLITE_CONSTRAINT message; return None for any other message."""
    found = _FOREIGN.search(message)
    if found is not None:
        return _foreign(catalog, "child" if found[1] == "child" else "parent", int(found[2]), int(found[3]))
    found = _PARTITION.search(message)
    if found is not None:
        table = catalog.table_by_id(int(found[1])) if found[1] else None
        if table is None:
            raise error("ROW_DOES_NOT_MATCH_PARTITION")
        return Violation("partition", table, value=found[2])
    found = _NULL.search(message)
    if found is not None:
        table = catalog.table_by_id(int(found[1]))
        column = _column_at(table, found[2]) if table is not None else None
        return Violation("null", table, column=column, row=int(found[3])) if table is not None and column is not None else None
    found = _UNIQUE.search(message)
    if found is not None:
        table = catalog.table_by_id(int(found[2] or found[4]))
        index = _unique_index(table, found[1], found[3]) if table is not None else None
        return Violation("unique", table, index=index) if table is not None and index is not None else None
    found = _NOT_NULL.search(message)
    if found is not None:
        table = catalog.table_by_id(int(found[1]))
        column = _column_at(table, found[2]) if table is not None else None
        return Violation("null", table, column=column) if table is not None and column is not None else None
    found = _CHECK.search(message)
    if found is None:
        return None
    table = catalog.table_by_id(int(found[1]))
    check = _check(table, found[2], found[3]) if table is not None else None
    return Violation("check", table, check=check) if table is not None and check is not None else None


def _foreign(catalog: Catalog, kind: Literal["child", "parent"], table_id: int, number: int) -> Violation | None:
    table = catalog.table_by_id(table_id)
    key = next((key for key in table.foreign_keys if key.number == number), None) if table is not None else None
    return Violation(kind, table, foreign_key=key) if table is not None and key is not None else None


def _column_at(table: Table, physical: str) -> Column | None:
    return next((column for column in table.columns if column.physical == physical), None)


def _unique_index(table: Table, physical: str | None, columns: str | None) -> Index | None:
    if physical is not None:
        return next((index for index in table.indexes if index.physical == physical), None)
    assert columns is not None
    names = [name.partition(".")[2] for name in columns.split(", ")]
    for index in table.indexes:
        if index.unique and [_physical(table, part.column) for part in index.parts] == names:
            return index
    return None


def _physical(table: Table, name: str) -> str:
    column = table.column(name)
    return column.physical if column is not None else ""


def _check(table: Table, mark: str, name: str) -> Check | None:
    if mark == ":":
        column = _column_at(table, name)
        wanted = column.name.lower() if column is not None else None
        return next((check for check in table.checks if check.column and check.column.lower() == wanted), None)
    return next((check for check in table.checks if not check.column and check.name == name), None)


def entry_text(table: Table, index: Index, values: Sequence[Stored]) -> str:
    """Format the key for error 1062: its values, cut to the key's prefixes and joined by '-'."""
    texts = []
    for part, value in zip(index.parts, values, strict=False):
        column = table.column(part.column)
        assert column is not None
        if value is None:
            texts.append("NULL")
        elif column.sql_type.kind is Kind.BIT:
            assert isinstance(value, (int, bytes))
            texts.append(from_unsigned(value).to_bytes((column.sql_type.length + 7) // 8, "big").decode("utf-8", "replace"))
        else:
            text = plain_text(value, column.sql_type)
            texts.append(text[: part.length] if part.length is not None else text)
    return "-".join(texts)


def find_duplicate(table: Table, index: Index) -> str:
    """Return an SQLite query for the key values of one duplicate entry, for use when a unique index cannot be built."""
    parts = [column for part in index.parts if (column := table.column(part.column)) is not None]
    columns = [column.physical for column in parts]
    shown = [revealed(table, column, "") if column.is_encrypted else column.physical for column in parts]
    keys = [key_part_text(column, part.length) for column, part in zip(parts, index.parts, strict=True)]
    present = " AND ".join(f"{name} IS NOT NULL" for name in columns)
    return (
        f"SELECT {', '.join(shown)} FROM {table.physical} WHERE {present} GROUP BY {', '.join(keys)} HAVING count(*) > 1 LIMIT 1"
    )


def duplicate_queries(violation: Violation, before: Catalog) -> list[tuple[str, Violation]]:
    """Return the queries to try in turn for the values of error 1062 after a DDL script failed.

    They read the table as the script left it, then the table it was copied from.  Each query comes with the violation in the
    column types of its table.
    """
    if violation.index is None:
        return []
    queries = [(find_duplicate(violation.table, violation.index), violation)]
    old = before.relation(violation.table.schema, violation.table.name)
    if isinstance(old, Table) and old.id != violation.table.id:
        names = {column.number: column.name for column in old.columns}
        numbers = [violation.table.by_name[part.column.lower()].number for part in violation.index.parts]
        if all(number in names for number in numbers):
            parts = [replace(part, column=names[number]) for part, number in zip(violation.index.parts, numbers, strict=True)]
            index = replace(violation.index, parts=tuple(parts))
            queries.append((find_duplicate(old, index), replace(violation, table=old, index=index)))
    return queries


def altering_error(problem: SqlError) -> SqlError:
    """Convert INSERT's error for a value that does not fit to the one that MariaDB's ALTER TABLE reports."""
    if problem.errno == 1406:
        found = _QUOTED.search(problem.message)
        return error("WARN_DATA_TRUNCATED", found[1], found[2]) if found is not None else problem
    if problem.errno == 1366:
        found = _INCORRECT.search(problem.message)
        return error("TRUNCATED_WRONG_VALUE", found[1].upper(), found[2]) if found is not None else problem
    return problem
