"""The stored text of a view's SELECT.

As in MySQL, `*` is expanded and columns and tables are qualified when the view is created, so that later changes to the
tables do not change its meaning.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from fauna.ddl.planned import SelectedColumn
from fauna.ddl.qualified_names import bare_names, item_name, merges_columns
from fauna.parser import ast
from fauna.parser.cte_scope import with_changed_tables
from fauna.parser.trees import rebuilt, walk

SelectColumns = Callable[[ast.Query], Sequence[SelectedColumn]]


def settled(query: ast.Query, select_columns: SelectColumns, schema: str | None) -> ast.Query:
    """Expand the query's stars and qualify its columns.  Unqualified tables get `schema`, unless it is None."""
    query = _settled(query, select_columns)
    if schema is None:
        return query

    def place(node: ast.NamedTable, _: bool) -> ast.NamedTable:
        if node.table.schema is not None:
            return node
        return replace(node, table=ast.TableName(node.table.name, schema), alias=node.alias or node.table.name)

    return with_changed_tables(query, place)


def with_names(query: ast.Query, names: Sequence[str]) -> ast.Query | None:
    """Return the query with `names` as column aliases; None if its text cannot express them."""
    if isinstance(query, ast.SetOperation):
        left = with_names(query.left, names)
        return replace(query, left=left) if left is not None else None
    if not isinstance(query, ast.Select) or any(isinstance(item.expr, ast.Star) for item in query.items):
        return None
    if len(names) != len(query.items):
        return None
    items = tuple(replace(item, alias=name) for item, name in zip(query.items, names, strict=True))
    return replace(query, items=items)


def uses_names(query: ast.Query, names: Sequence[str]) -> bool:
    """Tell whether making `names` the aliases could change what a name in the query means."""
    first = query
    while isinstance(first, ast.SetOperation):
        first = first.left
    old = [item_name(item).lower() for item in first.items] if isinstance(first, ast.Select) else []
    changed = {name for pair in zip(old, map(str.lower, names), strict=False) if pair[0] != pair[1] for name in pair}
    return not changed.isdisjoint(bare_names(query))


def _settled(query: ast.Query, select_columns: SelectColumns) -> ast.Query:
    if isinstance(query, ast.SetOperation):
        # The sides of a set operation may use the WITH of the whole, so columns cannot be asked of them alone.
        if query.with_ is not None:
            return query
        return replace(query, left=_settled(query.left, select_columns), right=_settled(query.right, select_columns))
    if not isinstance(query, ast.Select) or query.source is None:
        return query
    sources = _sources(query.source)
    if sources is None:
        return query
    known = {alias: [name for name, *_ in select_columns(_star_of(query, alias))] for alias in sources}
    merged = merges_columns(query.source)
    items: list[ast.SelectItem] = []
    for item in query.items:
        if merged and isinstance(item.expr, ast.Star) and not item.expr.parts:
            everything = replace(query, items=(item,), where=None, group_by=(), having=None, order_by=(), limit=None)
            names = [name for name, *_ in select_columns(everything)]
            items += [ast.SelectItem(ast.Name((name,)), name, name) for name in names]
        else:
            items += _items(item, known)
    changed = replace(query, items=tuple(items))
    aliases = {item.alias.lower() for item in query.items if item.alias is not None}
    return _qualified(changed, known, aliases)


def _sources(ref: ast.TableRef) -> list[str] | None:
    """Return the names of the FROM items in order; None if one is unnamed or two have the same name."""
    if isinstance(ref, ast.NamedTable):
        return [ref.alias or ref.table.name]
    if isinstance(ref, (ast.DerivedTable, ast.JsonTable)):
        return [ref.alias] if ref.alias is not None else None
    if isinstance(ref, ast.Join):
        left, right = _sources(ref.left), _sources(ref.right)
        if left is not None and right is not None and len({*left, *right}) == len(left) + len(right):
            return left + right
    return None


def _star_of(query: ast.Select, alias: str) -> ast.Select:
    return ast.Select((ast.SelectItem(ast.Star((alias,)), None, "*"),), query.source, with_=query.with_)


def _items(item: ast.SelectItem, known: dict[str, list[str]]) -> list[ast.SelectItem]:
    if not isinstance(item.expr, ast.Star):
        return [item]
    wanted = item.expr.parts[-1].lower() if item.expr.parts else None
    return [
        ast.SelectItem(ast.Name((alias, name)), name, name)
        for alias, names in known.items()
        if wanted is None or alias.lower() == wanted
        for name in names
    ]


def _qualified(query: ast.Select, known: dict[str, list[str]], aliases: set[str]) -> ast.Select:
    """Qualify each bare column that has only one possible source.  Subqueries and possible aliases are skipped."""
    homes: dict[str, list[tuple[str, str]]] = {}
    for alias, names in known.items():
        for name in names:
            homes.setdefault(name.lower(), []).append((alias, name))

    # In the ORDER BY of a window, an alias comes before a column.
    sorted_by = [item.expr for node in walk(query.items) if isinstance(node, ast.WindowSpec) for item in node.order_by]
    renamed = {item.alias.lower() for item in query.items if item.alias and item.expr != ast.Name((item.alias,))}
    of_aliases = {id(key) for key in sorted_by if isinstance(key, ast.Name) and key.parts[0].lower() in renamed}

    def qualify(node: object) -> object:
        if isinstance(node, ast.Name) and len(node.parts) == 1 and id(node) not in of_aliases:
            found = homes.get(node.parts[0].lower(), [])
            return ast.Name(found[0]) if len(found) == 1 else node
        return node

    def in_expr(node: object) -> object:
        return rebuilt(node, qualify, without=(ast.Query,))

    def in_source(ref: ast.TableRef) -> ast.TableRef:
        if not isinstance(ref, ast.Join):
            return ref
        on = in_expr(ref.on) if ref.on is not None else None
        assert on is None or isinstance(on, ast.Expr)
        return replace(ref, left=in_source(ref.left), right=in_source(ref.right), on=on)

    items = tuple(
        item if isinstance(item.expr, ast.Star) else ast.SelectItem(in_expr(item.expr), item.alias or item.text, item.text)  # type: ignore[arg-type]
        for item in query.items
    )
    where = in_expr(query.where) if query.where is not None else None
    group_by = query.group_by if aliases else in_expr(query.group_by)
    assert query.source is not None
    return replace(query, items=items, where=where, group_by=group_by, source=in_source(query.source))  # type: ignore[arg-type]
