"""SQLite text for a table's past rows: a subquery on its version tables."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fauna.catalog.literals import sqlite_literal
from fauna.catalog.schema import Column
from fauna.catalog.sqlite.columns import collate_clause
from fauna.catalog.sqlite.row_versions import AS_OF, ROW_END, ROW_START, SCHEMA
from fauna.ir.expressions import ColumnRef, Const, PastRows, PastVersions, SessionValue, TableSource, Typed

_VALID: Final = {
    "AS OF": f" WHERE {AS_OF} = {{0}}",
    "BETWEEN": f" WHERE {ROW_START} <= {{1}} AND {ROW_END} > {{0}} AND {{0}} <= {{1}}",
    "FROM": f" WHERE {ROW_START} < {{1}} AND {ROW_END} > {{0}} AND {{0}} < {{1}}",
    "ALL": "",
}


def past_rows(
    source: TableSource, past: PastRows, place: Callable[[SessionValue], str], expression: Callable[[Typed], str]
) -> str:
    """Write the subquery. `place` returns the parameter for a value, and `expression` the text of an expression on its
    columns.
    """
    valid = _VALID[past.kind].format(*[place(time) for time in past.times])
    if not past.versions:
        names = [column.physical for column in source.table.columns]
        return f"SELECT {', '.join(f'NULL AS {name}' for name in (*names, '_rowid_'))} WHERE 0"
    return " UNION ALL ".join([_versions(each, source.alias, valid, expression) for each in past.versions])


def _versions(versions: PastVersions, alias: str, valid: str, expression: Callable[[Typed], str]) -> str:
    columns = [_column(column, value, expression) for column, value in versions.columns]
    return f"SELECT {', '.join(columns)}, {versions.rowid} AS _rowid_ FROM {SCHEMA}.{versions.table} AS {alias}{valid}"


def _column(column: Column, value: Typed, expression: Callable[[Typed], str]) -> str:
    text = sqlite_literal(value.value) if isinstance(value, Const) else expression(value)
    if not isinstance(value, ColumnRef):
        text += collate_clause(column.sql_type)
    return f"{text} AS {column.physical}" if text != column.physical else text
