"""Outer references other than columns: aggregates and select-list aliases that a subquery takes from an enclosing SELECT.

As in standard SQL, an aggregate belongs to the innermost query whose columns it names.  That query computes it in a stage of
its own (see `stages`), and the subquery reads a column.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, Final

from fauna.errors import error
from fauna.ir.expressions import (
    AggregateOp,
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    JoinSource,
    Op,
    OutputColumn,
    Source,
    Typed,
    WindowOp,
    has_aggregate,
)
from fauna.ir.operations import Native
from fauna.sql.bind.bound_trees import contains, rewritten, sources_read, with_outer
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.instants import aggregated_by_instants
from fauna.sql.bind.expressions.quotients import item_quotient
from fauna.sql.bind.scope import Scope, SelectState
from fauna.sqltypes import BOOL_TYPE

_AFTER_GROUPING: Final = frozenset({"SELECT", "HAVING", "ORDER", "WINDOW"})


def _scopes(scope: Scope | None) -> Iterator[Scope]:
    while scope is not None:
        yield scope
        scope = scope.parent


@contextmanager
def in_aggregate(scope: Scope) -> Iterator[None]:
    """Bind the arguments of an aggregate, which may name every column, also in HAVING."""
    narrowed = [(each, each.narrowed) for each in _scopes(scope)]
    state = scope.select or SelectState(())
    before, state.in_aggregate = state.in_aggregate, True
    for each, _ in narrowed:
        each.narrowed = None
    try:
        yield
    finally:
        state.in_aggregate = before
        for each, find in narrowed:
            each.narrowed = find


def as_outer_aggregate(context: BindContext, scope: Scope, node: Typed, *, may_stay: bool) -> Typed | None:
    """Hand the aggregate to the enclosing SELECT that it belongs to, and return what reads it; None if it stays in `scope`.

    may_stay  the clause that it stands in takes aggregates; if not, one without columns goes to the nearest that does"""
    if scope.parent is None:
        return None
    read = sources_read(node)
    owner = next((each for each in _scopes(scope) if not read.isdisjoint(_aliases(each))), None)
    if owner is None and not may_stay and scope.select is not None and not scope.select.in_aggregate:
        owner = next((each for each in _scopes(scope.parent) if each.select and each.clause in _AFTER_GROUPING), None)
    if owner is not None and owner is not scope and owner.clause == "WHERE" and "ANSI" in context.scope.sql_mode:
        raise error("INVALID_GROUP_FUNC_USE")  # in other modes the subquery computes it
    if owner is None or owner is scope or owner.select is None or owner.clause not in _AFTER_GROUPING:
        return None
    state = owner.select
    if state.groups is not None and state.groups.alias in read:  # it is an aggregate over finished ones
        return None
    if state.in_aggregate:
        raise error("INVALID_GROUP_FUNC_USE")
    node = with_outer(node, owner.aliases(), False)
    state.aggregates.append(node)
    return state.stage(context.new_alias).carry(aggregated_by_instants(context, node), outer=True)


def _aliases(scope: Scope) -> set[str]:
    groups = scope.select.groups if scope.select is not None else None
    return scope.aliases() | ({groups.alias} if groups is not None else set())


def anchored(context: BindContext, scope: Scope, node: Typed) -> Typed:
    """Return an aggregate of this SELECT.  One that names only outer columns gets a column of its own FROM, too: SQLite would
    otherwise compute it in the outer query."""
    if scope.parent is None or scope.select is None or not isinstance(node, AggregateOp) or not node.args:
        return node
    read = sources_read(node)
    if not read.isdisjoint(scope.aliases()) or all(read.isdisjoint(_aliases(each)) for each in _scopes(scope.parent)):
        return node
    scope.select.anchor = scope.select.anchor or context.new_alias()
    first, *others = node.args
    operands = (ColumnRef(BOOL_TYPE, False, scope.select.anchor, "k1", ""), first, Const(first.type, True, None))
    return replace(node, args=(Op(first.type, True, "IF", operands, Native("IF")), *others))


def with_anchor(source: Source | None, alias: str) -> Source:
    """Return FROM, joined with the one row that `anchored` names."""
    row = DerivedSource(BoundSelect((OutputColumn("", "k1", Const(BOOL_TYPE, False, 1)),)), alias, materialized=True)
    return row if source is None else JoinSource(source, row, "INNER", None)


def selected_column(context: BindContext, scope: Scope, name: str, clause: str) -> Typed | None:
    """Find the item of `scope`'s select list that a subquery names in its `clause`; error 1247 if it is not computed by then."""
    state = scope.select
    if state is None or scope.clause not in (*_AFTER_GROUPING, "GROUP"):
        return None
    wanted = name.lower()
    node = next((output.expr for output in state.outputs if output.name.lower() == wanted), None)
    if node is None:
        if any(item.alias is not None and item.alias.lower() == wanted for item in state.items):
            raise error("ILLEGAL_REFERENCE", name, "forward reference in item list")
        return None
    if contains(node, lambda part: isinstance(part, WindowOp)) or has_aggregate(node) and clause != "HAVING":
        raise error("ILLEGAL_REFERENCE", name, "reference to group function")
    node = item_quotient(node) or node
    if not has_aggregate(node):
        return node
    if state.in_aggregate:
        raise error("INVALID_GROUP_FUNC_USE")
    stage = state.stage(context.new_alias)

    def carried(part: Any) -> Any:
        if isinstance(part, AggregateOp):
            return stage.carry(aggregated_by_instants(context, part), outer=True)
        return None if isinstance(part, (Op, tuple)) else part

    return rewritten(node, carried)  # type: ignore[no-any-return]


def as_subquery_operand(context: BindContext, scope: Scope, node: Typed) -> Typed:
    """Note the left operand of IN, ANY or ALL, which is compared inside the subquery: an aggregate must be finished by then."""
    if scope.select is not None and has_aggregate(node):
        scope.select.stage(context.new_alias)
    return node
