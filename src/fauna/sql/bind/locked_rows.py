"""Which rows FOR UPDATE and FOR SHARE lock: those of the tables in FROM that the answer is made of."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from fauna.answer import BIGINT_TYPE
from fauna.errors import error
from fauna.plan.distribution import Distribution
from fauna.plan.query import LockedRows
from fauna.shard.operations import Ours
from fauna.shard.statements import Matching
from fauna.shard.typed import (
    BoundQuery,
    BoundSelect,
    CteSource,
    DerivedSource,
    JoinSource,
    Op,
    OutputColumn,
    Source,
    TableSource,
    Typed,
)
from fauna.sql import ast
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.distribute import distribute
from fauna.sql.bind.operators import all_of
from fauna.sql.bind.place import is_spread
from fauna.sql.bind.target_rows import rowid_of


def passing_over(query: BoundQuery, locking: ast.Locking) -> BoundQuery:
    """SKIP LOCKED: without the rows that others have locked."""
    if not isinstance(query, BoundSelect) or query.source is None:
        return query
    source, free = _among_free(query.source, locking)
    terms = [] if query.where is None else [query.where]
    return replace(query, source=source, where=all_of([*terms, *free])) if free or source is not query.source else query


def _among_free(source: Source, locking: ast.Locking) -> tuple[Source, list[Typed]]:
    """What is asked of its rows; where an outer join may have none, ON asks it."""
    if isinstance(source, TableSource):
        return source, [_free(source)] if _is_locked(source, locking) else []
    if not isinstance(source, JoinSource):
        return source, []
    (left, of_left), (right, of_right) = _among_free(source.left, locking), _among_free(source.right, locking)
    asked = of_right if source.kind == "LEFT" else of_left if source.kind == "RIGHT" else []
    on = all_of([*([source.on] if source.on is not None else []), *asked]) if asked else source.on
    left_over = of_left if source.kind == "LEFT" else of_right if source.kind == "RIGHT" else [*of_left, *of_right]
    return replace(source, left=left, right=right, on=on), left_over


def _free(source: TableSource) -> Typed:
    taken = Ours("fauna_free", last=(source.table.physical,))
    return Op(BIGINT_TYPE, False, "FREE", (rowid_of(source.alias),), taken)


def _is_locked(source: TableSource, locking: ast.Locking) -> bool:
    return source.past is None and (not locking.of or source.name in locking.of)


def _sources(source: Source) -> Iterator[Source]:
    if isinstance(source, JoinSource):
        yield from _sources(source.left)
        yield from _sources(source.right)
    else:
        yield source


def locked_rows(
    context: BindContext, select: BoundQuery, locking: ast.Locking
) -> tuple[tuple[LockedRows, ...], Distribution | None]:
    """By table; empty where they cannot be told, and all that is read is locked.  With several shards one statement finds those
    of all tables, and the second value says how."""
    if not isinstance(select, BoundSelect) or select.source is None:
        return (), None
    sources = list(_sources(select.source))
    _check_names(sources, locking)
    tables = [each for each in sources if isinstance(each, TableSource) and _is_locked(each, locking)]
    # A view's rows are its tables'.
    known = all(isinstance(each, (TableSource, CteSource, DerivedSource)) and not _is_view(context, each) for each in sources)
    if not known or not tables:
        return (), None
    first = _lets_some_through(select)
    if isinstance(select.source, TableSource) and not first:
        whole = context.compiler.statement(Matching(select.source, select.where))
        return (LockedRows(whole, select.source.table.physical),), None
    if any(is_spread(context.catalog, each.table) for each in tables):
        wanted = _numbers(select, tables, first=first)
        statement = context.compiler.statement(wanted)
        return tuple([LockedRows(statement, each.table.physical) for each in tables]), distribute(context, wanted)
    return tuple([
        LockedRows(context.compiler.statement(_numbers(select, [each], first=first)), each.table.physical) for each in tables
    ]), None  # fmt: skip


def _check_names(sources: list[Source], locking: ast.Locking) -> None:
    names = {each.name for each in sources if isinstance(each, TableSource)}
    for name in locking.of:
        if name not in names and len(names) == len(sources):
            raise error("UNRESOLVED_TABLE_LOCK", name)


def _is_view(context: BindContext, source: Source) -> bool:
    return isinstance(source, DerivedSource) and source.alias in context.needed.sources


def _numbers(select: BoundSelect, tables: Sequence[TableSource], *, first: bool) -> BoundSelect:
    """The rowids of the tables' rows, NULL where an outer join has none."""
    numbers = [OutputColumn("", f"n{at}", rowid_of(each.alias)) for at, each in enumerate(tables)]
    if first:
        return replace(select, outputs=(*numbers, *select.outputs))  # ORDER BY may need those
    return BoundSelect(tuple(numbers), select.source, select.where)


def _lets_some_through(select: BoundSelect) -> bool:
    """Whether LIMIT says which rows are locked: not where a row of the result is not one of the tables."""
    if select.limit is None or select.offset is not None:
        return False
    return not (select.group_by or select.having is not None or select.distinct or select.aggregate)
