"""Qualification of the column names in a row policy's subqueries.

A bare name means the innermost table that has such a column.  If it were stored bare, adding, dropping or renaming a column
could make it mean another table's, and `k IN (SELECT k FROM members)` would then hold for every row.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from fauna.catalog.schema import Catalog, Table, View
from fauna.parser import ast, parse
from fauna.parser.trees import replaced


class _Source(NamedTuple):
    """A table in FROM.  `columns` holds the lower-case column names, or None if they are unknown."""

    name: str
    columns: frozenset[str] | None


class _Scope(NamedTuple):
    """The names that are visible at a point in a query.

    levels   the sources of each enclosing SELECT, innermost first
    aliases  the select items that a bare name may mean
    """

    levels: tuple[tuple[_Source, ...], ...]
    ctes: tuple[ast.Cte, ...] = ()
    aliases: frozenset[str] = frozenset()


def with_qualified_names(catalog: Catalog, table: Table, condition: ast.Expr) -> ast.Expr:
    """Return a condition on `table` in whose subqueries each column names its table, wherever that can be determined."""
    scope = _Scope(((_Source(table.name, _columns_of(table)),),))
    resolver = _Resolver(catalog, table.schema)
    found = replaced(condition, lambda node: resolver.visit(node, scope) if isinstance(node, ast.Query) else None)
    assert isinstance(found, ast.Expr)
    return found


class _Resolver(NamedTuple):
    catalog: Catalog
    schema: str

    def visit(self, tree: object, scope: _Scope) -> object:
        def change(node: object) -> object | None:
            if isinstance(node, ast.Select):
                return self._select(node, scope)
            if isinstance(node, ast.SetOperation):  # its ORDER BY names the result's columns
                inner = _with_ctes(scope, node.with_)
                return _changed(node, **{part: self.visit(getattr(node, part), inner) for part in ("with_", "left", "right")})
            return _qualified(node, scope) if isinstance(node, ast.Name) else None

        return replaced(tree, change)

    def _select(self, select: ast.Select, scope: _Scope) -> object:
        around = _with_ctes(scope, select.with_)
        inner = around._replace(levels=(tuple(self._sources(select.source, around)), *around.levels))
        named = inner._replace(aliases=inner.aliases | {item.alias.lower() for item in select.items if item.alias is not None})
        parts = {part: self.visit(getattr(select, part), inner) for part in ("items", "where")}
        parts |= {part: self.visit(getattr(select, part), named) for part in ("group_by", "having", "windows", "order_by")}
        return _changed(select, with_=self.visit(select.with_, around), source=self._from(select.source, around, inner), **parts)

    def _from(self, ref: ast.TableRef | None, around: _Scope, inner: _Scope) -> object:
        if isinstance(ref, ast.Join):
            joined = around._replace(levels=(tuple(self._sources(ref, around)), *around.levels))
            left, right = self._from(ref.left, around, inner), self._from(ref.right, around, inner)
            return _changed(ref, left=left, right=right, on=self.visit(ref.on, joined))
        return self.visit(ref, around if isinstance(ref, ast.DerivedTable) and not ref.lateral else inner)

    def _sources(self, ref: ast.TableRef | None, scope: _Scope) -> Iterator[_Source]:
        if isinstance(ref, ast.Join):
            yield from self._sources(ref.left, scope)
            yield from self._sources(ref.right, scope)
        elif isinstance(ref, ast.NamedTable):
            yield _Source(ref.alias or ref.table.name, self._table_columns(ref, scope))
        elif isinstance(ref, ast.DerivedTable):
            yield _Source(ref.alias or "", _selected(ref.query, ref.columns))
        elif ref is not None:
            yield _Source("", None)

    def _table_columns(self, ref: ast.NamedTable, scope: _Scope) -> frozenset[str] | None:
        name = ref.table
        cte = next((each for each in reversed(scope.ctes) if each.name.lower() == name.name.lower()), None)
        relation = self.catalog.relation(name.schema or self.schema, name.name)
        if cte is not None and name.schema is None:  # within its own definition the name may still be the table's
            return _selected(cte.query, cte.columns) if relation is None else None
        if isinstance(relation, View):
            statement = parse(relation.text)
            return _selected(statement.query, relation.columns) if isinstance(statement, ast.QueryStatement) else None
        return _columns_of(relation) if isinstance(relation, Table) else None


def _selected(query: ast.Query, renamed: tuple[str, ...]) -> frozenset[str] | None:
    """Return the names of a query's columns; None if it has a star."""
    while isinstance(query, ast.SetOperation):
        query = query.left
    if renamed:
        return frozenset(map(str.lower, renamed))
    if not isinstance(query, ast.Select) or any(isinstance(item.expr, ast.Star) for item in query.items):
        return None
    names = [item.alias or (item.expr.parts[-1] if isinstance(item.expr, ast.Name) else item.text) for item in query.items]
    return frozenset(map(str.lower, names))


def _qualified(name: ast.Name, scope: _Scope) -> ast.Name:
    wanted = name.parts[0].lower()
    if len(name.parts) > 1 or wanted in scope.aliases:
        return name
    hiding: set[str] = set()
    for level in scope.levels:
        if any(source.columns is None for source in level):
            return name
        owners = [source.name for source in level if wanted in (source.columns or ())]
        if owners:  # several: USING has merged their columns
            return ast.Name((owners[0], *name.parts)) if len(owners) == 1 and owners[0] not in hiding else name
        hiding.update([source.name for source in level])
    return name


def _columns_of(table: Table) -> frozenset[str]:
    return frozenset([column.name.lower() for column in table.columns])


def _with_ctes(scope: _Scope, with_: ast.With | None) -> _Scope:
    return scope if with_ is None else scope._replace(ctes=(*scope.ctes, *with_.ctes))


def _changed(node: ast.Query | ast.Join, **parts: object) -> object:
    return replace(node, **parts)  # type: ignore[arg-type]
