"""Binding of queries about one row that is being written (`RowQuery`)."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import (
    BoundSelect,
    ColumnRef,
    DerivedSource,
    Op,
    OutputColumn,
    SessionValue,
    Source,
    TableSource,
    Typed,
    all_of,
)
from fauna.ir.operations import EQUAL, PLAIN, Case
from fauna.plan.context import ROW_VALUE
from fauna.plan.writing import RowQuery
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.operators import is_test
from fauna.sql.bind.security.new_rows import as_column, columns_of, of_derived
from fauna.sql.bind.writes.target_rows import rowid_of
from fauna.sql.distribute.query import distribute
from fauna.sqltypes import BOOL_TYPE, SqlType


def row_value(sql_type: SqlType, index: int) -> SessionValue:
    """Return the parameter for a value of the row that is being written."""
    return SessionValue(sql_type, True, f"{ROW_VALUE}{index}")


def generated_query(context: BindContext, table: Table, written: Sequence[Column]) -> RowQuery:
    """Plan the query for the generated columns of a row that has the values of `written`."""
    alias = context.new_alias()
    row = BoundSelect(tuple([OutputColumn("", f"k{i}", row_value(column.sql_type, i)) for i, column in enumerate(written)]))
    given = [(c, as_column(of_derived(output, alias), table, c)) for c, output in zip(written, row.outputs, strict=True)]
    values = [value for name, value in columns_of(context, table, given) if table.by_name[name.lower()].generated]
    select = BoundSelect(tuple([OutputColumn("", f"k{i}", value) for i, value in enumerate(values)]), DerivedSource(row, alias))
    return RowQuery(context.compiler.statement(select), None)


def if_present(alias: str, value: Typed) -> Typed:
    """Return `value` where an outer join has a row of the table with that alias, and NULL elsewhere."""
    return Op(value.type, True, "CASE", (is_test(rowid_of(alias), "NULL", True), value), Case())


def is_row(row: TableSource, index: int, *, null_safe: bool = False) -> Typed:
    """Return the condition that a table's rowid equals the `row_value` at `index`."""
    rowid, column = rowid_of(row.alias), row.table.rowid_column
    if column is not None:  # by its own name it routes the query to one shard
        rowid = ColumnRef(column.sql_type, null_safe, row.alias, column.physical, column.name, row.name, row.table, column)
    operands = rowid, row_value(rowid.type, index)
    return Op(BOOL_TYPE, False, "<=>", operands, PLAIN["<=>"]) if null_safe else Op(BOOL_TYPE, True, "=", operands, EQUAL)


def row_query(
    context: BindContext, row: TableSource, values: Sequence[Typed], source: Source | None = None, where: Sequence[Typed] = ()
) -> RowQuery:
    """Plan the query that selects `values` for one row of `row`, which is given by its rowid.  source: a join that has `row`."""
    outputs = tuple([OutputColumn("", f"k{number}", value) for number, value in enumerate(values, 1)])
    select = BoundSelect(outputs, source or row, all_of([is_row(row, -1), *where]))
    return RowQuery(context.compiler.statement(select), distribute(context, select))
