"""Result column metadata for the client."""

from __future__ import annotations

from typing import Final

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import ColumnRef, Op, OutputColumn, Typed
from fauna.sql.bind.expressions.forms import output_form, plain_form
from fauna.sqltypes import ResultColumn

NAME_LENGTH_MAX: Final = 255
"""The maximum length of a column name; an expression without an alias is named by its text."""
_NOT_SHOWN: Final = "".join(map(chr, range(33)))


def result_columns(outputs: tuple[OutputColumn, ...]) -> tuple[ResultColumn, ...]:
    return tuple(result_column(o) for o in outputs)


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
    primary, unique, multiple = key_flags(table, base)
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


def key_flags(table: Table, column: Column) -> tuple[bool, bool, bool]:
    """Return the PRI_KEY, UNIQUE_KEY and MULTIPLE_KEY flags of a column."""
    primary = unique = multiple = False
    name = column.name.lower()
    for index in table.indexes:
        names = [p.column.lower() for p in index.parts]
        if name not in names:
            continue
        if index.kind == "PRIMARY":
            primary = True
        elif index.kind == "UNIQUE" and len(names) == 1:
            unique = True
        elif names[0] == name:
            multiple = True
    return primary, unique, multiple
