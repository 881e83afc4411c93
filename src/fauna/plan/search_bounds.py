"""The end of a search that stops early: one with a LIMIT, or for MIN or MAX.

Without ORDER BY, any rows within the limit are a correct result.  The search then ends at the greatest rowid of the rows that the
engine finds, so it covers these rows but not those that are added later.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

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


class End(NamedTuple):
    """Where a search stops: `last` selects the values of `keys`, which are each given with whether they descend."""

    last: BoundSelect
    keys: Sequence[tuple[Typed, bool]]
    is_sorted: bool = True

    def parts(self) -> tuple[Typed, Typed]:
        """Return a condition that the rows up to the end meet, and a LIMIT that is 0 unless that condition has no end to use."""
        (key, descending), last = self.keys[0], self.last
        column = OutputColumn("", "k0", ColumnRef(key.type, True, "found", "k0", "k0"))
        first = BoundSelect((column,), e.DerivedSource(last, "found"))
        end = e.QueryOp(key.type, True, "SUBQUERY", (), o.OneValue(), first)
        within = compared(key, ">=" if descending else "<=", end)
        if key.nullable and not descending:
            within = Op(BOOL_TYPE, True, "OR", (within, _is_null(key)), o.OR)
        return within, Op(BIGINT_TYPE, False, "CASE", (_is_null(end), Const(BIGINT_TYPE, False, -1), _ZERO), o.Case())


def end_of(reference: Reference, names: Sequence[str]) -> End | None:
    """Return the end of a reference whose query sorts by its columns.  names: the columns that the statement names there."""
    select = reference.select and as_first_row(reference.select)
    if select is None or select.limit is None or select.distinct or e.has_window(select):
        return None
    if select.aggregate or select.group_by or select.having is not None:
        return None
    limit = select.limit
    if select.offset is not None:
        limit = Op(BIGINT_TYPE, False, "+", (limit, select.offset), o.LimitPlusOffset())
    count = resolved(limit, lambda column: None)
    where = None if select.where is None else resolved(select.where, reference.peer_column)
    source = _renamed(reference, select.source)
    if count is None or source is None or (where is None) != (select.where is None):
        return None
    rows = BoundSelect((), source, where)
    if not select.order_by:
        return _by_rowid(reference, rows, count, names) if reference.is_apart else None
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
    return End(last, keys)


def _renamed(reference: Reference, source: e.Source | None) -> e.Source | None:
    """Return FROM with the aliases of its references, or None if an ON has a part that is not on the allow-list."""
    if not isinstance(source, e.JoinSource):
        assert isinstance(source, e.TableSource)
        return replace(source, alias=reference.peers[source.alias].alias)
    left, right = _renamed(reference, source.left), _renamed(reference, source.right)
    on = None if source.on is None else resolved(source.on, reference.peer_column)
    if left is None or right is None or (on is None) != (source.on is None):
        return None
    return replace(source, left=left, right=right, on=on)


def as_first_row(select: BoundSelect) -> BoundSelect:
    """Return a query that depends only on one column's MIN or MAX as that for the first row in this order; any other as it is."""
    if not select.aggregate or select.group_by or select.having is not None or select.order_by:
        return select
    match [leaf for output in select.outputs for leaf in _leaves(output.expr)]:
        case [AggregateOp(operation=o.Extreme() as extreme, args=(ColumnRef() as key,)) as one, *others]:
            if all(each == one for each in others):
                where = e.all_of([*e.conjuncts(select.where), is_not(key, "NULL")])
                order = OrderKey(key, 0, extreme.greatest, extreme.collation)
                return BoundSelect((), select.source, where, order_by=(order,), limit=_ONE, ctes=select.ctes)
    return select


def _leaves(node: Typed) -> Iterator[Typed]:
    """Yield the parts of an expression that depend on rows."""
    if isinstance(node, Op):
        for arg in node.args:
            yield from _leaves(arg)
    elif not isinstance(node, (Const, e.Slot, e.SessionValue, e.ValueList)):
        yield node


def _is_null(node: Typed) -> Typed:
    return Op(BOOL_TYPE, False, "IS NULL", (node,), o.Is("NULL"))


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


def _by_rowid(reference: Reference, rows: BoundSelect, count: Typed, names: Sequence[str]) -> End:
    """Return the end of a query without ORDER BY.  `last` names the same columns, so that the engine scans the same index."""
    alias = reference.alias
    named = [ColumnRef(BIGINT_TYPE, True, alias, name, name) for name in ("_rowid_", *names)]
    first = replace(rows, outputs=tuple([OutputColumn("", f"k{place}", each) for place, each in enumerate(named)]), limit=count)
    greatest = AggregateOp(BIGINT_TYPE, True, "MAX", (ColumnRef(BIGINT_TYPE, True, "found", "k0", "k0"),), o.Extreme(True))
    is_reached = both(compared(AggregateOp(BIGINT_TYPE, False, "COUNT", (), o.Count()), "=", count), compared(count, ">", _ZERO))
    source = e.DerivedSource(first, "found", materialized=True)
    last = BoundSelect((OutputColumn("", "k0", greatest),), source, having=is_reached, aggregate=True)
    rowid = reference.column(named[0])
    assert rowid is not None
    return End(last, [(rowid, False)], is_sorted=False)


def bound_of(alias: str, found: End, side: SideQueries) -> Bound:
    last, keys, _ = found
    ends = [ColumnRef(node.type, True, alias, f"end{place}", "") for place, (node, _) in enumerate(keys)]
    differs, is_earlier = [], []
    for (node, descending), end in zip(keys, ends, strict=True):
        differs.append(Op(BOOL_TYPE, False, "NOT", (compared(node, "<=>", end),), o.NOT))
        is_null = _is_null(end if descending else node)  # NULL is the least value
        is_earlier.append(Op(BOOL_TYPE, True, "OR", (is_null, compared(node, ">" if descending else "<", end)), o.OR))
    within = Op(BOOL_TYPE, True, "CASE", (*differs, *is_earlier, _ONE), o.Case())
    return Bound(side.rows(last), side.row_test(alias, within, ends))
