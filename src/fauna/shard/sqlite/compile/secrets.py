"""What expressions make of ENCRYPTED columns; `catalog.sqlite.encrypted_columns` has what is written and read."""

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
    """The same for a row policy, which is asked of whoever reads."""
    return decrypted(table, column, source) + collate_clause(column.sql_type)


def searched(operation: Operation, args: Sequence[Typed]) -> ColumnRef | None:
    """The DETERMINISTIC column, if the operation looks for values of one, by the column's own collation, and does not need to
    know them."""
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
    """The same operation, where what is compared has the collation of ciphertext."""
    if isinstance(operation, Comparison):
        return replace(operation, collation="")
    return replace(operation, collations=("",)) if isinstance(operation, Among) else operation


def referring(operation: Operation, args: Sequence[Typed]) -> str | None:
    """A comparison of two DETERMINISTIC columns, which needs neither's value.  That they are equal is said both ways, so that the
    index of either serves."""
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
    """Of a DETERMINISTIC column."""
    if column.table is None or column.column is None or not column.column.is_deterministic:
        return None
    return column.table, column.column


def _text(column: ColumnRef) -> str:
    return f"{column.source}.{column.physical}" if column.source else column.physical
