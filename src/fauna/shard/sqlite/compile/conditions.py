"""Comparisons and logic."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.literals import sqlite_literal
from fauna.ir.expressions import ColumnRef, Op, SessionValue, Slot, Typed
from fauna.ir.operations import Among, Between, Comparison, Free, InSubquery, Is, Like, Logic, NotZero, Operation, WithTiesTest
from fauna.nodes import replace
from fauna.shard.sqlite.compile.text import chained, collated
from fauna.sqltypes import CHARS, to_wide

COMPARISONS: Final = {"=": "=", "<=>": "IS", "<>": "<>", "<": "<", "<=": "<=", ">": ">", ">=": ">="}
_COLLATE: Final = " COLLATE "


def with_column_collation(operation: Operation, args: Sequence[Typed], operands: Sequence[str]) -> Operation:
    """Name the collation of a comparison that relies on its column's, if one of the `operands` contains a COLLATE.

    SQLite lets a COLLATE at any depth of an operand, even in the condition of a CASE, override the column's collation."""
    if isinstance(operation, InSubquery):
        return replace(operation, among=_among_by_columns(operation.among, args, operands))
    if isinstance(operation, Among):
        return _among_by_columns(operation, args, operands)
    if isinstance(operation, (Comparison, Between)) and not operation.collation:
        collation = _overridden(args[0], operands)
        return replace(operation, collation=collation) if collation else operation
    return operation


def _among_by_columns(operation: Among, args: Sequence[Typed], operands: Sequence[str]) -> Among:
    named = [collation or _overridden(arg, operands) for collation, arg in zip(operation.collations, args, strict=False)]
    return replace(operation, collations=tuple(named))


def _overridden(node: Typed, operands: Sequence[str]) -> str:
    """Return the collation of a table's text column if an operand may override it, else ""."""
    if not isinstance(node, ColumnRef) or node.table is None or node.type.kind not in CHARS:
        return ""
    return node.type.collation if any(_may_override(operand, node.type.collation) for operand in operands) else ""


def _may_override(operand: str, collation: str) -> bool:
    return _COLLATE in operand and not operand.endswith(_COLLATE + collation)


def planned_once(term: Typed) -> Typed:
    """Name the column's own collation in a WHERE or ON term `column = parameter`.

    SQLite 3.54 estimates such a term from the value of a bare parameter, and so prepares the statement again for each run.
    COLLATE hides the value from that estimate, but not from an index's histogram."""
    if not isinstance(term, Op) or not isinstance(term.operation, Comparison) or term.operation.collation:
        return term
    column, value = term.args
    if term.operation.operator not in ("=", "<=>") or not isinstance(value, (Slot, SessionValue)):
        return term
    if not isinstance(column, ColumnRef) or column.table is None or column.column is None or column.column.secret:
        return term
    collation = column.type.collation if column.type.kind in CHARS else "BINARY"
    return replace(term, operation=replace(term.operation, collation=collation))


def comparison(operation: Comparison, operands: Sequence[str]) -> str:
    left, right = operands
    if _may_override(left, operation.collation):  # a COLLATE on the left wins over one on the right
        left = collated(left, operation.collation)
    return f"({left} {COMPARISONS[operation.operator]} {collated(right, operation.collation)})"


def between(operation: Between, operands: Sequence[str]) -> str:
    value, low, high = operands
    return f"({collated(value, operation.collation)} {'NOT BETWEEN' if operation.negated else 'BETWEEN'} {low} AND {high})"


def among(operation: Among, operands: Sequence[str]) -> str:
    count = len(operation.collations)
    return f"({looked_for(operation, operands)} ({', '.join(operands[count:])}))"


def looked_for(operation: Among, operands: Sequence[str]) -> str:
    """Return the left side of IN: `a COLLATE x IN`, `(a, b) NOT IN`."""
    values = ", ".join([collated(value, collation) for value, collation in zip(operands, operation.collations, strict=False)])
    return f"{f'({values})' if len(operation.collations) > 1 else values} {'NOT IN' if operation.negated else 'IN'}"


def like(operation: Like, operands: Sequence[str]) -> str:
    escape = "" if operation.escaped else ", ''"
    test = f"lk({sqlite_literal(operation.collation)}, {', '.join(operands)}{escape})"
    return f"(NOT {test})" if operation.negated else test


def logic(operation: Logic, operands: Sequence[str]) -> str:
    operator = operation.operator
    if operator == "NOT":
        return f"(NOT {operands[0]})"
    if operator == "XOR":
        return f"(({operands[0]} <> 0) <> ({operands[1]} <> 0))"
    return f"({chained(f' {operator} ', operands)})"


def is_test(operation: Is, operands: Sequence[str]) -> str:
    return f"({operands[0]} IS {'NOT ' if operation.negated else ''}{operation.what})"


def not_zero(operation: NotZero, operands: Sequence[str]) -> str:
    return f"({operands[0]} <> {_WIDE_ZERO if operation.wide else 0})"


_WIDE_ZERO: Final = sqlite_literal(to_wide(0))


def free(operation: Free, operands: Sequence[str]) -> str:
    """Return the SKIP LOCKED test of `mvcc/skip_locked.py`. The subqueries make each function run once."""
    table = sqlite_literal(operation.table)
    are_free, listed = f"(SELECT fauna_free({table}))", f"SELECT value FROM json_each(fauna_listed({table}))"
    return f"({are_free} IS NOT NULL AND ({operands[0]} IN ({listed})) = {are_free})"


def tied(operation: WithTiesTest, operands: Sequence[str]) -> str:
    limit, offset, rank, number = operands
    return f"({limit} > 0 AND {number} > {offset} AND {rank} <= {limit} + {offset})"
