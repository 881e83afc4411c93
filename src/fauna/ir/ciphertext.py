"""Comparisons that an engine evaluates on the ciphertext of DETERMINISTIC columns, without decrypting or masking them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import ColumnRef, Typed
from fauna.ir.operations import Among, Comparison, Operation
from fauna.sqltypes import CHARS

_EQUALITIES: Final = ("=", "<=>", "<>")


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
        if isinstance(each, ColumnRef) and deterministic_column(each) is not None:
            return each if each.type.kind not in CHARS or each.type.collation == collation else None
    return None


def compares_two_columns(operation: Operation, args: Sequence[Typed]) -> bool:
    """Return whether the operation is an equality test of two DETERMINISTIC columns."""
    if not isinstance(operation, Comparison) or operation.operator not in _EQUALITIES or operation.collation:
        return False
    return all(deterministic_column(each) is not None for each in args)


def deterministic_column(node: Typed) -> tuple[Table, Column] | None:
    """Return the table and definition of a DETERMINISTIC column, or None for any other expression."""
    if not isinstance(node, ColumnRef) or node.table is None or node.column is None or not node.column.is_deterministic:
        return None
    return node.table, node.column
