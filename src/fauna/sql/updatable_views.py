"""The rules for updatable views: each of their rows must come from one row of each base table."""

from __future__ import annotations

from fauna.catalog.schema import View
from fauna.parser import ast
from fauna.parser.trees import walk


def is_updatable(query: ast.Query, algorithm: str) -> bool:
    """Return IS_UPDATABLE of a view, which its form decides.  A write also needs a base table below it."""
    items = query.items if isinstance(query, ast.Select) else ()
    return is_mergeable(query, algorithm) and any(isinstance(item.expr, (ast.Name, ast.Star)) for item in items)


def is_mergeable(query: ast.Query, algorithm: str) -> bool:
    """Return whether each row of a view is one row of its FROM clause, which CHECK OPTION requires."""
    if algorithm == "TEMPTABLE" or not isinstance(query, ast.Select) or query.source is None:
        return False
    if query.distinct or query.group_by or query.having is not None or query.limit is not None:
        return False
    own = walk((query.items, query.order_by), without=(ast.Query,))
    return not any(isinstance(node, (ast.AggregateCall, ast.WindowCall)) for node in own)


def reads_own_table(query: ast.Query, view: View) -> bool:
    """Return whether a view of one table has a subquery on that table, whose result a write would change."""
    if not isinstance(query, ast.Select) or not isinstance(query.source, ast.NamedTable):
        return False
    read = [_name(node, view) for node in walk((query.items, query.where)) if isinstance(node, ast.NamedTable)]
    return _name(query.source, view) in read


def _name(table: ast.NamedTable, view: View) -> tuple[str, str]:
    return table.table.schema or view.schema, table.table.name
