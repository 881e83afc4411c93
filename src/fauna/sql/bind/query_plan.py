"""SELECT as a plan: what runs, what it reads, and what FOR UPDATE locks."""

from __future__ import annotations

from dataclasses import replace

from fauna.answer import BIGINT_TYPE
from fauna.errors import unsupported
from fauna.plan.query import QueryPlan, accesses
from fauna.shard.operations import Count
from fauna.shard.typed import (
    AggregateOp,
    BoundSelect,
    BoundSetOperation,
    Const,
    DerivedSource,
    OutputColumn,
)
from fauna.sql import ast
from fauna.sql.bind.access import access_rules
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.distribute import distribute
from fauna.sql.bind.in_c import may_run_in_c
from fauna.sql.bind.locked_rows import locked_rows, passing_over
from fauna.sql.bind.measured import measured
from fauna.sql.bind.metadata import result_columns
from fauna.sql.bind.query import QueryBinder
from fauna.sql.bind.short_sort import short_sort
from fauna.sql.parse.query import counts_found_rows


def bind_query_plan(context: BindContext, query: ast.Query, into: tuple[str, ...] = ()) -> QueryPlan:
    """A SELECT ready to run."""
    bound = QueryBinder(context).bind(query)
    if context.measured:
        bound = measured(bound)
    if context.scope.select_limit is not None and isinstance(bound, (BoundSelect, BoundSetOperation)) and bound.limit is None:
        bound = replace(bound, limit=Const(BIGINT_TYPE, False, context.scope.select_limit))
    locking: ast.Locking | None = getattr(query, "locking", None)
    if locking is not None and locking.wait == "SKIP LOCKED":
        bound = passing_over(bound, locking)
    statement = context.compiler.statement(bound)
    if locking is not None and context.times.moments:
        raise unsupported("FOR UPDATE and FOR SHARE of rows as they were")
    rules = access_rules(bound)
    tables = tuple(sorted({rule.table for rule in rules}))
    match, match_distribution = locked_rows(context, bound, locking) if locking is not None else ((), None)
    count = count_distribution = None
    if counts_found_rows(query) and isinstance(bound, (BoundSelect, BoundSetOperation)):
        whole = DerivedSource(replace(bound, limit=None, offset=None, order_by=()), context.new_alias())
        counting = BoundSelect((OutputColumn("", "n", AggregateOp(BIGINT_TYPE, False, "COUNT", (), Count())),), whole)
        count = context.compiler.statement(counting)
        count_distribution = distribute(context, counting)
    return QueryPlan(
        statement,
        result_columns(bound.outputs),
        accesses(rules),
        tables,
        (locking.wait or "WAIT") if locking is not None else "",
        match,
        count,
        (),
        into,
        None if locking is not None or count is not None or into else short_sort(context, bound),
        distribute(context, bound),
        count_distribution,
        bool(context.times.moments) and not tables,
        tuple(context.notes),
        shared=locking is not None and locking.mode == "SHARE",
        match_distribution=match_distribution,
        in_c=locking is None and count is None and not into and not context.notes and may_run_in_c(context, bound),
    )

