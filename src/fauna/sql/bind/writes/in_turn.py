"""Row-by-row evaluation of a write whose expressions depend on what it has done so far, or have side effects.

The rows are found first.  The values and conditions that may change from row to row are computed by a second query, for one
row at a time, just before that row is written.  A stored function therefore sees the earlier rows, and a trigger's user
variables reach the next row.  As in MariaDB, whatever must be sorted or stored first is computed first.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    Op,
    OutputColumn,
    QueryOp,
    Typed,
    condition_of,
    conjuncts,
    has_window,
    has_window_call,
    indexed,
    is_stored_call,
    is_volatile_call,
)
from fauna.ir.operations import SAME, Collated
from fauna.parser import ast
from fauna.plan.writing import InTurn, RowQuery
from fauna.sql.bind.bound_trees import contains, everything, reads_table, rewritten, sources_read
from fauna.sql.bind.call_effects import depends_on_writes
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.merged_queries import is_merged
from fauna.sql.bind.queries.sorted_first import carry, source_aliases
from fauna.sql.bind.queries.stages import needs_index
from fauna.sql.bind.writes.row_queries import row_value
from fauna.sql.distribute.query import distribute
from fauna.sqltypes import BOOL_TYPE, CHARS

_OF_SESSION: Final = frozenset({"@", ":=", "NEXTVAL", "LASTVAL", "SETVAL", "LAST_INSERT_ID", "INSERT ID"})


class Split(NamedTuple):
    """A query in two parts.  `found` returns the rows.  `completed` takes one of them by `ROW_VALUE`, and returns the outputs of
    the original query, or nothing if the row fails a condition.  is_limited: the last output of `found` is the LIMIT."""

    found: BoundSelect
    completed: BoundSelect
    is_limited: bool

    def plan(self, context: BindContext, first: int = 0) -> InTurn:
        """Plan the second part.  first: the position at which the statement's select has the outputs of `found`."""
        query = RowQuery(context.compiler.statement(self.completed), distribute(context, self.completed))
        return InTurn(query, first, first + len(self.found.outputs) - 1 if self.is_limited else -1)


def is_stateful(node: object) -> bool:
    """Tell whether the node itself may read or change what an earlier row, or its triggers, has left behind."""
    return is_stored_call(node) or isinstance(node, Op) and not node.deterministic and node.name in _OF_SESSION


def late_terms(context: BindContext, rows: BoundSelect, written: Sequence[Table]) -> list[Typed]:
    """Return the terms of WHERE that must be tested just before each row is written."""
    if not context.needed.functions or context.guards or context.needed.hashes.any:  # a policy's barrier stays in one piece
        return []
    if rows.aggregate or rows.offset is not None or rows.order_by and not _follows_index(context, rows):
        return []
    terms = conjuncts(rows.where)
    return [term for term in terms if contains(term, lambda node: depends_on_writes(context, node, written))]


def _follows_index(context: BindContext, rows: BoundSelect) -> bool:
    """Tell whether MariaDB writes the rows while it reads an index, rather than after it has sorted them."""
    key, statement = rows.order_by[0].expr, context.statement
    may_follow = isinstance(statement, ast.Insert) or isinstance(statement, ast.Delete) and rows.limit is not None
    return may_follow and isinstance(key, ColumnRef) and key.table is not None and indexed(key)


def split_rows(context: BindContext, rows: BoundSelect, written: Sequence[Table], *, for_outputs: bool) -> Split | None:
    """Split the query for a write's rows and values.  None: everything is computed before the first row is written.

    for_outputs  the outputs need it if they are stateful; otherwise only `late_terms` do"""
    if rows.source is None or rows.distinct or rows.rollup or has_window(rows) or context.needed.hashes.any:
        return None
    late, values = late_terms(context, rows, written), [output.expr for output in rows.outputs]
    if not late and not (for_outputs and any(contains(value, is_stateful) for value in values)):
        return None
    early = [term for term in conjuncts(rows.where) if not any(term is each for each in late)]
    keys = [key.expr for key in (*rows.order_by, *rows.group_by)]
    if any(key is None or contains(key, is_volatile_call) for key in keys) or contains(rows.having, _may_vary):
        return None
    if (
        any(map(has_window_call, late))
        or context.users.assignments
        and any(contains(term, _shares_variable(values)) for term in early)
    ):
        return None  # the outputs may decide about later rows
    subqueries = [part for part in everything((*values, *late)) if isinstance(part, QueryOp) and contains(part, _may_vary)]
    if any(reads_table(subqueries, table) for table in written):
        return None
    carrier = _Carrier(context.new_alias(), set(source_aliases(rows.source)), written)
    # A value that does not vary is computed with the rows, unless its row may yet be refused.
    outputs = [
        replace(
            output, expr=carrier.parts(output.expr) if late or contains(output.expr, _may_vary) else carrier.whole(output.expr)
        )
        for output in rows.outputs
    ]
    where = condition_of([carrier.parts(term) for term in late])
    carried = list(carrier.carried.values()) or [OutputColumn("", "carried", Const(BOOL_TYPE, False, 1))]
    row = BoundSelect(tuple([OutputColumn("", each.alias, _given(each.expr, place)) for place, each in enumerate(carried)]))
    completed = BoundSelect(tuple(outputs), DerivedSource(row, carrier.alias), where, ctes=rows.ctes)
    order, groups = [tuple([replace(key, position=0) for key in each]) for each in (rows.order_by, rows.group_by)]
    found = replace(rows, outputs=tuple(carried), where=condition_of(early), order_by=order, group_by=groups)
    if not late or rows.limit is None:
        return Split(found, completed, False)
    return Split(replace(found, outputs=(*carried, OutputColumn("", "row_limit", rows.limit)), limit=None), completed, True)


def with_calls_outermost(query: BoundQuery) -> BoundQuery:
    """Merge a view or derived table that calls stored functions into a query that reads nothing else, as MariaDB does."""
    while isinstance(query, BoundSelect) and isinstance(source := query.source, DerivedSource) and not source.materialized:
        inner = source.query
        if not isinstance(inner, BoundSelect) or not is_merged(inner, None) or inner.ctes or query.aggregate:
            break
        if not any(map(is_stored_call, everything((inner.outputs, inner.where)))):
            break
        if any(isinstance(part, QueryOp) and source.alias in sources_read(part.query) for part in everything(query)):
            break
        query = _merged(query, source.alias, inner)
    return query


def _merged(query: BoundSelect, alias: str, inner: BoundSelect) -> BoundSelect:
    values = {output.alias: output.expr for output in inner.outputs}
    outer: BoundSelect = rewritten(
        replace(query, source=None),
        lambda node: values[node.physical] if isinstance(node, ColumnRef) and node.source == alias else None,
    )
    where = condition_of([*conjuncts(inner.where), *conjuncts(outer.where)])
    order = outer.order_by or tuple([replace(key, position=0) for key in inner.order_by if key.expr is not None])
    return replace(outer, source=inner.source, where=where, order_by=order)


class _Carrier:
    """The values that the first part hands to the second, which reads them as the columns of the derived table `alias`."""

    def __init__(self, alias: str, own: set[str], written: Sequence[Table]) -> None:
        self.alias = alias
        self.carried: dict[Typed, OutputColumn] = {}
        self._own = own
        self._written = written

    def whole(self, node: Typed) -> Typed:
        """Have the first part compute `node`, and return what reads it."""
        if isinstance(node, ColumnRef):
            return self._column(node) or node
        output = self.carried.setdefault(node, OutputColumn("", f"carried{len(self.carried) + 1}", node))
        column = ColumnRef(node.type, node.nullable, self.alias, output.alias, "")
        digits = node.extra_scale if isinstance(node, (Op, AggregateOp)) else 0
        return Op(node.type, node.nullable, "VALUE", (column,), SAME, digits) if digits else column

    def parts(self, node: Typed) -> Typed:
        """Return `node` for the second part, with only those of its parts carried that it cannot or should not compute."""
        return rewritten(node, self._part)  # type: ignore[no-any-return]

    def _part(self, node: object) -> Typed | None:
        if isinstance(node, AggregateOp):
            return self.whole(node)
        if not isinstance(node, QueryOp):
            return self._column(node)
        # A subquery does not see the statement's writes, and one that is the same for all rows runs once.
        is_fixed = self._own.isdisjoint(sources_read(node.query)) or any(reads_table([node], table) for table in self._written)
        if is_fixed and not contains(node, _may_vary):
            return self.whole(node)
        return replace(node, args=rewritten(node.args, self._part), query=rewritten(node.query, self._column))

    def _column(self, node: object) -> Typed | None:
        if isinstance(node, Op) and needs_index(node, self._own):
            return self.whole(node)
        return carry(node, self._own, self.alias, self.carried, "carried")


def _given(node: Typed, place: int) -> Typed:
    """Return the parameter for a carried value.  A text keeps its collation, on which a column's comparisons rely."""
    value, collation = row_value(node.type, place), node.type.collation
    return Op(node.type, True, "COLLATE", (value,), Collated(collation)) if node.type.kind in CHARS and collation else value


def _may_vary(node: object) -> bool:
    return isinstance(node, Op) and not node.deterministic


def _shares_variable(values: Sequence[Typed]) -> Callable[[object], bool]:
    """Return the test for a part of WHERE that sets a user variable, or may read one that `values` set."""
    assigns = any(isinstance(part, Op) and part.name == ":=" for part in everything(tuple(values)))
    return lambda node: isinstance(node, Op) and (node.name == ":=" or assigns and is_stateful(node))
