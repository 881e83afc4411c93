"""Row counting for ANALYZE: for each table in FROM, the rows read and the rows left by its conditions.

The engine reports neither, so always-true conditions before and after all others count them.  The second names the same
columns as the others, so that it is evaluated after them.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from fauna.ir.expressions import (
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    Const,
    DerivedSource,
    JoinSource,
    Op,
    Source,
    TableSource,
    Typed,
    all_of,
)
from fauna.ir.operations import CallbackFunction
from fauna.plan.context import LEFT, READ
from fauna.sql.bind.writes.target_rows import rowid_of
from fauna.sqltypes import BOOL_TYPE, varchar


def measured(query: BoundQuery) -> BoundQuery:
    """Return the query with counters in `StatementContext.scratch`, under (READ or LEFT, the table's SQL alias)."""
    if isinstance(query, BoundSetOperation):
        return replace(query, left=measured(query.left), right=measured(query.right))
    if not isinstance(query, BoundSelect) or query.source is None:
        return query
    asked = [query.where, *_conditions(query.source)]
    columns = [column for node in asked if node is not None for column in _columns(node)]
    tables = [source.alias for source in _tables(query.source)]
    before = [_counting(READ, alias, ()) for alias in tables]
    behind = [_counting(LEFT, alias, [each for each in columns if each.source == alias]) for alias in tables]
    where = all_of([*before, *([query.where] if query.where is not None else []), *behind]) if tables else query.where
    return replace(query, source=_within(query.source), where=where)


def _counting(what: str, alias: str, columns: list[ColumnRef] | tuple[()]) -> Typed:
    args = (Const(varchar(64), False, alias), rowid_of(alias), *columns)
    return Op(BOOL_TYPE, False, "COUNTED", args, CallbackFunction(what), deterministic=False)


def _tables(source: Source) -> Iterator[TableSource]:
    if isinstance(source, JoinSource):
        yield from _tables(source.left)
        yield from _tables(source.right)
    elif isinstance(source, TableSource) and source.past is None:
        yield source


def _conditions(source: Source) -> Iterator[Typed | None]:
    if isinstance(source, JoinSource):
        yield source.on
        yield from _conditions(source.left)
        yield from _conditions(source.right)


def _columns(node: Typed) -> Iterator[ColumnRef]:
    if isinstance(node, ColumnRef):
        yield node
    elif isinstance(node, Op):
        for each in node.args:
            yield from _columns(each)


def _within(source: Source) -> Source:
    if isinstance(source, JoinSource):
        return replace(source, left=_within(source.left), right=_within(source.right))
    return replace(source, query=measured(source.query)) if isinstance(source, DerivedSource) else source
