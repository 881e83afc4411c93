"""Properties and rewrites of conditions that decide what a shard may evaluate.  Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

from fauna.catalog.sqlite.columns import collate_clause, storage_class
from fauna.ir import operations as o
from fauna.ir.expressions import (
    AggregateOp,
    ColumnRef,
    Convert,
    Op,
    QueryOp,
    SessionValue,
    Slot,
    Typed,
    WindowOp,
    condition_of,
    conjuncts,
    is_volatile_call,
)
from fauna.plan.context import current
from fauna.sql.bind.bound_trees import everything, nodes_of, rewritten
from fauna.sqltypes import BIGINT_TYPE, SqlType, Stored

# Session values that are fixed when a statement starts, and reach a shard as parameters.
_FIXED_VALUES: Final = frozenset({"now", "utc_now", "user", "current_user", "current_role", "database"})
_NEVER_FAIL: Final = (
    o.Among, o.Between, o.Case, o.Collated, o.Comparison, o.Is, o.Like, o.Logic, o.Native, o.NotZero, o.Real, o.Rescaled, o.Same,
)  # fmt: skip
_BRANCHES_MAX: Final = 64


def varies(node: object) -> bool:
    """Return whether the node itself may give another value, or have an effect, when it is evaluated again or elsewhere."""
    if not isinstance(node, Op) or node.deterministic:
        return False
    return is_volatile_call(node) or not any(isinstance(arg, SessionValue) and arg.name in _FIXED_VALUES for arg in node.args)


def is_stable(tree: Any) -> bool:
    """Return whether nothing in the tree `varies`."""
    return not any(map(varies, everything(tree)))


def is_silent(node: Typed) -> bool:
    """Return whether an expression gives no warning or error for any row, so that it may be evaluated for additional rows."""
    return all(map(_is_silent, nodes_of(node)))


def _is_silent(node: Typed) -> bool:
    if isinstance(node, ColumnRef):
        return node.column is None or not node.column.secret
    if not isinstance(node, Op):
        return not isinstance(node, (QueryOp, AggregateOp, WindowOp))
    operation = node.operation
    if isinstance(operation, o.Arithmetic):  # a narrow decimal that overflows makes the statement run again with wide ones
        return operation.operator in ("+", "-", "*", "NEG") and operation.numbers in ("FITTING", "NARROW", "WIDE")
    return node.deterministic and isinstance(operation, _NEVER_FAIL)


def aliases_in(node: Typed) -> set[str]:
    """Return the row sources that an expression names outside its subqueries."""
    return {each.source for each in nodes_of(node) if isinstance(each, ColumnRef)}


def stored_form(sql_type: SqlType) -> tuple[str, str]:
    """Return how values of a type are stored and compared.  Two columns of one form are equal if their stored values are."""
    return storage_class(sql_type).replace("ANY", "INTEGER"), collate_clause(sql_type)


def equated(term: Typed) -> tuple[ColumnRef, ColumnRef] | None:
    """Return the two columns that a term equates, if it compares their stored values by their own collation."""
    if not isinstance(term, Op) or not isinstance(term.operation, o.Comparison) or term.operation.operator != "=":
        return None
    one, other = term.args
    if not isinstance(one, ColumnRef) or not isinstance(other, ColumnRef) or not is_silent(term):
        return None
    if stored_form(one.type) != stored_form(other.type) or term.operation.collation not in ("", one.type.collation):
        return None
    return one, other


def implied_by(terms: Sequence[Typed]) -> list[Typed]:
    """Return the conditions that follow from each disjunction over several tables.

    From `(a.x = b.x AND a.n = 1) OR (a.x = b.x AND a.n = 2)` follow the join `a.x = b.x` and the filter `a.n = 1 OR a.n = 2`.
    """
    implied: list[Typed] = []
    for term in terms:
        aliases = aliases_in(term) if isinstance(term, Op) and term.operation == o.OR else set()
        branches = _disjuncts(term) if len(aliases) > 1 else []
        if not 1 < len(branches) <= _BRANCHES_MAX:
            continue
        silent = [[each for each in conjuncts(branch) if is_silent(each)] for branch in branches]
        implied += [each for each in silent[0] if len(aliases_in(each)) > 1 and all(each in other for other in silent[1:])]
        for alias in sorted(aliases):
            own = [condition_of([each for each in branch if aliases_in(each) == {alias}]) for branch in silent]
            if all(each is not None for each in own):
                implied.append(Op(BIGINT_TYPE, True, "OR", tuple([each for each in own if each is not None]), o.OR))
    return [repeated(each) for each in implied]


def _disjuncts(node: Typed) -> list[Typed]:
    if isinstance(node, Op) and node.operation == o.OR:
        return [each for arg in node.args for each in _disjuncts(arg)]
    return [node]


def repeated(tree: Any) -> Any:
    """Return a copy whose constants are converted without warnings, for a tree that another statement has too."""

    def change(part: Any) -> Any:
        if isinstance(part, (Slot, SessionValue)) and part.convert:
            return replace(part, convert=tuple([partial(_muted, convert) for convert in part.convert]))
        return None

    return rewritten(tree, change)


def _muted(convert: Convert, value: Stored) -> Stored:
    context = current()
    muted, context.muted = context.muted, True
    try:
        return convert(value)
    finally:
        context.muted = muted
