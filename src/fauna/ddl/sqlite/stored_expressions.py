"""SQLite expressions that convert a value for a column in a table definition or a table copy."""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog.expressions import with_sequences_in
from fauna.catalog.literals import sqlite_literal
from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite.encrypted_columns import json_check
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
    for_column = context.compile_for_column
    sql, source = context.compile_expression(table, expr) if for_column is None else for_column(table, expr, column)
    if column.sql_type.kind is not Kind.TIMESTAMP:
        return context.store_expression(source, column.sql_type, sql, column.name)
    zone = table.time_zone if column.generated else ""
    return stored_value(replace(context, time_zone=zone or context.time_zone), source, sql, column)


def with_time_zone(context: DdlContext, table: Table) -> Table:
    """Return the table with the zone in which its expressions convert TIMESTAMPs: its own, or else the session's.

    The zone is recorded only while an expression depends on it, and never on a cluster, where MariaDB computes the values."""
    if context.on_cluster or not _depends_on_zone(context, table):
        return replace(table, time_zone="") if table.time_zone else table
    return replace(table, time_zone=table.time_zone or context.time_zone)


def _depends_on_zone(context: DdlContext, table: Table) -> bool:
    in_utc, elsewhere = (compiled_expressions(context, replace(table, time_zone=zone)) for zone in ("UTC", "+01:00"))
    return in_utc != elsewhere


def compiled_expressions(context: DdlContext, table: Table) -> list[str]:
    """Return the SQL of the table's generated columns and checks."""
    checks = [context.parse_expression(check.text) for check in table.checks if check.text != json_check(check.column)]
    generated = [stored_expression(context, table, column.generated, column) for column in table.columns if column.generated]
    return generated + [context.compile_expression(table, check)[0] for check in checks]
