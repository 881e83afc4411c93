"""The columns that a statement's WHERE equates with parameters, by which it can name a row that is not committed yet."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import DIRECT_MAX, BoundSelect, ColumnRef, Op, ParamSource, SessionValue, Slot, Typed
from fauna.ir.operations import AND, Comparison
from fauna.ir.statements import Matching, Statement
from fauna.shard.shard import FixedColumns


def fixed_columns(statement: Statement, sources: Sequence[ParamSource]) -> tuple[FixedColumns, ...]:
    """Return the fixed columns of each table in a query that has a unique key on them. sources: its parameters."""
    if not isinstance(statement, (BoundSelect, Matching)) or len(sources) > DIRECT_MAX:
        return ()
    found: dict[str, FixedColumns] = {}
    for column, value in _equalities(statement.where):
        table = column.table
        if table is not None and column.column is not None and _is_in_unique_key(table, column.column) and value in sources:
            found.setdefault(column.source, FixedColumns(table.physical, {})).params[column.physical] = sources.index(value)
    return tuple(found.values())


def _is_in_unique_key(table: Table, column: Column) -> bool:
    names = [part.column.lower() for index in table.indexes if index.unique for part in index.parts]
    return column is not table.rowid_column and column.name.lower() in names


def _equalities(node: Typed | None) -> Iterator[tuple[ColumnRef, Slot | SessionValue]]:
    if not isinstance(node, Op):
        return
    if node.operation == AND:
        for term in node.args:
            yield from _equalities(term)
    elif isinstance(node.operation, Comparison) and node.operation.operator in ("=", "<=>") and len(node.args) == 2:
        for column, value in (node.args, node.args[::-1]):
            if isinstance(column, ColumnRef) and isinstance(value, (Slot, SessionValue)):
                yield column, value
