"""The end of a search that stops early: one with a LIMIT, or for MIN or MAX.

Without ORDER BY, any rows within the limit are a correct result.  The search then ends at the greatest rowid of the rows that the
engine finds, so it covers these rows but not those that are added later.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from fauna.ir import expressions as e
from fauna.ir import operations as o
from fauna.ir.expressions import AggregateOp, BoundSelect, ColumnRef, Const, Op, OrderKey, OutputColumn, Typed
from fauna.plan.row_conditions import both, compared, is_not, resolved
from fauna.plan.side_queries import SideQueries
from fauna.plan.table_references import Reference
from fauna.shard.searches import Bound
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE, CHARS

_ZERO: Final = Const(BIGINT_TYPE, False, 0)
_ONE: Final = Const(BIGINT_TYPE, False, 1)


def bound_of(reference: Reference, names: Sequence[str], side: SideQueries) -> Bound | None:
    """Return the bound of a reference, if its query has no other source.  names: the columns that the statement names there."""
    select = reference.select and _as_first_row(reference.select)
    if select is None or select.limit is None or select.distinct or e.has_window(select):
        return None
    if select.aggregate or select.group_by or select.having is not None:
        return None
    limit = select.limit
    if select.offset is not None:
        limit = Op(BIGINT_TYPE, False, "+", (limit, select.offset), o.LimitPlusOffset())
    count = resolved(limit, lambda column: None)
    where = None if select.where is None else resolved(select.where, reference.own_column)
    if count is None or (where is None) != (select.where is None):
        return None
    rows = BoundSelect((), replace(reference.source, alias=reference.alias), where)
    if not select.order_by:
        return _by_rowid(reference, rows, count, names, side) if reference.is_apart else None
    keys = [key for each in select.order_by if (key := _sort_key(reference, select, each)) is not None]
    if len(keys) < len(select.order_by):
        return None
    last = replace(
        rows,
        outputs=tuple([OutputColumn("", f"k{place}", node) for place, (node, _) in enumerate(keys)]),
        where=e.all_of([*e.conjuncts(where), compared(count, ">", _ZERO)]),
        order_by=tuple([OrderKey(None, place, descending) for place, (_, descending) in enumerate(keys, 1)]),
        limit=_ONE,
        offset=Op(BIGINT_TYPE, False, "-", (count, _ONE), o.Arithmetic("-", "FITTING")),
    )
    return _bound(reference.alias, last, keys, side)


def _as_first_row(select: BoundSelect) -> BoundSelect:
    """Return `SELECT MIN(column)` or MAX as the query for the first row in that order, and any other query as it is."""
    match select:
        case BoundSelect(outputs=(OutputColumn(expr=AggregateOp(operation=o.Extreme() as extreme, args=(ColumnRef() as key,))),)):
            if not select.group_by and select.having is None and not select.order_by:
                where = e.all_of([*e.conjuncts(select.where), is_not(key, "NULL")])
                order = OrderKey(key, 0, extreme.greatest, extreme.collation)
                return BoundSelect((), select.source, where, order_by=(order,), limit=_ONE)
    return select


def _sort_key(reference: Reference, select: BoundSelect, key: OrderKey) -> tuple[Typed, bool] | None:
    """Return a sort key with its direction.  A text must be a column in its own collation."""
    given = select.outputs[key.position - 1].expr if key.position else key.expr
    node = None if given is None else resolved(given, reference.own_column)
    if node is None:
        return None
    column = node.column if isinstance(node, ColumnRef) else None
    if node.type.kind in CHARS or key.collation:
        if column is None or not {node.type.collation, key.collation} <= {column.sql_type.collation, ""}:
            return None
    return node, key.descending


def _by_rowid(reference: Reference, rows: BoundSelect, count: Typed, names: Sequence[str], side: SideQueries) -> Bound:
    """Return the bound of a query without ORDER BY.  `last` names the same columns, so that the engine scans the same index."""
    alias = reference.alias
    named = [ColumnRef(BIGINT_TYPE, True, alias, name, name) for name in ("_rowid_", *names)]
    first = replace(rows, outputs=tuple([OutputColumn("", f"k{place}", each) for place, each in enumerate(named)]), limit=count)
    greatest = AggregateOp(BIGINT_TYPE, True, "MAX", (ColumnRef(BIGINT_TYPE, True, "found", "k0", "k0"),), o.Extreme(True))
    is_reached = both(compared(AggregateOp(BIGINT_TYPE, False, "COUNT", (), o.Count()), "=", count), compared(count, ">", _ZERO))
    source = e.DerivedSource(first, "found", materialized=True)
    last = BoundSelect((OutputColumn("", "k0", greatest),), source, having=is_reached, aggregate=True)
    rowid = reference.column(named[0])
    assert rowid is not None
    return _bound(alias, last, [(rowid, False)], side)


def _bound(alias: str, last: BoundSelect, keys: Sequence[tuple[Typed, bool]], side: SideQueries) -> Bound:
    ends = [ColumnRef(node.type, True, alias, f"end{place}", "") for place, (node, _) in enumerate(keys)]
    differs, is_earlier = [], []
    for (node, descending), end in zip(keys, ends, strict=True):
        differs.append(Op(BOOL_TYPE, False, "NOT", (compared(node, "<=>", end),), o.NOT))
        is_null = Op(BOOL_TYPE, False, "IS NULL", (end if descending else node,), o.Is("NULL"))  # NULL is the least value
        is_earlier.append(Op(BOOL_TYPE, True, "OR", (is_null, compared(node, ">" if descending else "<", end)), o.OR))
    within = Op(BOOL_TYPE, True, "CASE", (*differs, *is_earlier, _ONE), o.Case())
    return Bound(side.rows(last), side.row_test(alias, within, ends))
