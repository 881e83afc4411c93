"""The search for the rows of a locking read, which runs apart from the read itself.

The search must find every row that the read returns, and must have no side effects. It therefore omits what may differ
between two evaluations, such as RAND() or `:=`, and locks more rows instead.
"""

from __future__ import annotations

from dataclasses import replace

from fauna.ir.expressions import BoundSelect, Op, Typed, all_of, conjuncts, is_stored_call, is_volatile_call
from fauna.parser import ast
from fauna.plan.query import SKIP_LOCKED
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.call_effects import has_call_with_effects
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.locked_tables import locked_tables


def repeatable_search(context: BindContext, select: BoundSelect, locking: ast.Locking) -> BoundSelect | None:
    """Return a SELECT that finds at least the rows of `select` every time; None if its FROM is not repeatable."""
    if not _is_repeatable(context, BoundSelect((), select.source, ctes=select.ctes)):
        return None
    terms = repeatable_terms(context, select)
    if select.where is not None and len(terms) < len(conjuncts(select.where)):
        return replace(select, where=all_of(terms) if terms else None, order_by=(), limit=None, offset=None)
    if locking.wait == SKIP_LOCKED and len(locked_tables(select, locking.of)) == 1:
        return select  # the read sees only the rows that the search has taken, so any order will do
    keys = tuple([key.expr or select.outputs[key.position - 1].expr for key in select.order_by])
    return select if _is_repeatable(context, keys) else replace(select, order_by=(), limit=None, offset=None)


def repeatable_terms(context: BindContext, select: BoundSelect) -> list[Typed]:
    """Return the conditions of WHERE that may be evaluated twice."""
    return [term for term in conjuncts(select.where) if _is_repeatable(context, term)] if select.where is not None else []


def _is_repeatable(context: BindContext, tree: BoundSelect | Typed | tuple[Typed, ...]) -> bool:
    return not any(isinstance(part, Op) and _is_unrepeatable(context, part) for part in everything(tree))


def _is_unrepeatable(context: BindContext, call: Op) -> bool:
    if is_stored_call(call):
        return has_call_with_effects(context, call)
    return is_volatile_call(call) and call.name != "SYSDATE"  # a job queue that compares with it must not lock all jobs
