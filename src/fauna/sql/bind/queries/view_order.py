"""The order that a join inherits from a view with ORDER BY.  The engine keeps that order only if the view is read alone."""

from __future__ import annotations

from collections.abc import Iterator

from fauna.catalog.schema import View
from fauna.ir.expressions import BoundSelect, JoinSource, OrderKey, Source, Typed
from fauna.parser import ast
from fauna.sql.bind.bound_trees import derived_sources
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.ordering import sorted_by, unsorted
from fauna.sql.bind.queries.merged_queries import is_merged
from fauna.sql.bind.scope import Scope


def inherited_order(context: BindContext, select: ast.Select, source: Source | None, scope: Scope) -> tuple[OrderKey, ...]:
    """Return the ORDER BY of the first merged view in a join, as far as the view's columns hold its keys."""
    outermost = context.statement.query if isinstance(context.statement, (ast.QueryStatement, ast.Insert)) else None
    if not isinstance(outermost, ast.Select) or outermost.source is not select.source:
        return ()
    if not isinstance(source, JoinSource) or context.needed.has_secrets():
        return ()
    for derived in derived_sources(source):
        query, view = derived.query, context.needed.sources.get(derived.alias)
        if isinstance(query, BoundSelect) and query.order_by and isinstance(view, View) and is_merged(query, view):
            columns = [node for each in scope.sources if each.alias == derived.alias for _, node in each.columns]
            return tuple(_outer_keys(query, columns))
    return ()


def _outer_keys(query: BoundSelect, columns: list[Typed]) -> Iterator[OrderKey]:
    values = [output.expr for output in query.outputs[: len(columns)]]
    for key in query.order_by:
        value = query.outputs[key.position - 1].expr if key.expr is None or key.position else unsorted(key.expr)
        if value not in values:
            return
        yield sorted_by(OrderKey(columns[values.index(value)], 0, key.descending, key.collation))
