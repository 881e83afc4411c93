"""The tables that a locking clause covers: those in its FROM, also behind views.  A derived table needs its own clause."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from fauna.ir.expressions import (
    BoundQuery,
    BoundSelect,
    ColumnRef,
    DerivedSource,
    JoinSource,
    OutputColumn,
    Source,
    TableSource,
    Typed,
    condition_of,
    has_window,
)
from fauna.sqltypes import BIGINT_TYPE

RowTest = Callable[[TableSource], Typed]
Names = tuple[str, ...]
"""The names in FOR UPDATE OF; empty for all tables."""


def sources_of(source: Source | None) -> list[Source]:
    """Return the row sources in FROM."""
    if isinstance(source, JoinSource):
        return [*sources_of(source.left), *sources_of(source.right)]
    return [source] if source is not None else []


def locked_tables(select: BoundSelect, of: Names) -> list[TableSource]:
    found: list[TableSource] = []
    for source in sources_of(select.source):
        if isinstance(source, TableSource) and _is_locked(source, of):
            found.append(source)
        elif (view := _plain_view(source, of)) is not None:
            found += locked_tables(view, ())
    return found


def has_untraceable_rows(select: BoundSelect, of: Names) -> bool:
    """Return whether the SELECT reads a view whose rows cannot be traced to base table rows."""
    views = [_plain_view(source, of) for source in sources_of(select.source) if _is_view(source, of)]
    return any(view is None or has_untraceable_rows(view, ()) for view in views)


def is_row_by_row(select: BoundSelect) -> bool:
    """Return whether each result row corresponds to one row of FROM."""
    return not (select.group_by or select.having is not None or select.distinct or select.aggregate or has_window(select))


def _is_locked(source: TableSource, of: Names) -> bool:
    return source.past is None and (not of or source.name in of)


def _is_view(source: Source, of: Names) -> bool:
    return isinstance(source, DerivedSource) and bool(source.view) and (not of or source.view in of)


def _plain_view(source: Source, of: Names) -> BoundSelect | None:
    query: BoundQuery | None = source.query if isinstance(source, DerivedSource) and _is_view(source, of) else None
    return query if isinstance(query, BoundSelect) and query.limit is None and is_row_by_row(query) else None


def with_rows_tested(select: BoundSelect, of: Names, test: RowTest) -> BoundSelect:
    """Restrict the locked tables to the rows that pass `test`."""
    if select.source is None:
        return select
    source, tests = _tested(select.source, of, test)
    return replace(select, source=source, where=_all(select.where, tests))


def _tested(source: Source, of: Names, test: RowTest) -> tuple[Source, list[Typed]]:
    """Return the source and the tests for its rows; on the nullable side of an outer join they go into ON."""
    if isinstance(source, TableSource):
        return source, [test(source)] if _is_locked(source, of) else []
    if isinstance(source, DerivedSource) and (view := _plain_view(source, of)) is not None:
        return replace(source, query=with_rows_tested(view, (), test)), []
    if not isinstance(source, JoinSource):
        return source, []
    (left, of_left), (right, of_right) = _tested(source.left, of, test), _tested(source.right, of, test)
    asked = of_right if source.kind == "LEFT" else of_left if source.kind == "RIGHT" else []
    left_over = of_left if source.kind == "LEFT" else of_right if source.kind == "RIGHT" else [*of_left, *of_right]
    return replace(source, left=left, right=right, on=_all(source.on, asked)), left_over


def _all(condition: Typed | None, tests: list[Typed]) -> Typed | None:
    terms = tests if condition is None else [condition, *tests]
    return condition_of(terms)


def with_rowid(source: Source, table: TableSource) -> tuple[Source, Typed | None]:
    """Return FROM with views that expose the rowid of `table`, and the expression for it, or None if the table is absent."""
    if isinstance(source, TableSource) and source.alias == table.alias:
        return source, ColumnRef(BIGINT_TYPE, True, table.alias, "_rowid_", "_rowid_")
    if isinstance(source, JoinSource):
        (left, in_left), (right, in_right) = with_rowid(source.left, table), with_rowid(source.right, table)
        return replace(source, left=left, right=right), in_left or in_right
    if isinstance(source, DerivedSource) and (view := _plain_view(source, ())) is not None and view.source is not None:
        inner, rowid = with_rowid(view.source, table)
        if rowid is not None:
            name = f"n{table.alias}"
            query = replace(view, source=inner, outputs=(*view.outputs, OutputColumn("", name, rowid)))
            return replace(source, query=query), ColumnRef(BIGINT_TYPE, True, source.alias, name, name)
    return source, None
