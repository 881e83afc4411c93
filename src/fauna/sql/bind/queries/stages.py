"""Staged evaluation: a SELECT split into a materialized derived table and the rest of the SELECT over its columns.

SQLite evaluates an expression wherever its text stands, and refuses an aggregate in most places of a subquery.  A value that
the first stage has computed is an ordinary column for the second.
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from dataclasses import replace
from types import NoneType
from typing import Any

from fauna.ir.expressions import (
    AggregateOp,
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    Op,
    OutputColumn,
    QueryOp,
    SessionValue,
    Slot,
    Typed,
    WindowOp,
    extra_scale,
    has_aggregate,
    has_varying_call,
    is_random_call,
    is_volatile_call,
    same_value,
)
from fauna.ir.operations import SAME, FullTextRelevance, Near
from fauna.sql.bind.bound_trees import (
    computed_outputs,
    contains,
    everything,
    is_correlated,
    nodes_of,
    rewritten,
    with_outer,
    with_parts,
)
from fauna.sql.bind.expressions.forms import exact_form, output_form
from fauna.sql.bind.expressions.instants import converted_instant
from fauna.sql.bind.queries.sorted_first import compares_ciphertext
from fauna.sql.bind.security.hashed import hidden
from fauna.sqltypes import BOOL_TYPE


class Stage:
    """The columns of a first stage, collected while the second is written.

    alias  the SQL alias of the derived table"""

    def __init__(self, alias: str) -> None:
        self.alias = alias
        self.outputs: list[OutputColumn] = []

    def carry(self, node: Typed, *, outer: bool = False) -> Typed:
        """Have the first stage compute `node`, and return what reads it in the second.  outer: in a subquery of the second."""
        instant = converted_instant(node)
        if instant is not None and isinstance(node, Op):  # the second stage sorts and compares TIMESTAMPs in UTC, too
            return replace(node, args=(self.carry(instant, outer=outer),))
        if isinstance(node, Op) and (stored := hidden(node)) is not None:  # the second stage may verify the hash
            return replace(node, args=(self.carry(stored, outer=outer),))
        is_random = contains(node, is_random_call) or has_varying_call(node)
        output = next((each for each in self.outputs if each.expr is node or not is_random and each.expr == node), None)
        if output is None:
            output = OutputColumn("", f"k{len(self.outputs) + 1}", node)
            self.outputs.append(output)
        column = ColumnRef(node.type, node.nullable, self.alias, output.alias, "", outer=outer, form=exact_form(node))
        if isinstance(node, ColumnRef):
            return replace(column, name=node.name, source_name=node.source_name, column=node.column)
        hidden_digits = extra_scale(node)
        return Op(node.type, node.nullable, "VALUE", (column,), SAME, hidden_digits) if hidden_digits else column

    def source(self, first: BoundSelect) -> DerivedSource:
        """Return the derived table: `first` with the collected columns."""
        outputs = tuple(self.outputs) or (OutputColumn("", "k1", Const(BOOL_TYPE, False, 1)),)
        first = replace(first, outputs=outputs, order_by=(), limit=None, offset=None, distinct=False)
        return DerivedSource(first, self.alias, materialized=True)


def split_after_where(
    stage: Stage, select: BoundSelect, own: Container[str], once: Sequence[Typed], groups: Stage | None
) -> BoundSelect:
    """Split `select` behind its WHERE.

    own     the SQL aliases of its FROM
    once    the expressions that the first stage evaluates
    groups  a later stage of the same SELECT, whose columns are rewritten too"""

    def change(node: Any) -> Any:
        if any(node is each for each in once) or needs_index(node, own) or _searches_ciphertext(node, own):
            return stage.carry(node)
        if isinstance(node, ColumnRef) and node.source in own:
            return stage.carry(replace(node, outer=False), outer=node.outer)
        return None

    second = rewritten(replace(_with_forms(select), source=None, where=None), change)
    if groups is not None:
        groups.outputs[:] = rewritten(tuple(groups.outputs), change)
    first = BoundSelect((), select.source, select.where)
    source = replace(stage.source(first), initializes=select.rollup and not is_correlated(first))  # each level reads it
    return replace(second, source=source)  # type: ignore[no-any-return]


def _searches_ciphertext(node: Any, own: Container[str]) -> bool:
    """Tell whether a DETERMINISTIC column of FROM is compared with constants, which needs DECRYPT in a later stage."""
    if not isinstance(node, Op) or not compares_ciphertext(node):
        return False
    columns = [each for each in node.args if not isinstance(each, (Const, Slot, SessionValue))]
    return all(isinstance(each, ColumnRef) and each.source in own and not each.outer for each in columns)


def split_after_groups(stage: Stage, select: BoundSelect, own: Container[str]) -> BoundSelect:
    """Split a grouping `select` behind its GROUP BY: subqueries, window functions and ORDER BY then see finished groups."""
    keys = [key.expr for key in select.group_by if key.expr is not None]
    once = reused_group_columns(select, stage)

    def in_subquery(node: Any) -> Any:
        if isinstance(node, ColumnRef) and node.source in own:
            return stage.carry(replace(node, outer=False), outer=True)
        return stage.carry(node, outer=True) if any(node is each for each in once) else None

    def is_of_second(node: Any) -> bool:
        return isinstance(node, (QueryOp, WindowOp)) or isinstance(node, ColumnRef) and node.source == stage.alias

    def is_of_group(node: Any) -> bool:
        return isinstance(node, AggregateOp) or isinstance(node, ColumnRef) and node.source in own

    def change(node: Any) -> Any:
        if not isinstance(node, Typed):
            return None
        if isinstance(node, AggregateOp) or any(same_value(node, key) for key in keys) or any(node is each for each in once):
            return stage.carry(node)
        if isinstance(node, WindowOp):
            function = with_parts(node.function, lambda part: rewritten(part, change))
            partition, order = rewritten((node.partition_by, node.order_by), change)
            return replace(node, function=function, partition_by=partition, order_by=order)
        if isinstance(node, QueryOp):
            args = rewritten(node.args, change)
            return replace(node, args=with_outer(args, (stage.alias,), False), query=rewritten(node.query, in_subquery))
        if contains(node, lambda part: is_of_second(part) or _is_foreign(part, own) or _has_effect(part)):
            return None
        return stage.carry(node) if contains(node, is_of_group) or contains(node, _is_grouping) else node

    early = not contains(select.having, lambda part: is_of_second(part) or is_random_call(part) or _is_foreign(part, own))
    early = early and not any(_has(select.having, node) for node in once)
    select = _with_forms(select)
    outputs, where, order = rewritten((select.outputs, None if early else select.having, select.order_by), change)
    source = stage.source(replace(select, having=select.having if early else None))
    return BoundSelect(outputs, source, where, (), None, order, select.limit, select.offset, select.distinct)


def reused_random_columns(select: BoundSelect) -> list[Typed]:
    """Return the random expressions of the select list that another clause names, or that the compiled query would repeat."""
    random = [node for node in computed_outputs(select) if contains(node, is_random_call)]
    random = [node for node in random if not has_aggregate(node) and not contains(node, lambda part: isinstance(part, WindowOp))]
    if not random or select.aggregate and not select.group_by:
        return []
    sorted_by = [key.expr for key in select.order_by if key.collation or not key.position]
    readers = [key.expr for key in select.group_by]
    if not select.aggregate:
        if select.distinct:
            return random
        readers += [select.having, *sorted_by]
    return [
        node
        for node in random
        if any(_has(reader, node) for reader in readers)
        or not select.aggregate
        and sum(_has(output.expr, node) for output in select.outputs) > 1
    ]


def repeated_arguments(select: BoundSelect) -> list[Typed]:
    """Return the varying arguments of aggregates, and parts of a ROLLUP, that the compiled query would repeat."""
    clauses = (*computed_outputs(select), select.having, *[key.expr for key in select.order_by])
    nodes = [node for clause in clauses if not isinstance(clause, (ColumnRef, NoneType)) for node in nodes_of(clause)]
    if not nodes and not select.rollup:
        return []
    windowed = [node.function for node in nodes if isinstance(node, WindowOp)]
    calls = [node for node in nodes if isinstance(node, AggregateOp) and (node.distinct or node.order_by or select.rollup)]
    calls += [node for node in windowed if isinstance(node, AggregateOp) and not select.aggregate]
    values = [value for call in calls for value in (*call.args, *[key.expr for key in call.order_by])]
    values += [key.expr for node in nodes if isinstance(node, WindowOp) and not select.aggregate for key in node.order_by]
    values += [select.where, *[key.expr for key in select.group_by]] if select.rollup else []
    varying = [value for value in values if value is not None and has_varying_call(value)]
    return [value for value in varying if not any(other is not value and _has(value, other) for other in varying)]


def reused_group_columns(select: BoundSelect, stage: Stage | None) -> list[Typed]:
    """Return the volatile expressions in the select list of a grouping query that another item or clause names."""

    def needs_groups(node: Any) -> bool:
        return isinstance(node, WindowOp) or stage is not None and isinstance(node, ColumnRef) and node.source == stage.alias

    readers = [select.having, *[key.expr for key in select.order_by], *[output.expr for output in select.outputs]]
    volatile = [output.expr for output in select.outputs if contains(output.expr, is_volatile_call)]
    reused = [node for node in volatile if sum(_has(each, node) for each in readers) > 1]
    return [node for node in reused if not any(map(needs_groups, everything(node)))]


def _has(tree: Typed | None, node: Typed) -> bool:
    return contains(tree, lambda part: part is node)


def _with_forms(select: BoundSelect) -> BoundSelect:
    return replace(select, outputs=tuple([replace(output, form=output_form(output)) for output in select.outputs]))


def needs_index(node: Any, own: Container[str]) -> bool:
    if not isinstance(node, Op) or not isinstance(node.operation, (FullTextRelevance, Near)):
        return False
    return any(isinstance(arg, ColumnRef) and arg.source in own for arg in node.args)


def _is_foreign(node: Any, own: Container[str]) -> bool:
    """Tell whether it is a column that the first stage lacks, such as one of ANY (…), or ROWNUM()."""
    return isinstance(node, ColumnRef) and node.source not in own and not node.outer


def _has_effect(node: Any) -> bool:
    return isinstance(node, Op) and not node.deterministic


def _is_grouping(node: Any) -> bool:
    return isinstance(node, Op) and node.name == "GROUPING"
