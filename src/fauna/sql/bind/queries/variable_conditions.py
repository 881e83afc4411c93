"""Conditions that share a user variable with the values of their statement: `SELECT @s := @s + n FROM t WHERE @s < 5`.

MariaDB tests a row and computes its values before it reads the next, unless it first collects the rows to sort them.  An engine
or a shard may test a condition at any time, so the rows become a derived table, and a second stage tests them one by one.
A statement whose result depends on the plan that MariaDB chooses is refused.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import NamedTuple

from fauna.catalog.schema import Column
from fauna.errors import SqlError, unsupported
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    JoinSource,
    Op,
    OrderKey,
    OutputColumn,
    Source,
    TableSource,
    Typed,
    condition_of,
    conjuncts,
    has_aggregate,
    has_window,
    is_constant,
)
from fauna.ir.operations import CallbackFunction, Case
from fauna.sql.bind.bound_trees import everything, nodes_of, sources_read
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.instants import converted_instant
from fauna.sql.bind.expressions.subqueries import at_most_one_row, is_unique_lookup
from fauna.sql.bind.queries.key_order import key_order
from fauna.sql.bind.queries.merged_queries import is_merged
from fauna.sql.bind.queries.sorted_first import has_effect, source_aliases
from fauna.sql.bind.queries.stages import Stage, split_after_where


class Tests(NamedTuple):
    """A query whose conditions `late` are tested on one row after another, in `order`.  `select` has the other conditions."""

    select: BoundSelect
    late: list[Typed]
    order: tuple[OrderKey, ...]

    def staged(self, context: BindContext, finish_first: Callable[[BoundSelect], BoundQuery]) -> BoundSelect:
        """Return the query in two stages.  finish_first: is applied to the stage that reads FROM."""
        select = self.select
        assert select.source is not None
        if select.having is not None and not select.aggregate:
            return self._before_having(context, finish_first)
        outputs = (*select.outputs, *[OutputColumn("", "", term) for term in self.late])
        own = set(source_aliases(select.source))
        second = split_after_where(Stage(context.new_alias()), replace(select, outputs=outputs, ctes=()), own, (), None)
        source, width = second.source, len(select.outputs)
        assert isinstance(source, DerivedSource) and isinstance(source.query, BoundSelect)
        first = finish_first(replace(source.query, order_by=tuple([replace(key, position=0) for key in self.order])))
        where = condition_of([output.expr for output in second.outputs[width:]])
        return replace(second, outputs=second.outputs[:width], source=replace(source, query=first), where=where, ctes=select.ctes)

    def _before_having(self, context: BindContext, finish_first: Callable[[BoundSelect], BoundQuery]) -> BoundSelect:
        """Add a stage for a HAVING that reads the stored values of the select list."""
        select = self.select
        assert select.source is not None
        last = split_after_where(Stage(context.new_alias()), select, source_aliases(select.source), _values(select), None)
        source = last.source
        assert isinstance(source, DerivedSource) and isinstance(source.query, BoundSelect)
        rows = self._replace(select=source.query).staged(context, finish_first)
        return replace(last, source=replace(source, query=rows), where=last.having, having=None)


def depends_on_plan() -> SqlError:
    return unsupported(
        "a condition on a user variable that this statement changes from row to row, because the result depends on the query "
        "plan; use a window function or a recursive CTE"
    )


def tests_of_query(context: BindContext, select: BoundSelect, *, is_sorted: bool, is_subquery: bool) -> Tests | None:
    """Return the tests of a SELECT, or None if it needs none.  is_sorted: it has an ORDER BY of its own."""
    if not context.users.assignments or select.source is None or is_subquery and is_unique_lookup(select):
        return None
    if select.aggregate:
        return _tests_before_aggregates(select)
    tests = _tests(select, _values(select))
    having = conjuncts(select.having)
    having_reads = _variables(select.having, "@") & _variables(_values(select), ":=")
    if tests is None and not having_reads:
        return None
    if has_window(select):
        if is_fed_back(select):
            raise depends_on_plan()
        return None
    rest, late, order = tests or Tests(select, [], _scan_order(select.source))
    keys = select.order_by
    if select.distinct or any(key.expr is None or has_effect(context, key.expr) for key in keys):
        return Tests(rest, late, order)  # the values are stored before HAVING and the sort
    if is_sorted and late and not _follows_primary_key(rest):
        if is_fed_back(select) and not _sorts_rows(rest):
            raise depends_on_plan()
        return Tests(replace(select, having=None, order_by=()), having, keys) if having_reads else None
    return Tests(replace(rest, having=None, order_by=()), late + having, keys or order)


def tests_of_write(context: BindContext, select: BoundSelect, *, is_sorted: bool, assigned: Sequence[Column]) -> Tests | None:
    """Return the tests of an UPDATE or a DELETE, or None if it needs none.

    select    its rows, and the values that it computes
    assigned  the columns that an UPDATE sets"""
    if not context.users.assignments or (tests := _tests(select, _values(select))) is None:
        return None
    rest, late, order = tests
    if assigned and not isinstance(select.source, JoinSource):
        if is_sorted or any(_column(key.expr) in assigned for key in order):  # MariaDB collects the rows first
            return Tests(replace(select, order_by=()), [], select.order_by or order)
        rest = replace(rest, where=condition_of([*conjuncts(rest.where), *filter(_is_tested_at_start, late)]))
        late = [term for term in late if not _is_without_row(term)]
    searched = [_column(node) for node in nodes_of(rest.where) if _is_in_index(node)]
    if is_sorted or late and any(column in searched for column in assigned):
        if is_fed_back(select):
            raise depends_on_plan()
        return None
    return Tests(replace(rest, order_by=()), late, select.order_by or order)


def _is_tested_at_start(term: Typed) -> bool:
    """Tell whether MariaDB plans an UPDATE of one table with this term: it takes the variables of WHERE for constants there."""
    if _is_without_row(term):
        if _variables(term, "@") & _variables(term, ":="):
            raise depends_on_plan()
        return True
    logic = [node for node in nodes_of(term) if isinstance(node, Op) and node.name in ("AND", "OR")]
    if any(_is_without_row(arg) and _variables(arg, "@") for node in logic for arg in node.args):
        raise depends_on_plan()
    own = _unguarded(term)
    return isinstance(own, Op) and any(map(_is_in_index, own.args)) and not _variables(own, ":=")


def _unguarded(term: Typed) -> Typed:
    """Return a term without the test of a row policy that precedes it."""
    while isinstance(term, Op) and isinstance(term.operation, Case) and term.operation.is_barrier:
        term = term.args[1]
    return term


def _is_without_row(term: Typed) -> bool:
    return not sources_read(_unguarded(term))


def _tests_before_aggregates(select: BoundSelect) -> Tests | None:
    """Return the tests of a query that aggregates.  An assignment outside an aggregate runs when its group is complete."""
    values = _values(select)
    if not select.group_by:
        return _tests(select, tuple([node for value in values for node in nodes_of(value) if isinstance(node, AggregateOp)]))
    feeding = [value for value in values if is_fed_back(select, (value,))]
    in_rows = [node for value in feeding for node in nodes_of(value) if isinstance(node, AggregateOp) and _variables(node, ":=")]
    if feeding and (in_rows or not all(map(has_aggregate, feeding)) or _is_in_index(select.group_by[0].expr)):
        raise depends_on_plan()
    return None


def _tests(select: BoundSelect, values: tuple[Typed, ...]) -> Tests | None:
    """Set apart the terms of WHERE and of inner joins that use variables, if one is shared with `values` over several rows."""
    assert select.source is not None
    if isinstance(select.limit, Const) and select.limit.value == 1 and select.offset is None and select.having is None:
        if not select.aggregate and not _variables(select.where, ":="):
            return None
    if not is_fed_back(select, values) and not _variables(select.where, ":=") & _variables(values, "@"):
        return None
    changing, late = _variables((values, select.where), ":="), list[Typed]()

    def early(condition: Typed | None) -> Typed | None:
        kept: list[Typed] = []
        for term in conjuncts(condition):
            is_late = changing & _variables(term, "@") or _variables(term, ":=") and not _is_without_row(term)
            (late if is_late else kept).append(term)
        return condition_of(kept)

    def joined(source: Source) -> Source:
        if not isinstance(source, JoinSource) or source.kind == "RIGHT":
            return source
        if source.kind == "LEFT":
            return replace(source, left=joined(source.left))
        return replace(source, left=joined(source.left), right=joined(source.right), on=early(source.on))

    rest = replace(select, source=joined(select.source), where=early(select.where))
    if not _tables(rest.source) or is_unique_lookup(rest):
        return None
    if is_fed_back(rest, values):
        raise depends_on_plan()
    return Tests(rest, late, _scan_order(rest.source))


def _values(select: BoundSelect) -> tuple[Typed, ...]:
    return tuple([output.expr for output in select.outputs])


def _variables(tree: object, use: str) -> set[object]:
    """Return the names of the user variables that a tree reads (`@`) or assigns (`:=`)."""
    calls = [part.operation for part in everything(tree) if isinstance(part, Op) and part.name == use]
    return {call.last[0] if use == "@" else call.first[0] for call in calls if isinstance(call, CallbackFunction)}


def is_fed_back(select: BoundSelect, values: tuple[Typed, ...] | None = None) -> bool:
    """Tell whether a condition on the rows reads a variable that the select list, or its part `values`, assigns."""
    assigned = _variables(_values(select) if values is None else values, ":=")
    return bool(assigned and assigned & _variables((select.where, *_conditions(select.source)), "@"))


def _conditions(source: Source | None) -> list[Typed | None]:
    """Return the conditions of joins, and those of the derived tables that MariaDB merges into the query."""
    if isinstance(source, JoinSource):
        return [source.on, *_conditions(source.left), *_conditions(source.right)]
    inner = _merged(source)
    return [] if inner is None else [inner.where, *_conditions(inner.source)]


def _merged(source: Source | None) -> BoundSelect | None:
    if isinstance(source, DerivedSource) and isinstance(query := source.query, BoundSelect) and is_merged(query, None):
        return None if _variables(query, ":=") else query
    return None


def _tables(source: Source | None) -> list[Source]:
    """Return the sources of FROM, without those of one row such as `(SELECT @n := 0)`."""
    if isinstance(source, JoinSource):
        return _tables(source.left) + _tables(source.right)
    is_one_row = isinstance(source, DerivedSource) and at_most_one_row(source.query)
    return [] if source is None or is_one_row else [source]


def _scan_order(source: Source | None) -> tuple[OrderKey, ...]:
    orders = [key_order(table) for table in _tables(source)]
    return tuple([key for order in orders for key in order]) if all(orders) else ()


def _column(node: Typed | None) -> Column | None:
    node = node and (converted_instant(node) or node)
    return node.column if isinstance(node, ColumnRef) else None


def _is_in_index(node: Typed | None, *, secondary: bool = False) -> bool:
    node = node and (converted_instant(node) or node)
    if not isinstance(node, ColumnRef) or node.table is None:
        return False
    indexes = [index for index in node.table.indexes if not (secondary and index == node.table.clustered_key)]
    return any(part.column.lower() == node.name.lower() for index in indexes for part in index.parts)


def _sorts_rows(select: BoundSelect) -> bool:
    """Tell whether MariaDB must sort the rows of a single table, which tests them all first."""
    tables = _tables(select.source)
    return len(tables) == 1 and _merged(tables[0]) is None and not _is_in_index(select.order_by[0].expr)


def _follows_primary_key(select: BoundSelect) -> bool:
    """Tell whether MariaDB reads a single table in the order of ORDER BY, because no other index competes with its key."""
    tables = _tables(select.source)
    if len(tables) != 1 or not isinstance(tables[0], TableSource):
        return False
    parts = key_order(tables[0])
    first = _column(parts[0].expr) if parts else None
    fixed: list[Column | None] = []
    for term in conjuncts(select.where):
        if isinstance(term, Op) and term.name == "=" and any(map(is_constant, term.args)):
            fixed += [_column(arg) for arg in term.args]
        elif any(_is_in_index(node, secondary=True) and _column(node) != first for node in nodes_of(term)):
            return False
    free = [part for part in parts if _column(part.expr) not in fixed]
    pairs = list(zip(select.order_by, free, strict=False))
    is_same = len(pairs) == len(select.order_by) and all(_column(key.expr) == _column(part.expr) for key, part in pairs)
    return is_same and len({key.descending != part.descending for key, part in pairs}) == 1
