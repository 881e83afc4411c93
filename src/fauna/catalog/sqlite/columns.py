"""The SQLite storage class and collation of a column, and the hidden row id (`ddl.sqlite.tables` creates the tables)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.mariadb import compared_on_server
from fauna.catalog.schema import Column, Table
from fauna.sqltypes import BYTES, CHARS, FLOATS, Kind, SqlType

ROWID: Final = "_rowid"
SAME_SECRET: Final = "same_secret"
"""The collation of encrypted texts, see `access.secrets.value_ciphers.equal_part`."""


def storage_class(sql_type: SqlType) -> str:
    """Return the STRICT column type that holds a type's stored values."""
    kind = sql_type.kind
    if sql_type.is_big_unsigned:
        return "ANY"
    if kind is Kind.DECIMAL:
        return "BLOB" if sql_type.wide else "INTEGER"
    if kind in FLOATS:
        return "REAL"
    if kind in CHARS or kind in (Kind.DATE, Kind.DATETIME, Kind.TIMESTAMP):
        return "TEXT"
    return "BLOB" if kind in BYTES else "INTEGER"


def column_class(column: Column) -> str:
    """Return the STRICT column type of a column, which may be encrypted."""
    if column.is_folded:
        return "TEXT"
    return "BLOB" if column.is_encrypted else storage_class(column.sql_type)


def column_collation(column: Column) -> str:
    """Return the ` COLLATE x` clause of a text column."""
    if column.is_folded:
        return f" COLLATE {SAME_SECRET}"
    return "" if column.is_encrypted else collate_clause(column.sql_type)


def key_collation(table: Table, column: Column, *, on_cluster: bool) -> str:
    """Return the ` COLLATE x` clause under which a unique key refuses equal values."""
    clause = column_collation(column)
    is_on_server = on_cluster and not table.temporary and not column.secret
    return f" COLLATE {compared_on_server(column.sql_type.collation)}" if clause and is_on_server else clause


def key_part_text(column: Column, length: int | None, value: str = "") -> str:
    """Return the expression that a key compares: the column, or `value` in its place, cut to a prefix of `length`."""
    value = value or column.physical
    return value if length is None else f"substr({value}, 1, {length}){column_collation(column)}"


def has_null_prefix(column: Column, length: int | None) -> bool:
    """Tell whether `key_part_text` is NULL for an empty value, as SQLite's substr() is for a BLOB."""
    return length is not None and column.sql_type.kind not in CHARS


def equal_key_part(column: Column, length: int | None, left: str, right: str) -> str:
    """Return the condition that two values of a column are equal in a key, and not NULL."""
    first, second = key_part_text(column, length, left), key_part_text(column, length, right)
    if has_null_prefix(column, length):
        return f"{first} IS {second} AND {left} IS NOT NULL AND {right} IS NOT NULL"
    return f"{first} = {second}"


def collate_clause(sql_type: SqlType) -> str:
    return f" COLLATE {sql_type.collation}" if sql_type.kind in CHARS and sql_type.collation else ""


def update_event(columns: Sequence[Column]) -> str:
    """Return the trigger event for a change of these columns. UPDATE OF covers only the columns that a statement assigns."""
    if any(column.generated for column in columns):
        return "UPDATE"
    return f"UPDATE OF {', '.join([column.physical for column in columns])}"
