"""The columns that a statement's WHERE equates with constants, by which it can name a row that is not committed yet."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from fauna.catalog.schema import Column, Table
from fauna.ir.dialect import Dialect
from fauna.ir.expressions import (
    DIRECT_MAX,
    BoundSelect,
    ColumnRef,
    Op,
    ParamSource,
    SessionValue,
    Slot,
    Typed,
    is_fixed,
)
from fauna.ir.operations import AND, CallbackFunction, Comparison
from fauna.ir.statements import Computed, Matching, Statement
from fauna.shard.shard import FixedColumns


def fixed_columns(dialect: Dialect, statement: Statement, sources: Sequence[ParamSource]) -> tuple[FixedColumns, ...]:
    """Return the fixed columns of each table in a query that has a unique key on them. sources: its parameters."""
    if not isinstance(statement, (BoundSelect, Matching)) or len(sources) > DIRECT_MAX:
        return ()
    found: dict[str, FixedColumns] = {}
    for column, value in _equalities(statement.where):
        table, is_parameter = column.table, isinstance(value, (Slot, SessionValue))
        if table is None or column.column is None or not _is_in_unique_key(table, column.column):
            continue
        rowid = table.rowid_column
        if is_parameter and column.column is rowid:  # the statement's read set names that row
            continue
        sql, own = ("", [value]) if is_parameter else dialect.statement(Computed(value))[:2]
        if all(each in sources for each in own):
            places = tuple([sources.index(each) for each in own])
            fixed = found.setdefault(column.source, FixedColumns(table.physical, {}, {}, rowid.physical if rowid else ""))
            if is_parameter:
                fixed.params[column.physical] = places[0]
            else:
                fixed.computed[column.physical] = sql, places
    return tuple(found.values())


def _is_in_unique_key(table: Table, column: Column) -> bool:
    return column.name.lower() in [part.column.lower() for index in table.indexes if index.unique for part in index.parts]


def _equalities(node: Typed | None) -> Iterator[tuple[ColumnRef, Typed]]:
    if not isinstance(node, Op):
        return
    if node.operation == AND:
        for term in node.args:
            yield from _equalities(term)
    elif isinstance(node.operation, Comparison) and len(node.args) == 2:
        is_equality = node.operation.operator in ("=", "<=>")
        for column, value in (node.args, node.args[::-1]):
            if isinstance(column, ColumnRef) and is_fixed(value) and (is_equality or _is_earliest_instant(node, value)):
                yield column, value


def _is_earliest_instant(test: Op, value: Typed) -> bool:
    """Recognize the lower bound that stands for a local time in a zone where it may occur twice.  A row stores that instant."""
    is_bound = isinstance(value, Op) and isinstance(value.operation, CallbackFunction) and value.operation.name == "instant_bound"
    return is_bound and isinstance(test.operation, Comparison) and test.operation.operator == ">="
