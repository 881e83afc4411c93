"""Locks for subqueries with a locking clause, which are taken before the statement runs."""

from __future__ import annotations

from dataclasses import replace

from fauna.errors import unsupported
from fauna.ir.expressions import (
    BoundCte,
    BoundQuery,
    BoundSelect,
    ColumnRef,
    CteSource,
    DerivedSource,
    InfoSource,
    TableSource,
    Typed,
    all_of,
)
from fauna.parser import ast
from fauna.plan.query import SKIP_LOCKED, InnerLock, QueryPlan
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.call_effects import calls_have_effects
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.locked_tables import has_untraceable_rows, locked_tables
from fauna.sql.bind.queries.repeatable_search import repeatable_search, repeatable_terms
from fauna.sql.distribute.query import distribute
from fauna.sql.distribute.query_parts import mentions_of


def inner_locks(context: BindContext) -> tuple[InnerLock, ...]:
    """Return the inner locks of the statement that has been bound."""
    parts = context.locking.selects
    if context.locking.is_asked and context.times.moments:
        raise unsupported("FOR UPDATE and FOR SHARE together with FOR SYSTEM_TIME")
    return tuple([lock for select, locking in parts for lock in _locks(context, select, locking)])


def _lock(context: BindContext, select: BoundSelect, locking: ast.Locking) -> InnerLock:
    from fauna.sql.bind.queries.locked_rows import locked_rows, row_numbers, without_locked_rows

    tables = [] if has_untraceable_rows(select, locking.of) else locked_tables(select, locking.of)
    skips = locking.wait == SKIP_LOCKED
    free = without_locked_rows(select, locking.of) if skips else select
    numbers = row_numbers(free, tables) if tables else free
    statement = context.compiler.statement(numbers)
    match, match_distribution = locked_rows(context, free, locking.of)
    plan = QueryPlan(
        statement,
        (),
        statement.tables,
        locking.wait or "WAIT",
        match,
        distribution=distribute(context, numbers),
        shared=locking.mode == "SHARE",
        match_distribution=match_distribution,
    )
    return InnerLock(plan, tuple([each.alias for each in tables]) if skips else ())


def _locks(context: BindContext, select: BoundSelect, locking: ast.Locking) -> list[InnerLock]:
    """Plan the locks of one subquery in isolation.  A correlated one locks every row that it could find for any outer row."""
    from fauna.sql.bind.queries.locked_rows import check_names

    check_names(select, locking.of)
    whole = _with_ctes(context, select)
    if not _is_correlated(whole):
        search = whole if has_untraceable_rows(whole, locking.of) else repeatable_search(context, whole, locking)
        if search is not None:
            return [_lock(context, search, locking)]
    terms = repeatable_terms(context, select)
    return [_lock(context, _candidates(table, terms), replace(locking, of=())) for table in locked_tables(select, locking.of)]


def _candidates(table: TableSource, terms: list[Typed]) -> BoundSelect:
    own = [term for term in terms if not _is_correlated(BoundSelect((), table, term)) and _is_of(table, term)]
    return BoundSelect((), table, all_of(own) if own else None)


def _is_of(table: TableSource, term: Typed) -> bool:
    return all(part.source == table.alias for part in everything(term) if isinstance(part, ColumnRef))


def _with_ctes(context: BindContext, select: BoundSelect) -> BoundSelect:
    """Attach the statement's common table expressions that the SELECT reads, directly or indirectly."""
    known = context.locking.ctes
    wanted = _ctes_missed(select)
    for name in reversed(known):  # each reads only those before it
        if name in wanted:
            wanted |= _ctes_missed(known[name].query)
    return replace(select, ctes=tuple([cte for name, cte in known.items() if name in wanted]))


def _ctes_missed(query: BoundQuery) -> set[str]:
    parts = list(everything(query))
    own = {part.name for part in parts if isinstance(part, BoundCte)}
    return {part.cte for part in parts if isinstance(part, CteSource)} - own


def _is_correlated(select: BoundSelect) -> bool:
    parts = list(everything(select))
    own = {part.alias for part in parts if isinstance(part, (TableSource, DerivedSource, CteSource, InfoSource))}
    outer = {part.source for part in parts if isinstance(part, ColumnRef) and part.outer}
    return not outer <= own or bool(_ctes_missed(select))


def are_all_locked(context: BindContext, query: BoundQuery) -> bool:
    """Tell whether subqueries lock every table that a query reads, so that it needs no snapshot."""
    locked = {table.alias for part, locking in context.locking.selects for table in locked_tables(part, locking.of)}
    return all(table.alias in locked for table, _ in mentions_of(query))


def is_pure(context: BindContext) -> bool:
    """Return whether the statement's expressions can be evaluated again, with no effect beyond user variables."""
    return not (context.needed.hashes.any or context.needed.sequences or calls_have_effects(context))


def reads_others(context: BindContext, select: BoundQuery, targets: list[TableSource]) -> bool:
    """Return whether the search depends on tables that others may change: those neither written nor locked by a subquery."""
    locked = {table.alias for part, _ in context.locking.selects for table, _ in mentions_of(_with_ctes(context, part))}
    locked.update([target.alias for target in targets])
    return any(table.alias not in locked and not table.table.temporary for table, _ in mentions_of(select))
