"""Two-phase execution of a SELECT: each shard groups, sorts and limits its own rows, and the results are merged.  Pure."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final, NamedTuple

from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    ColumnRef,
    Const,
    JoinSource,
    Op,
    OrderKey,
    OutputColumn,
    QueryOp,
    TableSource,
    Typed,
    has_aggregate,
    has_window,
)
from fauna.ir.operations import SUM_OF_WORD_COUNTS, WORD_COUNTS, Average, Count, Extreme, LimitPlusOffset, Sum, SumOfCounts
from fauna.sql.bind.bound_trees import expressions_of, nodes_of
from fauna.sql.bind.writes.target_rows import rowid_of
from fauna.sql.distribute.conditions import varies
from fauna.sql.distribute.query_parts import has_row_numbers, ordered_by, sources_in
from fauna.sqltypes import BIGINT_TYPE, CHARS, INTEGERS, Kind, SqlType, decimal_type

_SUM_DIGITS: Final = 22  # that a sum has beyond its operand
GATHERED: Final = "g"
"""The SQL alias of the shards' rows in `Split.finish`."""


class Split(NamedTuple):
    """A SELECT in two phases.

    part       runs on each shard; its outputs are named c0, c1, …
    finish     merges their rows; it lacks its FROM
    first_row  the output by which the rows are put into the order of a single shard, or -1
    """

    part: BoundSelect
    finish: BoundSelect
    first_row: int


def has_bare_columns(select: BoundSelect) -> bool:
    """Return whether a column is named outside aggregates; a shard without rows has no value for it."""

    def bare(node: Any) -> bool:
        if isinstance(node, ColumnRef):
            return True
        return isinstance(node, (Op, QueryOp)) and any(bare(arg) for arg in node.args)

    return any(bare(node) for node in expressions_of(replace(select, where=None)))


def can_be_merged(select: BoundSelect) -> bool:
    return all(
        _is_two_step(node)
        for expression in expressions_of(select)
        for node in nodes_of(expression)
        if isinstance(node, AggregateOp)
    )


def _is_two_step(node: AggregateOp) -> bool:
    if node.distinct:
        return node.name == "COUNT" and len(node.args) == 1 and isinstance(node.args[0], ColumnRef)
    if node.name in ("MIN", "MAX"):
        # Of texts that are equal, the one that came first is shown.
        return node.type.kind not in CHARS
    # A sum of DOUBLEs depends on the order in which they are added.
    exact = node.type.kind is Kind.DECIMAL
    return node.name in ("COUNT", WORD_COUNTS) or exact and node.name in ("SUM", "AVG")


def is_distinct_texts(select: BoundSelect) -> bool:
    """Return whether this is SELECT DISTINCT of plain columns of one table, some of them texts, ordered only by those."""
    columns = [o.expr for o in select.outputs]
    ordered = [key.expr for key in select.order_by if key.expr is not None]
    return (
        select.distinct
        and not select.group_by
        and not select.aggregate
        and isinstance(select.source, TableSource)
        and all(isinstance(expr, ColumnRef) for expr in columns)
        and all(expr in columns for expr in ordered)
        and any(expr.type.kind in CHARS for expr in columns)
    )


ALIKE: Final = INTEGERS | {Kind.DECIMAL, Kind.YEAR, Kind.DATE}
"""Kinds of columns whose values are the same to the bit when they are equal."""


def is_indifferent(query: BoundQuery) -> bool:
    """Return whether the result is independent of row order: exact aggregates, group keys whose equal values are identical,
    and no warnings about a row's value.
    """
    if not isinstance(query, BoundSelect) or query.ctes or query.source is None or query.rollup or has_window(query):
        return False
    if not (query.aggregate or query.group_by) or not can_be_merged(query):
        return False
    sources = list(sources_in(query.source))
    if not all(isinstance(source, (TableSource, JoinSource)) for source in sources):
        return False
    conditions = [source.on for source in sources if isinstance(source, JoinSource) and source.on is not None]
    for expression in (*expressions_of(query), *conditions):
        for node in nodes_of(expression):
            if isinstance(node, QueryOp) or varies(node):
                return False
            if isinstance(node, (ColumnRef, AggregateOp)) and node.type.kind not in ALIKE:
                return False
    return all(isinstance(key.expr, ColumnRef) for key in query.group_by) and shows_only_groups(query)


def shows_only_groups(select: BoundSelect) -> bool:
    """Return whether a SELECT has groups and shows nothing of a particular row in them, not even its spelling of a key."""
    keys = [key.expr for key in select.group_by]
    if not (select.aggregate or keys) or not all(key is not None and key.type.kind in ALIKE for key in keys):
        return False

    def shows_a_row(node: Any) -> bool:
        if node in keys:
            return False
        return isinstance(node, (ColumnRef, QueryOp)) or isinstance(node, Op) and any(map(shows_a_row, node.args))

    # WHERE applies to rows; everything else applies to groups.
    return can_be_merged(select) and not any(map(shows_a_row, expressions_of(replace(select, where=None))))


class Merge:
    """A two-phase split of a grouping SELECT: each shard computes `outputs`, and `expr` builds the rest from them."""

    def __init__(self, select: BoundSelect, table: str) -> None:
        """Start the split.  table: the SQL alias of the only table that is read, or ""."""
        self.outputs: list[OutputColumn] = []
        self.distinct: list[Typed] = []  # what COUNT(DISTINCT …) counts
        self.first_row = -1  # the output with the rowid of a group's first row, whose spelling of the keys is shown
        self._keys = [key.expr for key in select.group_by]
        if table and self._keys:
            self.first_row = 0
            rowid = rowid_of(table)
            self._place(AggregateOp(BIGINT_TYPE, True, "MIN", (rowid,), Extreme(greatest=False)))
        for key in self._keys:
            assert key is not None
            self._place(key)

    def _place(self, node: Typed) -> ColumnRef:
        for position, output in enumerate(self.outputs):
            if output.expr == node:
                return gathered_column(position, node)
        self.outputs.append(OutputColumn("", f"c{len(self.outputs)}", node))
        return gathered_column(len(self.outputs) - 1, node)

    def expr(self, node: Typed | None) -> Any:
        if node is None:
            return None
        if node in self._keys or isinstance(node, ColumnRef):
            return self._place(node)
        if isinstance(node, AggregateOp):
            return self._aggregate(node)
        if isinstance(node, Op):
            if not has_aggregate(node) and any(isinstance(inner, ColumnRef) for inner in nodes_of(node)):
                return self._place(node)
            return replace(node, args=tuple(self.expr(arg) for arg in node.args))
        if isinstance(node, QueryOp):
            return self._place(node)
        return node

    def _aggregate(self, node: AggregateOp) -> Typed:
        if node.distinct:
            (counted,) = node.args
            if counted not in self.distinct:
                self.distinct.append(counted)
            return replace(node, args=(self._place(counted),))
        return of_parts(node, self._place)


def of_parts(node: AggregateOp, place: Callable[[AggregateOp], Typed]) -> AggregateOp:
    """Return the aggregate over partial results.  `place` has a shard compute an aggregate, and returns its column."""
    if node.name == "COUNT":
        return replace(node, args=(place(node),), operation=SumOfCounts())
    if node.name == WORD_COUNTS:
        return replace(node, args=(place(node),), operation=SUM_OF_WORD_COUNTS)
    average = node.operation
    if not isinstance(average, Average):
        return replace(node, args=(place(node),))
    total = place(
        replace(
            node, type=_type_of_sum(node, average), name="SUM", args=node.args[:1], operation=Sum(average.numbers), extra_scale=0
        )
    )
    counted = place(AggregateOp(BIGINT_TYPE, False, "COUNT", node.args[-1:], Count()))
    return replace(node, args=(total, counted), operation=replace(average, of_parts=True))


def _type_of_sum(node: AggregateOp, average: Average) -> SqlType:
    """Return the type of the sum within an average, which has the operand's scale and not the quotient's."""
    assert average.quotient is not None
    return decimal_type(node.type.length + _SUM_DIGITS, average.quotient.dividend, wide=average.numbers == "WIDE")


def gathered_column(position: int, node: Typed) -> ColumnRef:
    """Return the column of the scratch table that has an output of a pushed-down SELECT."""
    return ColumnRef(node.type, node.nullable, GATHERED, f"c{position}", f"c{position}")


def split(select: BoundSelect, *, whole_groups: bool, ordered: bool) -> Split:
    """Split a SELECT that each shard can run on its own rows.

    whole_groups  no group has rows on several shards
    ordered       the result may depend on the order in which rows are read
    """
    if not whole_groups:
        return _regrouped(select, ordered)
    if is_distinct_texts(select):
        # The first of equal texts is shown, as in a group.
        grouped = _regrouped(replace(select, distinct=False, group_by=tuple([OrderKey(o.expr) for o in select.outputs])), ordered)
        return grouped._replace(finish=replace(grouped.finish, distinct=True, group_by=()))
    return _sorted(select)


def _sorted(select: BoundSelect) -> Split:
    """Split a SELECT whose groups, if any, are complete: DISTINCT, the order and the limit are applied again."""
    outputs = [OutputColumn("", f"c{i}", o.expr) for i, o in enumerate(select.outputs)]
    order: list[OrderKey] = []
    for key in select.order_by:
        expr = ordered_by(select, key)
        position = next((i for i, o in enumerate(outputs) if o.expr == expr), len(outputs))
        if position == len(outputs):
            outputs.append(OutputColumn("", f"c{position}", expr))
        order.append(replace(key, expr=gathered_column(position, expr), position=0))
    limited = select.limit is not None and not select.distinct
    first_row = -1
    # Without ORDER BY, the first rows are those that a single shard would return first; likewise among equal texts.
    by_appearance = limited and not order
    if select.distinct and len(outputs) > len(select.outputs):
        by_appearance = any(o.expr.type.kind in CHARS for o in select.outputs)
    if by_appearance and has_row_numbers(select.source) and not select.group_by:
        assert isinstance(select.source, TableSource)
        first_row = len(outputs)
        outputs.append(OutputColumn("", f"c{first_row}", rowid_of(select.source.alias)))
    part = replace(
        select,
        outputs=tuple(outputs),
        # The first rows of the result are among the first rows of the shards.
        order_by=select.order_by if limited else (),
        limit=first_rows(select) if limited else None,
        offset=None,
        distinct=select.distinct and len(outputs) == len(select.outputs),
    )
    named = tuple(OutputColumn(o.name, o.alias, gathered_column(i, o.expr)) for i, o in enumerate(select.outputs))
    finish = BoundSelect(named, order_by=tuple(order), limit=select.limit, offset=select.offset, distinct=select.distinct)
    return Split(part, finish, first_row)


def _regrouped(select: BoundSelect, ordered: bool) -> Split:
    """Group on each shard, then merge the groups that have the same key."""
    source = select.source
    merge = Merge(select, source.alias if isinstance(source, TableSource) and ordered and has_row_numbers(source) else "")
    outputs = tuple(replace(o, expr=merge.expr(o.expr)) for o in select.outputs)
    having = merge.expr(select.having) if select.having is not None else None
    order = tuple(replace(key, expr=merge.expr(ordered_by(select, key)), position=0) for key in select.order_by)
    if not merge.outputs:  # only constants: all that matters is whether a group exists
        merge.outputs.append(OutputColumn("", "c0", Const(BIGINT_TYPE, False, 1)))
    # Each shard also groups by the arguments of COUNT(DISTINCT), so that it returns their values.
    finer = (*select.group_by, *[OrderKey(arg) for arg in merge.distinct])
    part = replace(
        select, outputs=tuple(merge.outputs), group_by=finer, having=None, order_by=(), limit=None, offset=None, distinct=False
    )
    group_by = tuple(replace(key, expr=merge.expr(key.expr)) for key in select.group_by if key.expr is not None)
    tail = (order, select.limit, select.offset, select.distinct)
    return Split(part, BoundSelect(outputs, None, None, group_by, having, *tail, aggregate=select.aggregate), merge.first_row)


def first_rows(select: BoundSelect) -> Typed | None:
    """Return how many rows of each shard LIMIT and OFFSET may need."""
    if select.limit is None or select.offset is None:
        return select.limit
    return Op(BIGINT_TYPE, False, "+", (select.limit, select.offset), LimitPlusOffset())
