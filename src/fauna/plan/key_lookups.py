"""The searches of the row statements that look rows up by a key.  Their parameters are the key's values."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fauna.catalog.schema import Column, Index, Table
from fauna.ir import operations as o
from fauna.ir import row_statements as r
from fauna.ir.dialect import Dialect
from fauna.ir.expressions import ColumnRef, Op, Slot, Typed
from fauna.plan.row_conditions import compared, term_of
from fauna.plan.searches import key_search
from fauna.shard.searches import Search
from fauna.sqltypes import BOOL_TYPE, CHARS

KeyStatement = r.ReadKey | r.ReadEqual | r.DeleteDuplicates


def lookup_searches(dialect: Dialect, statement: KeyStatement) -> tuple[Search, ...]:
    """Return one search for each key that the statement looks up."""
    table = statement.table
    if isinstance(statement, r.ReadEqual):
        values = _values(statement.columns)
        tests = [_referring(table, *each) for each in zip(statement.columns, statement.sources, values, strict=True)]
        return (_search(dialect, table, list(zip(statement.columns, tests, strict=True)), values, statement.columns),)
    keys: tuple[Index, ...]
    if isinstance(statement, r.ReadKey):
        given, keys, compares = _columns(table, statement.key), (statement.key,), False
    else:
        given, keys, compares = statement.given, statement.keys, statement.compares
    values, found = _values(given), []
    for key in keys:
        columns = _columns(table, key)
        tests = [_equal(table, c, part.length, values[given.index(c)]) for c, part in zip(columns, key.parts, strict=True)]
        search = _search(dialect, table, list(zip(columns, tests, strict=True)), values, given if compares else columns)
        if any(column.generated and not column.stored for column in columns):
            search = replace(search, virtual_key=(key.physical, tuple(map(given.index, columns))))
        found.append(search)
    return tuple(found)


def _search(
    dialect: Dialect, table: Table, tests: Sequence[tuple[Column, Typed]], values: Sequence[Slot], used: Sequence[Column]
) -> Search:
    terms = [term_of(test, lambda node: node) for column, test in tests if column.stored or not column.generated]
    uses = ["_rowid_", *[column.physical for column in used]]
    return key_search(dialect, table, [term for term in terms if term is not None], values, uses)


def _columns(table: Table, key: Index) -> tuple[Column, ...]:
    return tuple([table.by_name[part.column.lower()] for part in key.parts])


def _values(columns: Sequence[Column]) -> list[Slot]:
    return [Slot(column.sql_type, True, place) for place, column in enumerate(columns)]


def _node(table: Table, column: Column) -> ColumnRef:
    return ColumnRef(column.sql_type, True, "s0", column.physical, column.name, table=table, column=column)


def _equal(table: Table, column: Column, length: int | None, value: Slot) -> Typed:
    if length is None:
        return compared(_node(table, column), "=", value)
    prefix = o.CallbackFunction("substr", (1, length))
    prefixes = [Op(each.type, True, "PREFIX", (each,), prefix) for each in (_node(table, column), value)]
    if column.sql_type.kind in CHARS:
        return Op(BOOL_TYPE, True, "=", tuple(prefixes), o.Comparison("=", column.sql_type.collation))
    return compared(prefixes[0], "<=>", prefixes[1])  # the prefix of an empty byte string is NULL


def _referring(table: Table, column: Column, source: tuple[Table, Column], value: Slot) -> Typed:
    """Return the test for a value as `source` stores it."""
    if source[1].is_encrypted:
        names = source[0].secret_name(source[1]), table.secret_name(column)
        return compared(_node(table, column), "=", Op(value.type, True, "REFER", (value,), o.CallbackFunction("refer_", names)))
    return compared(_node(table, column), "=", value)
