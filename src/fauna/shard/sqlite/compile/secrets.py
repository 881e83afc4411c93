"""SQLite text for expressions on ENCRYPTED columns. Reading and writing them is in `catalog.sqlite.encrypted_columns`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite.columns import collate_clause, column_collation
from fauna.catalog.sqlite.encrypted_columns import decrypted, referred
from fauna.ir.ciphertext import compares_two_columns, deterministic_column
from fauna.ir.expressions import ColumnRef, Typed
from fauna.ir.operations import Among, Comparison, Operation
from fauna.shard.sqlite.compile.conditions import COMPARISONS


def known(table: Table, column: Column, source: str) -> str:
    """Write the decrypted value for a row policy, which is evaluated for every reader."""
    return decrypted(table, column, source) + collate_clause(column.sql_type)


def by_column(operation: Operation) -> Operation:
    """Return the operation with the collation of ciphertext."""
    if isinstance(operation, Comparison):
        return replace(operation, collation="")
    return replace(operation, collations=("",)) if isinstance(operation, Among) else operation


def referring(operation: Operation, args: Sequence[Typed]) -> str | None:
    """Write a comparison of two DETERMINISTIC columns without decrypting. Equality is stated both ways, so either index can
    serve.
    """
    if not compares_two_columns(operation, args):
        return None
    left, right = args
    here, there = deterministic_column(left), deterministic_column(right)
    assert isinstance(operation, Comparison) and isinstance(left, ColumnRef) and isinstance(right, ColumnRef) and here and there
    mine, other = ciphertext(left), ciphertext(right)
    compared = f"({mine} {COMPARISONS[operation.operator]} {referred(there, other, here)})"
    alike = left.type.collation == right.type.collation
    if operation.operator != "=" or not alike or here[0].secret_name(here[1]) == there[0].secret_name(there[1]):
        return compared
    return f"({compared} AND {other} = {referred(here, mine, there)})"


def ciphertext(column: ColumnRef) -> str:
    """Write the stored form of a DETERMINISTIC column.  A value that is in no table needs the column's collation spelled out."""
    text = f"{column.source}.{column.physical}" if column.source else column.physical
    return text + column_collation(column.column) if column.unwritten and column.column is not None else text
