"""Derived tables such as `(SELECT @n := 0)`, which run once, before the rest of their SELECT reads any row."""

from __future__ import annotations

from dataclasses import replace

from fauna.ir.expressions import (
    AggregateOp,
    BoundCte,
    BoundSelect,
    Const,
    CteSource,
    DerivedSource,
    JoinSource,
    Op,
    OutputColumn,
    QueryOp,
    Source,
    Typed,
)
from fauna.ir.operations import Arithmetic, Count, OneValue
from fauna.sqltypes import BIGINT_TYPE


def initializers_first(select: BoundSelect) -> tuple[BoundSelect, list[BoundCte]]:
    """Return the SELECT with its initializers as CTEs, which the caller must materialize.

    SQLite fills a derived table only when its loop is reached.  It computes LIMIT before all loops, so that expression
    reads the CTEs."""
    ctes: list[BoundCte] = []
    if select.source is None or not has_initializer(select.source):
        return select, ctes

    def moved(source: Source) -> Source:
        if isinstance(source, JoinSource):
            return replace(source, left=moved(source.left), right=moved(source.right))
        if not isinstance(source, DerivedSource) or not source.initializes:
            return source
        ctes.append(BoundCte(f"first_{source.alias}", tuple([each.alias for each in source.query.outputs]), source.query))
        return CteSource(ctes[-1].name, source.alias)

    source = moved(select.source)
    limit = select.limit or Const(BIGINT_TYPE, False, -1)
    for cte in ctes:
        limit = Op(BIGINT_TYPE, False, "+", (limit, _zero_after(cte)), Arithmetic("+", "FITTING"))
    return replace(select, source=source, limit=limit), ctes


def has_initializer(source: Source | None) -> bool:
    if isinstance(source, JoinSource):
        return has_initializer(source.left) or has_initializer(source.right)
    return isinstance(source, DerivedSource) and source.initializes


def _zero_after(cte: BoundCte) -> Typed:
    """Return an expression that reads the CTE, and is 0."""
    count = AggregateOp(BIGINT_TYPE, False, "COUNT", (), Count())
    rows = BoundSelect((OutputColumn("", "k1", count),), CteSource(cte.name, f"{cte.name}_rows"), aggregate=True)
    counted = QueryOp(BIGINT_TYPE, False, "SUBQUERY", (), OneValue(), rows)
    return Op(BIGINT_TYPE, False, "*", (counted, Const(BIGINT_TYPE, False, 0)), Arithmetic("*", "FITTING"))
