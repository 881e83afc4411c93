"""DISTINCT of texts, where C leaves out most doubles before anything is sorted: which queries it is for, and how it is asked."""

from __future__ import annotations

from collections.abc import Sequence

from fauna import native
from fauna.ir.expressions import AggregateOp, BoundSelect, ColumnRef, indexed
from fauna.ir.operations import Count
from fauna.sqltypes import CHARS


def few_doubles(rows: str, names: Sequence[str]) -> str:
    """The rows of a query that runs once, with few of those that were there before: a sorter gets the rest.

    With a LIMIT the engine computes the rows before it asks `is_new`, whatever conditions they have.  Without C to ask it has
    the same plan, so that rows which are equal to ORDER BY come in the same order."""
    asked = f" WHERE is_new(0, {', '.join(names)})" if native.compiled() is not None else ""
    return f"SELECT * FROM ({rows} LIMIT -1){asked}"


def counts_texts(select: BoundSelect) -> bool:
    """Whether all it tells is how many different texts a column has, which no index knows."""
    count = select.outputs[0].expr
    if len(select.outputs) > 1 or select.group_by or select.having is not None or select.order_by or select.source is None:
        return False
    if not isinstance(count, AggregateOp) or not isinstance(count.operation, Count) or len(count.args) != 1:
        return False
    column = count.args[0]
    if not isinstance(column, ColumnRef) or column.table is None or column.type.kind not in CHARS or indexed(column):
        return False
    return count.operation.distinct and any(count.operation.collations) and not select.distinct
