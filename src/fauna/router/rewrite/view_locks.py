"""Locking reads through views that a data node materialises although their definition does not ask for it."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from fauna.catalog.schema import Catalog, View
from fauna.errors import unsupported
from fauna.parser import ast, parse
from fauna.parser.trees import walk
from fauna.router.metadata.schema_tracker import Named

Names = tuple[tuple[str | None, str], ...]


def locked_by(statement: ast.Statement) -> Names:
    """Return the relations in the FROM of each SELECT that has a locking clause."""
    selects = [each for each in walk(statement) if isinstance(each, ast.Select) and each.locking is not None]
    return tuple([name for select in selects for name in _sources(select)])


def must_lock(
    catalog: Catalog, names: Iterable[tuple[str | None, str]], schema: str, is_materialised: Callable[[Named], bool]
) -> None:
    """Refuse a locking read that would take no locks; see `stored_definitions`."""
    for database, name in names:
        view = catalog.relation(database or schema, name)
        if isinstance(view, View) and view.updatable and view.algorithm != "TEMPTABLE":
            if is_materialised(Named(view.schema, view.name)):
                raise unsupported(
                    "a locking read through this view on a cluster (the view's creator lacks write privileges on its tables)"
                )
            statement = parse(view.text)
            if isinstance(statement, ast.QueryStatement) and isinstance(statement.query, ast.Select):
                must_lock(catalog, _sources(statement.query), view.schema, is_materialised)


def _sources(select: ast.Select) -> Names:
    tables = [each.table for each in walk(select.source, without=(ast.Query,)) if isinstance(each, ast.NamedTable)]
    return tuple([(each.schema, each.name) for each in tables])
