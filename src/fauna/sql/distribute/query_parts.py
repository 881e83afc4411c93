"""Traversal of bound queries for distribution: their tables, expressions and free references.  Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import (
    BoundCte,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    CteSource,
    DerivedSource,
    GatheredSource,
    InfoSource,
    JoinSource,
    OrderKey,
    QueryOp,
    Source,
    TableSource,
    Typed,
    conjuncts,
)
from fauna.sql.bind.bound_trees import everything, expressions_of, nodes_of

ROWID: Final = "_rowid_"


def mentions_of(query: BoundQuery, outer: Sequence[Typed] = ()) -> Iterator[tuple[TableSource, list[Typed]]]:
    """Yield every table reference with the equalities that hold for it.  outer: those of the query around a correlated one."""
    from fauna.sql.distribute.shard_pruning import terms_of

    for cte in query.ctes:
        yield from mentions_of(cte.query)
    if isinstance(query, BoundSetOperation):
        yield from mentions_of(query.left, outer)
        yield from mentions_of(query.right, outer)
    terms = [*outer, *conjuncts(query.where if isinstance(query, BoundSelect) else None)]
    if isinstance(query, BoundSelect) and query.source is not None:
        yield from terms_of(query.source, terms)
        for source in sources_in(query.source):
            if isinstance(source, DerivedSource):
                yield from mentions_of(source.query)
            elif isinstance(source, JoinSource) and source.on is not None:
                yield from _mentions_in(source.on, terms)
    for node in expressions_of(query):
        yield from _mentions_in(node, terms)


def _mentions_in(node: Any, terms: Sequence[Typed]) -> Iterator[tuple[TableSource, list[Typed]]]:
    for inner in nodes_of(node):
        if isinstance(inner, QueryOp):
            yield from mentions_of(inner.query, terms)


def sources_in(source: Source) -> Iterator[Source]:
    yield source
    if isinstance(source, JoinSource):
        yield from sources_in(source.left)
        yield from sources_in(source.right)


def is_closed(query: BoundQuery) -> bool:
    """Return whether a query names nothing outside itself, so that it can run alone."""
    return not free_sources(query)


def free_sources(tree: Any) -> set[str]:
    """Return the row sources and common table expressions that the tree names and does not define."""
    named: set[str] = set()
    defined: set[str] = set()
    for part in everything(tree):
        if isinstance(part, ColumnRef):
            named.add(part.source)
        elif isinstance(part, (TableSource, DerivedSource, CteSource, InfoSource, GatheredSource)):
            defined.add(part.alias)
            if isinstance(part, CteSource):
                named.add(part.cte)
        elif isinstance(part, BoundCte):
            defined.add(part.name)
        elif isinstance(part, QueryOp):
            defined.add(getattr(part.operation, "alias", "") or "?")
    return named - defined


def column_of(source: TableSource, column: Column) -> ColumnRef:
    """Return a reference to the stored value of a column: the ciphertext, if it is encrypted."""
    return ColumnRef(column.sql_type, True, source.alias, column.physical, column.name)


def unique_keys(table: Table) -> Iterator[set[str]]:
    """Yield the physical columns of each unique key."""
    yield {ROWID}
    for index in table.indexes:
        if index.unique:
            yield {table.by_name[part.column.lower()].physical for part in index.parts}


def ordered_by(select: BoundSelect, key: OrderKey) -> Typed:
    """Return the expression of a sort key, which may be given by position."""
    return select.outputs[key.position - 1].expr if key.expr is None else key.expr


def has_row_numbers(source: Source | None) -> bool:
    """Return whether the source is a table with one version of each row, which a time range is not."""
    return isinstance(source, TableSource) and (source.past is None or source.past.slots is not None)
