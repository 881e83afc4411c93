"""SQLite expressions that convert a value for a column in a table definition or a table copy."""

from __future__ import annotations

from fauna.catalog.expressions import with_sequences_in
from fauna.catalog.literals import sqlite_literal
from fauna.catalog.schema import Column, Table
from fauna.ddl.planned import DdlContext
from fauna.sqltypes import Kind, SqlType


def stored_value(context: DdlContext, source: SqlType, sql: str, column: Column) -> str:
    """Convert a value as an assignment to `column` does.  A TIMESTAMP is in UTC on both sides; other types are local times."""
    was_instant, is_instant = source.kind is Kind.TIMESTAMP, column.sql_type.kind is Kind.TIMESTAMP
    zone = sqlite_literal(context.time_zone)
    if was_instant and not is_instant and context.time_zone != "UTC":
        sql = f"tsl({sql}, {zone}, {source.scale})"
    sql = context.store_expression(source, column.sql_type, sql, column.name)
    return f"instant_({sql}, {zone}, '', '', {sqlite_literal(column.name)})" if is_instant and not was_instant else sql


def stored_expression(context: DdlContext, table: Table, text: str, column: Column) -> str:
    """Compile a generated column's or a default's expression to the column's stored value."""
    expr = with_sequences_in(context.parse_expression(text), table.schema)
    if not column.generated and context.compile_default is not None:
        sql, source = context.compile_default(table, expr, column.sql_type.kind is Kind.TIMESTAMP)
        if column.sql_type.kind is Kind.TIMESTAMP:
            return stored_value(context, source, sql, column)
        return context.store_expression(source, column.sql_type, sql, column.name)
    if column.sql_type.kind is Kind.TIMESTAMP and context.compile_instant is not None:
        sql, source = context.compile_instant(table, expr)
        return stored_value(context, source, sql, column)
    compiled = context.compile_key_part if column.is_functional else None
    sql, source = (compiled or context.compile_expression)(table, expr)
    return context.store_expression(source, column.sql_type, sql, column.name)
