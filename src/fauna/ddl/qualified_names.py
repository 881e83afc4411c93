"""Qualification of the column names in a view and in a row policy's subqueries.

A bare name means the innermost table that has such a column.  If it were stored bare, adding, dropping or renaming a column
could make it mean another table's, and `k IN (SELECT k FROM members)` would then hold for every row.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from typing import Final, NamedTuple

from fauna.catalog.schema import Catalog, Table, View
from fauna.parser import ast, parse
from fauna.parser.trees import replaced, walk

_STAR_DEPTH_MAX: Final = 4  # of derived tables whose stars are followed

Owners = frozenset[tuple[int, int]]
"""The sources to which a name may refer, each as its query's depth and its position in FROM."""
OWN_TABLE: Final = (0, 0)  # the table of the policy
_ALIAS: Final = (-1, 0)  # an item of a select list


class _Source(NamedTuple):
    """A table in FROM.  `columns` holds the lower-case column names, or None if they are unknown.

    starred  the names that `*` gives, in their order; None if they are unknown
    schema   the database of a table; "" for other sources
    """

    name: str
    columns: frozenset[str] | None
    starred: tuple[str, ...] | None = None
    schema: str = ""


class _Scope(NamedTuple):
    """The names that are visible at a point in a query.

    levels   the sources of each enclosing SELECT, innermost first
    aliases  the select items that a bare name may mean
    """

    levels: tuple[tuple[_Source, ...], ...]
    ctes: tuple[ast.Cte, ...] = ()
    aliases: frozenset[str] = frozenset()
    star_depth: int = 0


def with_qualified_names(catalog: Catalog, table: Table, condition: ast.Expr) -> ast.Expr:
    """Return a condition on `table` in whose subqueries each column names its table, wherever that can be determined."""
    scope = _Scope(((_of_table(table.name, table),),))
    resolver = _Resolver(catalog, table.schema, _qualified)
    found = replaced(condition, lambda node: resolver.visit(node, scope) if isinstance(node, ast.Query) else None)
    assert isinstance(found, ast.Expr)
    return found


def with_changed_names(
    catalog: Catalog, table: Table, condition: ast.Expr, change: Callable[[ast.Name, Owners], ast.Name]
) -> ast.Expr:
    """Return a condition on `table` in which `change` has replaced each column name, given the sources that may own it."""
    resolver = _Resolver(catalog, table.schema, lambda name, scope: change(name, _owners(name, scope)), keeps_form=True)
    found = resolver.visit(condition, _Scope(((_of_table(table.name, table),),)))
    assert isinstance(found, ast.Expr)
    return found


def owners_of_names(catalog: Catalog, table: Table, condition: ast.Expr) -> list[tuple[ast.Name, Owners]]:
    """Return each column name in a condition on `table`, with the sources that may own it."""
    found: list[tuple[ast.Name, Owners]] = []

    def note(name: ast.Name, owners: Owners) -> ast.Name:
        found.append((name, owners))
        return name

    with_changed_names(catalog, table, condition, note)
    return found


def with_resolved_names(catalog: Catalog, schema: str, query: ast.Query) -> ast.Query:
    """Return a view's query with qualified columns, expanded stars, USING for NATURAL, and positions in GROUP BY."""
    found = _Resolver(catalog, schema, _qualified, expands_stars=True).visit(query, _Scope(()))
    assert isinstance(found, ast.Query)
    return found


class _Resolver(NamedTuple):
    """A rewriter that passes each column name to `on_name`.  keeps_form: NATURAL and GROUP BY stay as they are written."""

    catalog: Catalog
    schema: str
    on_name: Callable[[ast.Name, _Scope], ast.Name]
    expands_stars: bool = False
    keeps_form: bool = False

    def visit(self, tree: object, scope: _Scope) -> object:
        def change(node: object) -> object | None:
            if isinstance(node, ast.Exists) and isinstance(node.query, ast.Select):  # its star reads no column
                return replace(node, query=self._select(node.query, scope, expands=False))  # type: ignore[arg-type]
            if isinstance(node, ast.Select):
                return self._select(node, scope, expands=self.expands_stars)
            if isinstance(node, ast.SetOperation):  # its ORDER BY names the result's columns
                inner = _with_ctes(scope, node.with_)
                parts = {part: self.visit(getattr(node, part), inner) for part in ("with_", "left", "right")}
                named = inner._replace(aliases=inner.aliases | bare_names(node.order_by))
                return _changed(node, order_by=self.visit(node.order_by, named), **parts)
            return self.on_name(node, scope) if isinstance(node, ast.Name) else None

        return replaced(tree, change)

    def _select(self, select: ast.Select, scope: _Scope, *, expands: bool) -> object:
        around = _with_ctes(scope, select.with_)
        inner = around._replace(levels=(tuple(self._sources(select.source, around)), *around.levels))
        if expands:
            items = [each for item in select.items for each in _expanded(item, select.source, inner.levels[0])]
            select = replace(select, items=tuple(items))
        named = inner._replace(aliases=inner.aliases | {item.alias.lower() for item in select.items if item.alias is not None})
        # In the ORDER BY of a window, an alias comes before a column.
        sorted_by = [key.expr for node in walk(select.items) if isinstance(node, ast.WindowSpec) for key in node.order_by]
        in_items = inner._replace(aliases=inner.aliases | named.aliases & bare_names(tuple(sorted_by)))
        parts = {"items": self.visit(select.items, in_items), "where": self.visit(select.where, inner)}
        parts |= {part: self.visit(getattr(select, part), named) for part in ("having", "windows", "order_by")}
        keys = [key if self.keeps_form else _by_position(key, select, inner.levels[0]) for key in select.group_by]
        parts["group_by"] = self.visit(tuple(keys), named)
        return _changed(select, with_=self.visit(select.with_, around), source=self._from(select.source, around, inner), **parts)

    def _from(self, ref: ast.TableRef | None, around: _Scope, inner: _Scope) -> object:
        if isinstance(ref, ast.Join):
            joined = around._replace(levels=(tuple(self._sources(ref, around)), *around.levels))
            left, right = self._from(ref.left, around, inner), self._from(ref.right, around, inner)
            common = self._common(ref, around) if ref.natural and not self.keeps_form else None
            if common is not None:
                on = None if common else ast.Literal(ast.LiteralKind.INTEGER, 1)
                return _changed(ref, left=left, right=right, natural=False, using=common, on=on)
            return _changed(ref, left=left, right=right, on=self.visit(ref.on, joined))
        return self.visit(ref, around if isinstance(ref, ast.DerivedTable) and not ref.lateral else inner)

    def _common(self, join: ast.Join, scope: _Scope) -> tuple[str, ...] | None:
        """Return the columns that a NATURAL JOIN compares; None if they are unknown."""
        left, right = _starred(self._sources(join.left, scope)), _starred(self._sources(join.right, scope))
        if left is None or right is None:
            return None
        wanted = set(map(str.lower, right))
        return tuple({name.lower(): name for name in left if name.lower() in wanted}.values())

    def _sources(self, ref: ast.TableRef | None, scope: _Scope) -> Iterator[_Source]:
        if isinstance(ref, ast.Join):
            yield from self._sources(ref.left, scope)
            yield from self._sources(ref.right, scope)
        elif isinstance(ref, ast.NamedTable):
            yield self._named(ref, scope)
        elif isinstance(ref, ast.DerivedTable):
            yield self._selected(ref.alias or "", ref.query, ref.columns, scope)
        elif ref is not None:
            yield _Source(getattr(ref, "alias", None) or "", None)

    def _named(self, ref: ast.NamedTable, scope: _Scope) -> _Source:
        name, alias = ref.table, ref.alias or ref.table.name
        cte = next((each for each in reversed(scope.ctes) if each.name.lower() == name.name.lower()), None)
        relation = self.catalog.relation(name.schema or self.schema, name.name)
        if cte is not None and name.schema is None:  # within its own definition the name may still be the table's
            return self._selected(alias, cte.query, cte.columns, scope) if relation is None else _Source(alias, None)
        if ref.system_time is not None:  # it has the columns of that time
            return _Source(alias, None)
        if isinstance(relation, View) and isinstance(statement := parse(relation.text), ast.QueryStatement):
            return self._selected(alias, statement.query, relation.columns, _Scope((), star_depth=_STAR_DEPTH_MAX))
        return _of_table(alias, relation) if isinstance(relation, Table) else _Source(alias, None)

    def _selected(self, alias: str, query: ast.Query, renamed: tuple[str, ...], scope: _Scope) -> _Source:
        """Return the source that has a query's columns."""
        while isinstance(query, ast.SetOperation):
            scope = _with_ctes(scope, query.with_)
            query = query.left
        names = renamed or (self._item_names(query, scope) if isinstance(query, ast.Select) else None)
        if names is None:
            return _Source(alias, None)
        items = query.items if isinstance(query, ast.Select) and not renamed else ()
        is_named = all(item.alias or isinstance(item.expr, (ast.Name, ast.Star)) for item in items)
        return _Source(alias, frozenset(map(str.lower, names)), names if is_named else None)

    def _item_names(self, select: ast.Select, scope: _Scope) -> tuple[str, ...] | None:
        names: list[str] = []
        inside = _with_ctes(scope, select.with_)._replace(star_depth=scope.star_depth + 1)
        for item in select.items:
            if not isinstance(item.expr, ast.Star):
                names.append(item_name(item))
                continue
            if scope.star_depth >= _STAR_DEPTH_MAX:
                return None
            table = item.expr.parts[-1:]
            starred = _starred(each for each in self._sources(select.source, inside) if table in ((), (each.name,)))
            if not starred:
                return None
            names += starred
        return tuple(names)


def item_name(item: ast.SelectItem) -> str:
    """Return the name of a select item's column."""
    return item.alias or (item.expr.parts[-1] if isinstance(item.expr, ast.Name) else item.text)


def bare_names(tree: object) -> frozenset[str]:
    """Return the unqualified names in a tree, in lower case."""
    return frozenset([node.parts[0].lower() for node in walk(tree) if isinstance(node, ast.Name) and len(node.parts) == 1])


def _starred(sources: Iterable[_Source]) -> list[str] | None:
    found = list(sources)
    return None if any(each.starred is None for each in found) else [name for each in found for name in each.starred or ()]


def _expanded(item: ast.SelectItem, source: ast.TableRef | None, sources: tuple[_Source, ...]) -> list[ast.SelectItem]:
    """Return the columns that a star stands for, if they are known; otherwise the item itself."""
    if not isinstance(item.expr, ast.Star) or not item.expr.parts and merges_columns(source):
        return [item]
    table = item.expr.parts[-1:]
    chosen = [each for each in sources if table in ((), (each.name,))]
    if not _starred(chosen) or len({each.name for each in chosen} - {""}) < len(chosen):
        return [item]
    return [ast.SelectItem(ast.Name((each.name, name)), None, name) for each in chosen for name in each.starred or ()]


def merges_columns(ref: ast.TableRef | None) -> bool:
    """Return whether NATURAL or USING merges two columns into one."""
    return isinstance(ref, ast.Join) and (ref.natural or bool(ref.using) or merges_columns(ref.left) or merges_columns(ref.right))


def _by_position(key: ast.OrderItem, select: ast.Select, sources: tuple[_Source, ...]) -> ast.OrderItem:
    """Replace an alias in GROUP BY with its position, because a column that gets its name would take precedence."""
    if not isinstance(key.expr, ast.Name) or len(key.expr.parts) > 1:
        return key
    wanted = key.expr.parts[0].lower()
    places = [place for place, item in enumerate(select.items, 1) if item.alias and item.alias.lower() == wanted]
    may_be_column = any(source.columns is None or wanted in source.columns for source in sources)
    if len(places) != 1 or may_be_column or any(isinstance(item.expr, ast.Star) for item in select.items):
        return key
    return replace(key, expr=ast.Literal(ast.LiteralKind.INTEGER, places[0]))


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
            is_plain = len(owners) == 1 and owners[0] not in hiding and [each.name for each in level].count(owners[0]) == 1
            return ast.Name((owners[0], *name.parts)) if is_plain and owners[0] else name
        hiding.update([source.name for source in level])
    return name


def _owners(name: ast.Name, scope: _Scope) -> Owners:
    """Return the innermost sources that have the column, and those on the way whose columns are unknown."""
    *qualifier, column = name.parts
    found = {_ALIAS} if not qualifier and column.lower() in scope.aliases else set()
    for depth, level in reversed(list(enumerate(reversed(scope.levels)))):
        is_found = False
        for position, source in enumerate(level):
            is_meant = qualifier in ([], [source.name], [source.schema, source.name])
            may_be_meant = is_meant or not source.schema and qualifier[-1] == source.name
            if may_be_meant and (source.columns is None or column.lower() in source.columns):
                found.add((depth, position))
                is_found |= is_meant and source.columns is not None
        if is_found:
            break
    return frozenset(found)


def _of_table(alias: str, table: Table) -> _Source:
    visible = tuple([column.name for column in table.columns if not column.invisible])
    return _Source(alias, frozenset([column.name.lower() for column in table.columns]), visible, table.schema)


def _with_ctes(scope: _Scope, with_: ast.With | None) -> _Scope:
    return scope if with_ is None else scope._replace(ctes=(*scope.ctes, *with_.ctes))


def _changed(node: ast.Query | ast.Join, **parts: object) -> object:
    return replace(node, **parts)  # type: ignore[arg-type]
