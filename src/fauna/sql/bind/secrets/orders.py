"""The queries whose ORDER BY decides rows or values, and so must not sort by masks."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fauna.ir.expressions import AggregateOp, BoundQuery, BoundSelect, BoundSetOperation, CteSource, DerivedSource, WindowOp
from fauna.ir.operations import GroupConcat, LibraryAggregate
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.queries.locked_tables import sources_of


def deciding_orders(tree: Any, *, is_result: bool = False) -> set[int]:
    """Return the `id` of each query in the tree whose order may reach a LIMIT, a window function or a list aggregate.

    is_result: the tree is a statement's query, whose own order counts too."""
    queries = [part for part in everything(tree) if isinstance(part, BoundQuery)]
    ctes = {cte.name: cte.query for query in queries for cte in query.ctes}
    pending = [query for query in queries if query.limit is not None or is_result and query is tree]
    pending += [each for query in queries if _follows_input_order(query) for each in _inputs(query, ctes)]
    found: set[int] = set()
    while pending:
        query = pending.pop()
        if id(query) not in found:
            found.add(id(query))
            is_one_row = isinstance(query, BoundSelect) and query.aggregate and not query.group_by
            pending += [] if query.order_by or is_one_row else _inputs(query, ctes)
    return found


def _follows_input_order(query: BoundQuery) -> bool:
    parts = everything((query.outputs, query.having)) if isinstance(query, BoundSelect) else ()
    return any(
        isinstance(part, WindowOp) and not part.order_by
        or isinstance(part, AggregateOp) and isinstance(part.operation, (GroupConcat, LibraryAggregate)) and not part.order_by
        for part in parts
    )  # fmt: skip


def _inputs(query: BoundQuery, ctes: Mapping[str, BoundQuery]) -> list[BoundQuery]:
    if isinstance(query, BoundSetOperation):
        return [query.left, query.right]
    sources = sources_of(query.source) if isinstance(query, BoundSelect) else []
    derived = [each.query for each in sources if isinstance(each, DerivedSource)]
    return [*derived, *[ctes[each.cte] for each in sources if isinstance(each, CteSource) and each.cte in ctes]]
