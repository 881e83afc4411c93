"""The dispatch table from each kind of operation to the function that writes it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final

from fauna.ir import operations as o
from fauna.shard.sqlite.compile import (
    aggregates,
    arithmetic,
    conditions,
    conversions,
    fulltext,
    functions,
    short_circuit,
    subqueries,
)

# Operands are given as text.
EXPRESSIONS: Final[dict[type[o.Operation], Callable[[Any, Sequence[str]], str]]] = {
    o.Same: lambda operation, operands: operands[0],
    o.Named: functions.named,
    o.Native: functions.native,
    o.CallbackFunction: functions.ours,
    o.Case: functions.case,
    o.Position: functions.position,
    o.GreatestOrLeast: functions.outermost,
    o.Arithmetic: arithmetic.arithmetic,
    o.Quotient: arithmetic.quotient,
    o.WideProduct: arithmetic.wide_product,
    o.Rounded: arithmetic.rounded,
    o.NumberAfter: arithmetic.number_after,
    o.LimitPlusOffset: arithmetic.rows_of_all,
    o.Converted: conversions.converted,
    o.Cast: conversions.cast,
    o.Rescaled: conversions.rescaled,
    o.RescaledUnsigned: conversions.rescaled_unsigned,
    o.Real: conversions.real,
    o.Followed: conversions.followed,
    o.Joined: conversions.joined,
    o.Collated: conversions.collated_as,
    o.NeverNull: conversions.never_null,
    o.TimeOf: conversions.time_of,
    o.Generated: conversions.generated,
    o.Comparison: conditions.comparison,
    o.Between: conditions.between,
    o.Among: conditions.among,
    o.Like: conditions.like,
    o.Logic: conditions.logic,
    o.ShortCircuit: short_circuit.in_turn,
    o.Is: conditions.is_test,
    o.NotZero: conditions.not_zero,
    o.WithTiesTest: conditions.tied,
    o.Free: conditions.free,
    o.FullTextRelevance: fulltext.searched,
    o.Near: fulltext.near,
}
# `over` is ` OVER (…)`, or "" for an aggregate without; `order` is ` ORDER BY …` of what an aggregate is given, or "".
OVER_ROWS: Final[dict[type[o.Operation], Callable[[Any, Sequence[str], str, str], str]]] = {
    o.Window: functions.window,
    o.Count: aggregates.count,
    o.SumOfCounts: aggregates.sum_of_counts,
    o.Sum: aggregates.total,
    o.Average: aggregates.average,
    o.Extreme: aggregates.extreme,
    o.LibraryAggregate: aggregates.library_aggregate,
    o.GroupConcat: aggregates.group_concat,
}
# The last argument is the subquery's text.
SUBQUERIES: Final[dict[type[o.Operation], Callable[[Any, Sequence[str], str], str]]] = {
    o.OneValue: subqueries.one_value,
    o.OnlyValue: subqueries.only_value,
    o.Exists: subqueries.exists,
    o.InSubquery: subqueries.among_rows,
    o.AnyRow: subqueries.any_row,
}


def expression(operation: o.Operation, operands: Sequence[str]) -> str:
    """Write an operation over these operands."""
    return EXPRESSIONS[type(operation)](operation, operands)


def over_rows(operation: o.Operation, operands: Sequence[str], over: str, order: str) -> str:
    """Write an aggregate or a window function."""
    return OVER_ROWS[type(operation)](operation, operands, over, order)


def subquery(operation: o.Operation, operands: Sequence[str], query: str) -> str:
    return SUBQUERIES[type(operation)](operation, operands, query)
