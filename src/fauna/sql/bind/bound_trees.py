"""Traversal and rewriting of bound queries."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Sequence
from dataclasses import fields, is_dataclass
from typing import Any, Final

from fauna.catalog.schema import Table
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    BoundValues,
    ColumnRef,
    CteSource,
    DerivedSource,
    InfoSource,
    JoinSource,
    Op,
    OrderKey,
    QueryOp,
    Source,
    TableSource,
    Typed,
    WindowOp,
)
from fauna.nodes import replace
from fauna.sqltypes import SqlType

_NOT_PARTS: Final = ("table", "column", "type", "convert", "past", "operation")
_PLAIN_TYPES: Final = (
    "bool", "int", "str", "Stored", "SqlType | None", "Unchanged | None", "tuple[str, ...]", "tuple[str, str, str]",
)  # fmt: skip


class _Parts(dict[type, tuple[str, ...]]):
    """The fields of each class that may contain expressions or queries."""

    def __missing__(self, kind: type) -> tuple[str, ...]:
        named = fields(kind) if is_dataclass(kind) and not issubclass(kind, (Table, SqlType)) else ()
        found = self[kind] = tuple([f.name for f in named if f.name not in _NOT_PARTS and f.type not in _PLAIN_TYPES])
        return found


_PARTS: Final = _Parts()


def everything(tree: Any) -> Iterator[Any]:
    """Yield every part of a bound query, however deep, each before its own parts."""
    stack = [tree]
    while stack:
        part = stack.pop()
        yield part
        if names := _PARTS[type(part)]:
            for name in reversed(names):
                if inner := getattr(part, name):
                    stack.append(inner)
        elif isinstance(part, tuple):
            stack += reversed(part)


def computed_outputs(query: BoundQuery) -> list[Typed]:
    """Return the expressions of the select list, without the bare columns that most of it usually is."""
    return [output.expr for output in query.outputs if type(output.expr) is not ColumnRef]


def nodes_of(node: Any) -> Iterator[Typed]:
    """Yield `node` and all expressions in it, without descending into subqueries."""
    if isinstance(node, OrderKey):
        node = node.expr
    if not isinstance(node, Typed):
        return
    yield node
    if isinstance(node, (Op, QueryOp)):
        children: Sequence[Any] = node.args
    elif isinstance(node, AggregateOp):
        children = (*node.args, *node.order_by)
    elif isinstance(node, WindowOp):
        children = (node.function, *node.partition_by, *node.order_by)
    else:
        return
    for child in children:
        yield from nodes_of(child)


def expressions_of(query: BoundQuery) -> list[Typed]:
    """Return the expressions of a query's own clauses, apart from FROM."""
    nodes: list[Typed | None] = [query.limit, query.offset]
    if isinstance(query, BoundSelect):
        nodes = [*[each.expr for each in query.outputs], query.where, query.having, *nodes, *[key.expr for key in query.group_by]]
    elif isinstance(query, BoundValues):
        nodes += [node for row in query.rows for node in row]
    return [node for node in (*nodes, *[key.expr for key in query.order_by]) if node is not None]


def rewritten(tree: Any, change: Callable[[Any], Any]) -> Any:
    """Return the tree with `change(part)` in the place of each part, from the top down.  None: descend."""
    found = change(tree)
    return found if found is not None else with_parts(tree, lambda part: rewritten(part, change))


def with_parts(tree: Any, change: Callable[[Any], Any]) -> Any:
    """Return the node with `change` applied to its direct parts; the same object if none changes."""
    if isinstance(tree, tuple):
        items = tuple([change(item) for item in tree])
        return items if any(new is not old for new, old in zip(items, tree, strict=True)) else tree
    changes = {name: new for name in _PARTS[type(tree)] if (new := change(old := getattr(tree, name))) is not old}
    return replace(tree, **changes) if changes else tree


def contains(node: Typed | None, test: Callable[[Any], bool]) -> bool:
    """Tell whether `test` holds for the expression or for any part of it, subqueries included."""
    if isinstance(node, Op):
        return test(node) or any(contains(arg, test) for arg in node.args)
    if isinstance(node, (AggregateOp, WindowOp, QueryOp)):
        return any(map(test, everything(node)))
    return node is not None and test(node)


def sources_read(tree: Any) -> set[str]:
    """Return the SQL aliases of the row sources whose columns are named anywhere in the tree."""
    return {part.source for part in everything(tree) if isinstance(part, ColumnRef)}


def is_correlated(query: BoundQuery) -> bool:
    """Tell whether the query names a column of a row source outside it."""
    own = {part.alias for part in everything(query) if isinstance(part, (TableSource, DerivedSource, CteSource, InfoSource))}
    return any(isinstance(part, ColumnRef) and part.outer and part.source not in own for part in everything(query))


def derived_sources(source: Source) -> list[DerivedSource]:
    """Return the views and derived tables of a FROM clause, from left to right."""
    if isinstance(source, JoinSource):
        return derived_sources(source.left) + derived_sources(source.right)
    return [source] if isinstance(source, DerivedSource) else []


def with_outer(tree: Any, sources: Container[str], outer: bool) -> Any:
    """Return the tree with the columns of these row sources marked, or no longer marked, as those of an enclosing query."""

    def change(part: Any) -> Any:
        if isinstance(part, ColumnRef) and part.source in sources:
            return replace(part, outer=outer)
        if isinstance(part, QueryOp) and not outer:
            return replace(part, args=rewritten(part.args, change))
        return None

    return rewritten(tree, change)


def reads_table(nodes: Sequence[Typed], table: Table) -> bool:
    """Tell whether a subquery of one of the expressions reads the table."""
    return any(isinstance(part, TableSource) and part.table.id == table.id for part in everything(tuple(nodes)))
