"""The last step of a query, as far as it can be applied to a list of rows without an engine."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Literal

from fauna.nodes import immutable
from fauna.plan.parameters import BuildOne, ShardStatement

Total = Literal["COUNT", "SUM", "WIDE SUM", "MIN", "MAX"]


@immutable
class SortKey:
    """A key that rows are sorted or told apart by.  NULL comes first.

    of_all  maps the texts of column `position` to values that sort like them; None for values that have no collation
    """

    position: int
    of_all: Callable[[list[str]], Sequence[Any]] | None = None
    descending: bool = False


@immutable
class Merge:
    """The combination of the shards' short results.  The fields apply in their order.

    statement  runs on each shard, in place of the gather's
    totals     the result is one row, with these aggregates of these columns
    first_row  the column of row numbers that gives the order of a single shard, or -1
    distinct   of rows with equal keys, the first is kept
    order      most significant first
    outputs    the columns of the result; None for all
    """

    statement: ShardStatement
    totals: tuple[tuple[Total, int], ...] = ()
    first_row: int = -1
    distinct: tuple[SortKey, ...] = ()
    order: tuple[SortKey, ...] = ()
    offset: BuildOne | None = None
    limit: BuildOne | None = None
    outputs: tuple[int, ...] | None = None
