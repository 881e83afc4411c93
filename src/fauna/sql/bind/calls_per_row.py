"""Splitting of the query of INSERT … SELECT, so that its stored functions see the rows that the statement has written.

MariaDB computes the select list of a plain query just before it writes each row.  Here the rows are found first, and the
outputs that call a stored function are computed by a second query for one row at a time.
"""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from fauna.ir.expressions import (
    BoundQuery,
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    Op,
    OutputColumn,
    Typed,
    has_window_call,
    is_stored_call,
    is_volatile_call,
)
from fauna.sql.bind.bound_trees import contains, rewritten
from fauna.sql.bind.call_effects import calls_read_tables
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.row_queries import row_value
from fauna.sql.bind.sorted_first import carry, source_aliases
from fauna.sqltypes import NULL_TYPE


class Split(NamedTuple):
    """`found` returns the rows; `completed` takes one of them by `ROW_VALUE` and has the outputs of the original query."""

    found: BoundSelect
    completed: BoundSelect


def split_calls(context: BindContext, query: BoundQuery) -> Split | None:
    """Split a query whose select list calls a function that reads tables.  None: MariaDB computes all rows first, too."""
    if not calls_read_tables(context) or context.needed.hashes.any or not isinstance(query, BoundSelect):
        return None
    if query.aggregate or query.distinct or query.source is None or any(has_window_call(each.expr) for each in query.outputs):
        return None
    if not any(contains(each.expr, is_stored_call) for each in query.outputs):
        return None
    if any(key.expr is None or contains(key.expr, is_volatile_call) for key in query.order_by):
        return None
    if context.users.assignments and contains(query.where, _may_vary):  # the select list may decide about later rows
        return None
    alias, own = context.new_alias(), set(source_aliases(query.source))
    carried: dict[Typed, OutputColumn] = {}
    found, completed = [], []
    for output in query.outputs:
        if contains(output.expr, _may_vary):  # side effects, and reads of what they set, keep their order
            found.append(OutputColumn("", output.alias, Const(NULL_TYPE, True, None)))
            completed.append(rewritten(output, lambda node: carry(node, own, alias, carried, "carried")))
        else:
            value = ColumnRef(output.expr.type, output.expr.nullable, alias, output.alias, output.name)
            found.append(output)
            completed.append(OutputColumn(output.name, output.alias, value))
    found += carried.values()
    row = BoundSelect(tuple([OutputColumn("", each.alias, row_value(each.expr.type, i)) for i, each in enumerate(found)]))
    return Split(replace(query, outputs=tuple(found)), BoundSelect(tuple(completed), DerivedSource(row, alias), ctes=query.ctes))


def _may_vary(node: object) -> bool:
    return isinstance(node, Op) and not node.deterministic
