"""SQLite text for aggregates. `over` is the window clause and `order` the inner ` ORDER BY …`; either may be ""."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.catalog.literals import sqlite_literal
from fauna.ir.operations import Average, Count, Extreme, GroupConcat, LibraryAggregate, Sum, SumOfCounts
from fauna.shard.sqlite.compile.arithmetic import quotient
from fauna.shard.sqlite.compile.text import collated


def count(operation: Count, operands: Sequence[str], over: str, order: str) -> str:
    if not operands:
        return f"count(*){over}"
    if not operation.distinct:
        return f"count({operands[0]}){over}"
    pairs = list(zip(operands, operation.collations, strict=True))
    if len(pairs) == 1:
        return f"count(DISTINCT {collated(*pairs[0])}){over}"
    keys = [f"sk({sqlite_literal(collation)}, {operand})" if collation else operand for operand, collation in pairs]
    return f"count(DISTINCT row_key({', '.join(keys)})){over}"


def sum_of_counts(operation: SumOfCounts, operands: Sequence[str], over: str, order: str) -> str:
    return f"coalesce(sum({operands[0]}){over}, 0)"


def total(operation: Sum, operands: Sequence[str], over: str, order: str) -> str:
    function = "dec_sum" if operation.numbers == "WIDE" else "sum"
    text = f"{function}({_distinct(operation.distinct)}{operands[0]}){over}"
    return f"ckr({text})" if operation.numbers == "REAL" else text


def average(operation: Average, operands: Sequence[str], over: str, order: str) -> str:
    word = _distinct(operation.distinct)
    if operation.quotient is None:
        return f"avg({word}{operands[0]}){over}"
    function = "dec_sum" if operation.numbers == "WIDE" else "sum"
    counted = operands[0] if over else operands[-1]  # a window's operands are computed in no fixed order
    count = f"sum({operands[1]}){over}" if operation.of_parts else f"count({word}{counted}){over}"
    return quotient(operation.quotient, (f"{function}({word}{operands[0]}){over}", count))


def extreme(operation: Extreme, operands: Sequence[str], over: str, order: str) -> str:
    return f"{'max' if operation.greatest else 'min'}({collated(operands[0], operation.collation)}){over}"


def library_aggregate(operation: LibraryAggregate, operands: Sequence[str], over: str, order: str) -> str:
    arguments = ", ".join([*operands, *map(sqlite_literal, operation.constants)])
    return f"a_{operation.name.lower()}({_distinct(operation.distinct)}{arguments}{order}){over}"


def group_concat(operation: GroupConcat, operands: Sequence[str], over: str, order: str) -> str:
    operands, rows = (operands[:-2], ", ".join(operands[-2:])) if operation.limited else (operands, "NULL, 0")
    joined = len(operands) - operation.instants
    operands, instants = operands[:joined], operands[joined:]
    text = operands[0] if len(operands) == 1 else f"({' || '.join(operands)})"
    if operation.collation is None and len(operands) > 1:
        text = f"CAST({text} AS BLOB)"  # || makes text of byte strings
    key = "NULL"
    if operation.distinct:
        by = operation.collation
        keys = [*[each if by is None else f"sk({sqlite_literal(by)}, {each})" for each in operands], *instants]
        key = keys[0] if len(keys) == 1 else f"row_key({', '.join(keys)})"
    elif order:  # as in MySQL and MariaDB, the last of the rows that sort alike comes first
        order += ", countdown_()"
    name = "window_concat_" if over else "group_concat_"
    if operation.collation is not None and not operation.collation.startswith("utf8"):
        name, rows = f"{name}in_", f"{rows}, {sqlite_literal(operation.collation)}"
    return f"{name}({text}, {sqlite_literal(operation.separator)}, {key}, {rows}{order}){over}"


def _distinct(distinct: bool) -> str:
    return "DISTINCT " if distinct else ""
