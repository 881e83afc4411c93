"""DISTINCT over text with a pre-filter in C, which removes most duplicates before the sort."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.ir.expressions import AggregateOp, BoundSelect, ColumnRef, indexed
from fauna.ir.operations import Count
from fauna.sqltypes import CHARS


def prefilter_duplicates(rows: str, names: Sequence[str]) -> str:
    """Wrap a query that runs once, so that most duplicate rows are dropped before the sorter removes the rest.

    The LIMIT makes the engine compute the rows, with all their conditions, before it calls `is_new`.
    """
    return f"SELECT * FROM ({rows} LIMIT -1) WHERE is_new(0, {', '.join(names)})"


def counts_texts(select: BoundSelect) -> bool:
    """Return whether the query only counts the distinct texts of a column, and no index can provide that."""
    count = select.outputs[0].expr
    if len(select.outputs) > 1 or select.group_by or select.having is not None or select.order_by or select.source is None:
        return False
    if not isinstance(count, AggregateOp) or not isinstance(count.operation, Count) or len(count.args) != 1:
        return False
    column = count.args[0]
    if not isinstance(column, ColumnRef) or column.table is None or column.type.kind not in CHARS or indexed(column):
        return False
    return count.operation.distinct and any(count.operation.collations) and not select.distinct
