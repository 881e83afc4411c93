"""DEFAULT in writes: defaults that name other columns of the row, and assignments to generated columns."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from fauna.catalog.schema import Column, Table
from fauna.errors import error
from fauna.ir.expressions import BoundSelect, ColumnRef, DerivedSource, Typed
from fauna.parser import ast
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.dispatch import default_value, reads_row
from fauna.sql.bind.expressions.instants import in_session_zone
from fauna.sql.bind.security.new_rows import Given, as_column, columns_of, of_derived


def is_strict(context: BindContext, *, ignore: bool) -> bool:
    return bool({"STRICT_TRANS_TABLES", "STRICT_ALL_TABLES"} & context.scope.sql_mode) and not ignore


def must_be_default(context: BindContext, table: Table, column: Column, value: ast.Expr, *, ignore: bool) -> None:
    """Raise or warn with 1906 unless a generated column is given DEFAULT or NULL."""
    if isinstance(value, ast.DefaultValue) and value.column is None:
        return
    if isinstance(value, ast.Literal) and value.kind is ast.LiteralKind.NULL:
        return
    if is_strict(context, ignore=ignore):
        raise error("GENERATED_COLUMN_NON_DEFAULT", column.name, table.name)
    context.notes.append(("GENERATED_COLUMN_NON_DEFAULT", column.name, table.name))


def default_in_row(context: BindContext, table: Table, column: Column, row: Given) -> Typed | None:
    """Return the column's default in a row with these stored values; None if it has none."""
    if not reads_row(context, column):
        return default_value(context, table, column)
    columns = [
        (name, node if isinstance(node, ColumnRef) else in_session_zone(context, node))
        for name, node in columns_of(context, table, row)
    ]
    # The table's definition names these columns, not the statement: they need no privilege.
    return default_value(replace(context, needed=context.needed.apart()), table, column, columns)


def with_row_defaults(
    context: BindContext, table: Table, written: Sequence[Column], row: BoundSelect, pending: Collection[Column], *, first: int
) -> BoundSelect:
    """Return `row` with the defaults of the `pending` columns.  From output `first` on, `row` has the values of `written`.

    Each default reads a materialized row, so that the values which it names are computed only once."""
    for column in table.columns:
        if column in pending:
            alias = context.new_alias()
            outputs = [replace(output, expr=of_derived(output, alias)) for output in row.outputs]
            given = [(each, as_column(output.expr, table, each)) for each, output in zip(written, outputs[first:], strict=False)]
            value = default_in_row(context, table, column, given)
            assert value is not None
            position = first + written.index(column)
            outputs[position] = replace(outputs[position], expr=value)
            row = BoundSelect(tuple(outputs), DerivedSource(row, alias, materialized=True))
    return row
