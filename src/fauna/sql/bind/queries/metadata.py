"""Result column metadata for the client."""

from __future__ import annotations

from typing import Final

from fauna.ir.expressions import ColumnRef, Op, OutputColumn, Typed
from fauna.sql.bind.expressions.forms import output_form, plain_form
from fauna.sql.bind.table_columns import TableColumns, table_columns
from fauna.sqltypes import ResultColumn

NAME_LENGTH_MAX: Final = 255
"""The maximum length of a column name; an expression without an alias is named by its text."""
_NO_KEY: Final = (False, False, False)
_NOT_SHOWN: Final = "".join(map(chr, range(33)))


def result_columns(outputs: tuple[OutputColumn, ...]) -> tuple[ResultColumn, ...]:
    columns: list[ResultColumn] = []
    known: TableColumns | None = None
    for output in outputs:
        node = output.expr
        if type(node) is not ColumnRef or node.table is None or node.column is None or output.form or node.form:
            columns.append(result_column(output))
            continue
        if known is None or known.table is not node.table:
            known = table_columns(node.table)
        key = node.column.number, output.name, node.source_name, node.nullable
        found = known.results.get(key)
        if found is None or found.sql_type is not node.type:
            found = known.results.put(key, result_column(output))
        columns.append(found)
    return tuple(columns)


def result_column(output: OutputColumn) -> ResultColumn:
    """Return the metadata of one output; columns of base tables carry their origin and key flags."""
    column = _origin(output.expr)
    expr, form = output.expr, plain_form(output_form(output))
    name = output.name[:NAME_LENGTH_MAX]
    if name[:1] in _NOT_SHOWN and not _names_table_column(output):
        name = name.lstrip(_NOT_SHOWN)
    if column is None:
        of_temporary = isinstance(expr, Op) and expr.name == "UNION"
        return ResultColumn(name, expr.type, expr.nullable, org_name=name if of_temporary else "", form=form)
    table, base = column.table, column.column
    if table is None or base is None:
        return ResultColumn(name, expr.type, expr.nullable, table=column.source_name, org_name=column.name, form=form)
    primary, unique, multiple = table_columns(table).key_flags.get(base.name.lower(), _NO_KEY)
    return ResultColumn(
        name,
        expr.type,
        expr.nullable,
        table.schema,
        column.source_name,
        table.name,
        base.name,
        primary,
        unique,
        multiple,
        base.auto_increment,
        base.on_update_now,
        not base.has_default and not base.nullable and not base.auto_increment and not base.default_expr,
        form,
    )


def _names_table_column(output: OutputColumn) -> bool:
    """Tell whether an output has a table column's own name. Only aliases and expressions lose their leading spaces."""
    column = _origin(output.expr)
    return column is not None and column.column is not None and column.column.name.lower() == output.name.lower()


def _origin(node: Typed) -> ColumnRef | None:
    if isinstance(node, ColumnRef):
        return node
    if isinstance(node, Op) and node.name in ("TIMESTAMP", "HASHED") and isinstance(node.args[0], ColumnRef):
        return node.args[0]
    return None
