"""The allow-list of last steps that need no scratch database: see `plan.merge`.  Pure."""

from __future__ import annotations

from fauna.ir.expressions import AggregateOp, BoundSelect, ColumnRef, Const, SessionValue, Slot, Typed
from fauna.ir.operations import Extreme, Sum, SumOfCounts
from fauna.nodes import replace
from fauna.plan.merge import Merge, SortKey, Total
from fauna.plan.parameters import ShardStatement, value_of
from fauna.sql.bind.queries.short_sort import is_sortable_text
from fauna.sql.distribute.partial_aggregates import GATHERED, Split
from fauna.sql.distribute.query_parts import ordered_by
from fauna.sql.runtime.collation import sort_keys
from fauna.sqltypes import CHARS


class _NeedsEngine(Exception):
    """The signal that the last step is outside the allow-list."""


def merge_of_stream(statement: ShardStatement, part: BoundSelect, by_row: bool) -> Merge:
    """Return the merge of rows that are the result as they are; by_row: their last column orders them."""
    last = len(part.outputs) - 1
    return Merge(statement, first_row=last, outputs=tuple(range(last))) if by_row else Merge(statement)


def merge_of(statement: ShardStatement, phases: Split) -> Merge | None:
    """Return the merge that does what `phases.finish` does, if there is one."""
    part, finish, first_row = phases
    counts = (finish.offset, finish.limit)
    if finish.group_by or finish.having is not None or finish.where is not None:
        return None
    if not all(each is None or isinstance(each, (Const, Slot, SessionValue)) for each in counts):
        return None
    offset, limit = [value_of(each) if isinstance(each, (Const, Slot, SessionValue)) else None for each in counts]
    try:
        if finish.aggregate:
            totals = tuple([_total(each.expr) for each in finish.outputs])
            return None if finish.order_by else Merge(statement, totals, offset=offset, limit=limit)
        outputs = tuple([_position(each.expr) for each in finish.outputs])
        distinct = tuple([_key(part, each.expr) for each in finish.outputs if finish.distinct])
        order = tuple([replace(_key(part, ordered_by(finish, key)), descending=key.descending) for key in finish.order_by])
    except _NeedsEngine:
        return None
    is_whole_row = outputs == tuple(range(len(part.outputs)))
    return Merge(statement, (), first_row, distinct, order, offset, limit, None if is_whole_row else outputs)


def without_groups(phases: Split) -> BoundSelect:
    """Return the shards' part of a SELECT DISTINCT of texts with all its rows.  SQLite sorts to group, which costs more."""
    number, *others = phases.part.outputs
    assert phases.first_row == 0 and isinstance(number.expr, AggregateOp)
    return replace(phases.part, outputs=(replace(number, expr=number.expr.args[0]), *others), group_by=())


def _position(node: Typed) -> int:
    if not isinstance(node, ColumnRef) or node.source != GATHERED:
        raise _NeedsEngine
    return int(node.physical[1:])


def _key(part: BoundSelect, node: Typed) -> SortKey:
    position = _position(node)
    if node.type.kind not in CHARS:
        return SortKey(position)
    if not is_sortable_text(part.outputs[position].expr):
        raise _NeedsEngine
    return SortKey(position, sort_keys(node.type.collation))


def _total(node: Typed) -> tuple[Total, int]:
    match node:
        case AggregateOp(operation=SumOfCounts(), args=[column]):
            return "COUNT", _position(column)
        case AggregateOp(operation=Sum("NARROW" | "WIDE" as numbers, False), args=[column]):
            return "WIDE SUM" if numbers == "WIDE" else "SUM", _position(column)
        case AggregateOp(operation=Extreme(greatest, ""), args=[column]) if node.type.kind not in CHARS:
            return "MAX" if greatest else "MIN", _position(column)
    raise _NeedsEngine
