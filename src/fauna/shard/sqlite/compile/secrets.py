"""SQLite text for expressions on ENCRYPTED columns. Reading and writing them is in `catalog.sqlite.encrypted_columns`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite.columns import collate_clause
from fauna.catalog.sqlite.encrypted_columns import decrypted, referred
from fauna.ir.expressions import ColumnRef, Typed
from fauna.ir.operations import Among, Comparison, Operation
from fauna.shard.sqlite.compile.conditions import COMPARISONS
from fauna.sqltypes import CHARS

_EQUALITIES: Final = ("=", "<=>", "<>")


def known(table: Table, column: Column, source: str) -> str:
    """Write the decrypted value for a row policy, which is evaluated for every reader."""
    return decrypted(table, column, source) + collate_clause(column.sql_type)


def searched(operation: Operation, args: Sequence[Typed]) -> ColumnRef | None:
    """Return the DETERMINISTIC column that the operation searches by its own collation without needing its plaintext, if any."""
    if isinstance(operation, Comparison):
        collation, candidates = operation.collation, args if operation.operator in _EQUALITIES else ()
    elif isinstance(operation, Among) and len(operation.collations) == 1:
        collation, candidates = operation.collations[0], args[:1]
    else:
        return None
    collation = collation or args[0].type.collation
    for each in candidates:
        if isinstance(each, ColumnRef) and _place(each) is not None:
            return each if each.type.kind not in CHARS or each.type.collation == collation else None
    return None


def by_column(operation: Operation) -> Operation:
    """Return the operation with the collation of ciphertext."""
    if isinstance(operation, Comparison):
        return replace(operation, collation="")
    return replace(operation, collations=("",)) if isinstance(operation, Among) else operation


def referring(operation: Operation, args: Sequence[Typed]) -> str | None:
    """Write a comparison of two DETERMINISTIC columns without decrypting. Equality is stated both ways, so either index can
    serve.
    """
    if not isinstance(operation, Comparison) or operation.operator not in _EQUALITIES or operation.collation:
        return None
    left, right = args
    if not isinstance(left, ColumnRef) or not isinstance(right, ColumnRef):
        return None
    here, there = _place(left), _place(right)
    if here is None or there is None:
        return None
    mine, other = _text(left), _text(right)
    compared = f"({mine} {COMPARISONS[operation.operator]} {referred(there, other, here)})"
    alike = left.type.collation == right.type.collation
    if operation.operator != "=" or not alike or here[0].secret_name(here[1]) == there[0].secret_name(there[1]):
        return compared
    return f"({compared} AND {other} = {referred(here, mine, there)})"


def _place(column: ColumnRef) -> tuple[Table, Column] | None:
    """Return the table and definition of a DETERMINISTIC column, or None for any other."""
    if column.table is None or column.column is None or not column.column.is_deterministic:
        return None
    return column.table, column.column


def _text(column: ColumnRef) -> str:
    return f"{column.source}.{column.physical}" if column.source else column.physical
