"""Compilation of subqueries in expressions. An argument named `query` is a subquery's SQL text."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.ir.operations import AnyRow, Exists, InSubquery, OneValue, OnlyValue
from fauna.shard.sqlite.compile.conditions import looked_for


def one_value(operation: OneValue, operands: Sequence[str], query: str) -> str:
    return f"({query})"


def only_value(operation: OnlyValue, operands: Sequence[str], query: str) -> str:
    return f"(SELECT onerow(count(*), {operation.column}) FROM ({query}))"


def exists(operation: Exists, operands: Sequence[str], query: str) -> str:
    return f"EXISTS ({query})"


def among_rows(operation: InSubquery, operands: Sequence[str], query: str) -> str:
    if operation.alias:
        columns = ", ".join(operands[len(operation.among.collations) :])
        query = f"SELECT {columns} FROM ({query}) AS {operation.alias}"
    return f"({looked_for(operation.among, operands)} ({query}))"


def any_row(operation: AnyRow, operands: Sequence[str], query: str) -> str:
    (test,), rows = operands, f"FROM ({query}) AS {operation.alias}"
    return (
        f"CASE WHEN EXISTS (SELECT 1 {rows} WHERE {test}) THEN 1 "
        f"WHEN EXISTS (SELECT 1 {rows} WHERE ({test}) IS NULL) THEN NULL ELSE 0 END"
    )
