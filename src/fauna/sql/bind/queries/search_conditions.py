"""The conditions that stand in for InnoDB's gap locks when a statement first finds its rows and then locks them by rowid.

Each is a query that one shard can answer alone.  It selects at least the rowids that the search would find in one table, so
that rows which others add later are recognized as phantoms: see `shard.sqlite.mvcc.snapshot`.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from fauna.ir.expressions import (
    BoundSelect,
    ColumnRef,
    DerivedSource,
    JoinSource,
    Op,
    Source,
    TableSource,
    Typed,
    all_of,
    conjuncts,
    has_query,
    is_constant,
)
from fauna.ir.operations import Comparison
from fauna.ir.statements import Matching
from fauna.parser import ast
from fauna.plan.distribution import Distribution
from fauna.plan.query import SKIP_LOCKED, LockedRows
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.locked_rows import row_numbers
from fauna.sql.bind.queries.locked_tables import locked_tables
from fauna.sql.bind.security.barrier import is_leakproof


def conditions_of_read(
    context: BindContext, search: BoundSelect, locking: ast.Locking, distribution: Distribution | None
) -> tuple[LockedRows, ...]:
    """Return the conditions of a locking read.  Without a `distribution`, each shard records the search itself."""
    if distribution is None or locking.wait == SKIP_LOCKED:
        return ()
    return _conditions(context, search, locked_tables(search, locking.of), is_local=len(distribution.gathers) == 1)


def conditions_of_write(context: BindContext, search: BoundSelect, target: TableSource) -> tuple[LockedRows, ...]:
    """Return the condition of an UPDATE or DELETE that locks only the rows which it finds."""
    is_local = not isinstance(search.source, JoinSource) and not has_query(search.where)
    return _conditions(context, search, [target], is_local=is_local)


def _conditions(
    context: BindContext, select: BoundSelect, tables: Sequence[TableSource], *, is_local: bool
) -> tuple[LockedRows, ...]:
    """Compile a condition for each table.  is_local: the search joins no rows of different shards."""
    if context.remote:  # MariaDB has gap locks
        return ()
    found = []
    for table in tables:
        statement = row_numbers(select, [table]) if is_local else _superset(context, select, table)
        if statement is not None:
            found.append(LockedRows(context.compiler.statement(statement), table.table.physical))
    return tuple(found)


def _superset(context: BindContext, select: BoundSelect, table: TableSource) -> Matching | None:
    """Return the table's rows that pass the terms which need no other table.

    None if there are no such terms and a join finds the row by a unique key, where InnoDB locks no gap."""
    terms = list(_terms_for(select, table))
    joined = [(own, other) for term in terms for own, other in _equated(term, table.alias)]
    terms += [copy for own, other in joined for term in terms if (copy := _transferred(term, other, own)) is not None]
    kept = [term for term in terms if _is_only_of(term, table.alias) and (not context.guards or is_leakproof(term))]
    names = {own.name.lower() for own, _ in joined}
    keys = [index.parts for index in table.table.indexes if index.unique]
    if not kept and any(all(part.column.lower() in names for part in parts) for parts in keys):
        return None
    return Matching(table, all_of(kept) if kept else None)


def _terms_for(select: BoundSelect, table: TableSource) -> Iterator[Typed]:
    """Yield the terms that hold wherever a row of `table` takes part in the result."""
    if select.where is not None:
        yield from conjuncts(select.where)
    source = select.source
    while isinstance(source, JoinSource):
        is_left = _has(source.left, table)
        if source.on is not None and source.kind != ("LEFT" if is_left else "RIGHT"):
            yield from conjuncts(source.on)
        source = source.left if is_left else source.right
    if isinstance(source, DerivedSource) and isinstance(source.query, BoundSelect):
        yield from _terms_for(source.query, table)


def _has(source: Source, table: TableSource) -> bool:
    return any(isinstance(part, TableSource) and part.alias == table.alias for part in everything(source))


def _equated(term: Typed, alias: str) -> Iterator[tuple[ColumnRef, ColumnRef]]:
    """Yield the column of `alias` and that of another table, if the term equates two such columns."""
    if isinstance(term, Op) and isinstance(term.operation, Comparison) and term.operation.operator == "=":
        for own, other in (term.args, term.args[::-1]) if len(term.args) == 2 else ():
            if isinstance(own, ColumnRef) and isinstance(other, ColumnRef) and own.source == alias != other.source:
                yield own, other


def _transferred(term: Typed, other: ColumnRef, own: ColumnRef) -> Typed | None:
    """Return a comparison of `other` with constants as one of `own`, which has an equal value."""
    if not isinstance(term, Op) or not (isinstance(term.operation, Comparison) or term.name == "IN"):
        return None
    first = term.args[0]
    is_same = isinstance(first, ColumnRef) and (first.source, first.physical) == (other.source, other.physical)
    if not is_same or own.type != other.type or not all(map(is_constant, term.args[1:])):
        return None
    return replace(term, args=(own, *term.args[1:]))


def _is_only_of(term: Typed, alias: str) -> bool:
    return not has_query(term) and all(part.source == alias for part in everything(term) if isinstance(part, ColumnRef))
