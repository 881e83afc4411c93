"""The rows that FOR UPDATE and FOR SHARE lock: those of the tables in FROM that the result comes from."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fauna.errors import error
from fauna.ir.expressions import BoundSelect, ColumnRef, JoinSource, Op, OutputColumn, TableSource, Typed, conjuncts, has_query
from fauna.ir.operations import Free, LimitPlusOffset
from fauna.ir.statements import Matching
from fauna.plan.distribution import Distribution
from fauna.plan.query import LockedRows
from fauna.plan.search_bounds import as_first_row
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.locked_tables import (
    Names,
    has_untraceable_rows,
    is_row_by_row,
    locked_tables,
    sources_of,
    with_rowid,
    with_rows_tested,
)
from fauna.sql.bind.writes.target_rows import rowid_of
from fauna.sql.distribute.place import is_spread
from fauna.sql.distribute.query import distribute
from fauna.sql.distribute.query_parts import mentions_of
from fauna.sqltypes import BIGINT_TYPE


def without_locked_rows(select: BoundSelect, of: Names) -> BoundSelect:
    """Exclude the rows that other transactions have locked, for SKIP LOCKED."""
    return with_rows_tested(select, of, _free)


def _free(source: TableSource) -> Typed:
    return Op(BIGINT_TYPE, False, "FREE", (rowid_of(source.alias),), Free(source.table.physical))


def locked_rows(context: BindContext, select: BoundSelect, of: Names) -> tuple[tuple[LockedRows, ...], Distribution | None]:
    """Return the rows to lock, by table; empty if they cannot be determined, so that all rows read are locked.  With several
    shards one statement finds those of all tables, and the second value is its distribution.
    """
    tables = locked_tables(select, of)
    if has_untraceable_rows(select, of) or not tables:
        return (), None
    if not context.remote and (first := as_first_row(select)) is not select and _is_end_of_index(first):
        select = first
    # A subquery's tables may be on other shards than the row.
    needs_others = context.catalog.slots.shards > 1 and has_query(select.where)
    if isinstance(select.source, TableSource) and not _is_limited(select) and not select.ctes and not needs_others:
        whole = context.compiler.statement(Matching(select.source, select.where))
        return (LockedRows(whole, select.source.table.physical),), None
    if any(is_spread(context.catalog, each.table) for each in (*tables, *[source for source, _ in mentions_of(select)])):
        wanted = row_numbers(select, tables)
        statement = context.compiler.statement(wanted)
        parts = (
            [part for part in everything(select) if isinstance(part, (TableSource, JoinSource))] if _is_limited(select) else []
        )
        found = tuple([LockedRows(statement, each.table.physical, are_first_rows=len(parts) == 1) for each in tables])
        return found, distribute(context, wanted)
    return tuple([
        LockedRows(context.compiler.statement(row_numbers(select, [each])), each.table.physical) for each in tables
    ]), None  # fmt: skip


def _is_end_of_index(first: BoundSelect) -> bool:
    """Return whether InnoDB finds a MIN or MAX in one step: an index has the columns that WHERE fixes, and then this one."""
    source, key, fixed = first.source, first.order_by[0].expr, set[str]()
    if not isinstance(source, TableSource) or not isinstance(key, ColumnRef) or has_query(first.where):
        return False
    for term in conjuncts(first.where):
        names = {part.physical for part in everything(term) if isinstance(part, ColumnRef)} - {key.physical}
        if names and not (len(names) == 1 and isinstance(term, Op) and term.name in ("=", "<=>", "IS NULL")):
            return False
        fixed |= names
    table = source.table
    suffix = table.clustered_key.parts if table.clustered_key is not None else ()
    indexes = [[table.by_name[part.column.lower()].physical for part in (*index.parts, *suffix)] for index in table.indexes]
    return any({*names[: len(fixed)]} == fixed and names[len(fixed) :][:1] == [key.physical] for names in indexes)


def check_names(select: BoundSelect, of: Names) -> None:
    sources = sources_of(select.source)
    names = {each.name for each in sources if isinstance(each, TableSource)}
    for name in of:
        if sources and name not in names and len(names) == len(sources):
            raise error("UNRESOLVED_TABLE_LOCK", name)


def row_numbers(select: BoundSelect, tables: Sequence[TableSource]) -> BoundSelect:
    """Select the rowids of the locked rows, including those before OFFSET; NULL where an outer join has none."""
    source, numbers = select.source, list[OutputColumn]()
    assert source is not None
    for at, table in enumerate(tables):
        source, rowid = with_rowid(source, table)
        assert rowid is not None
        numbers.append(OutputColumn("", f"n{at}", rowid))
    if select.limit is None or not _is_limited(select):
        return BoundSelect(tuple(numbers), source, select.where, ctes=select.ctes)
    limit = select.limit
    if select.offset is not None:
        limit = Op(BIGINT_TYPE, False, "+", (limit, select.offset), LimitPlusOffset())
    order = tuple([replace(key, expr=key.expr or select.outputs[key.position - 1].expr, position=0) for key in select.order_by])
    return BoundSelect(tuple(numbers), source, select.where, order_by=order, limit=limit, ctes=select.ctes)


def _is_limited(select: BoundSelect) -> bool:
    """Return whether LIMIT restricts the locked rows, which requires each result row to be a row of FROM."""
    return select.limit is not None and is_row_by_row(select)
