"""Planning of SELECT: the statement, its read set, and the rows that FOR UPDATE locks."""

from __future__ import annotations

from collections.abc import Sequence
from types import NoneType
from typing import Final

from fauna.errors import unsupported
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    Const,
    DerivedSource,
    JoinSource,
    Op,
    OutputColumn,
    SessionValue,
    Slot,
    TableSource,
)
from fauna.ir.operations import Count
from fauna.nodes import replace
from fauna.parser import ast
from fauna.parser.query import counts_found_rows
from fauna.plan.parameters import value_of
from fauna.plan.query import INSIDE, SKIP_LOCKED, LockedRows, QueryPlan
from fauna.sql.bind.bound_trees import computed_outputs, everything
from fauna.sql.bind.call_effects import calls_are_repeatable, has_call_with_effects
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.instants import INSTANT, with_instants
from fauna.sql.bind.expressions.merge import precision_of
from fauna.sql.bind.expressions.varying_fraction import has_varying_fraction, without_zero_fraction
from fauna.sql.bind.queries.fastpath_eligibility import may_run_in_c
from fauna.sql.bind.queries.inner_locks import are_all_locked, inner_locks
from fauna.sql.bind.queries.key_order import with_ordered_rows
from fauna.sql.bind.queries.locked_tables import has_untraceable_rows, locked_tables
from fauna.sql.bind.queries.metadata import result_columns
from fauna.sql.bind.queries.query import QueryBinder
from fauna.sql.bind.queries.repeatable_search import repeatable_search
from fauna.sql.bind.queries.short_sort import short_sort
from fauna.sql.bind.secrets.masks import check_result
from fauna.sql.distribute.query import distribute
from fauna.sqltypes import BIGINT_TYPE, NARROW_DIGITS, Kind, ResultColumn

_SUMMED_DIGITS_MAX: Final = 11  # a sum of such numbers fits 64 bits for 90 million rows


def _is_for_client(context: BindContext) -> bool:
    statement = context.statement
    return isinstance(statement, ast.QueryStatement) and not statement.is_value and not statement.in_utc


def _displayed(query: BoundQuery) -> BoundQuery:
    """Drop the zero fractions that a client is not shown.  MariaDB keeps them in groups and distinct rows."""
    if not isinstance(query, BoundSelect) or query.distinct or query.group_by:
        return query
    if not any(map(has_varying_fraction, computed_outputs(query))):
        return query
    outputs = [
        replace(each, expr=without_zero_fraction(each.expr, each.expr.type)) if has_varying_fraction(each.expr) else each
        for each in query.outputs
    ]
    return replace(query, outputs=tuple(outputs))


def bind_query_plan(context: BindContext, query: ast.Query, into: tuple[str, ...] = ()) -> QueryPlan:
    """Bind and plan a SELECT."""
    context.locking.outermost = query.locking if isinstance(query, ast.Select) else None
    bound = QueryBinder(context).bind(query)
    context.needed.assigns |= bool(into)
    check_result(context, bound)
    if _is_in_utc(context):
        bound = with_instants(context, bound, range(len(bound.outputs)) if _is_assigned(context) else ())
    if not into and _is_for_client(context):
        bound = _displayed(bound)
    columns = _columns(context, bound)
    if isinstance(context.statement, ast.QueryStatement) and context.statement.is_into:
        from fauna.sql.bind.queries.strict_values import with_strict_values

        bound = with_strict_values(bound, context.statement.lenient)
    if context.measured:
        from fauna.sql.bind.queries.analyze import measured

        bound = measured(bound)
    if context.scope.select_limit is not None and bound.limit is None:
        bound = replace(bound, limit=Const(BIGINT_TYPE, False, context.scope.select_limit))
    locks, locking = inner_locks(context), _own_locking(context, bound)
    match: tuple[LockedRows, ...] = ()
    match_distribution = None
    if locking is not None and isinstance(bound, BoundSelect):
        from fauna.sql.bind.queries.locked_rows import locked_rows, without_locked_rows

        bound = without_locked_rows(bound, locking.of) if locking.wait == SKIP_LOCKED else bound
        is_counted = counts_found_rows(query) and locking.wait != SKIP_LOCKED  # then the rows beyond LIMIT are locked too
        search = repeatable_search(context, replace(bound, limit=None, offset=None) if is_counted else bound, locking)
        if search is not None:
            match, match_distribution = locked_rows(context, search, locking.of)
    # A cluster's shards scan in key order.  With LIMIT, a locking read must return the rows that its search has locked.
    keeps_order = context.remote or bound.limit is not None and (locking is not None or locks)
    has_pure_calls = bool(context.remote and context.needed.functions) and calls_are_repeatable(context)
    statement = context.compiler.statement(bound if keeps_order else with_ordered_rows(bound), has_pure_calls=has_pure_calls)
    tables = statement.tables
    count = count_distribution = None
    limited = _limited_part(context, bound)
    if counts_found_rows(query) and isinstance(limited, (BoundSelect, BoundSetOperation)):
        if any(isinstance(part, Op) and has_call_with_effects(context, part) for part in everything(_searching(limited))):
            raise unsupported("SQL_CALC_FOUND_ROWS with a condition that has side effects; count the rows in a separate query")
        whole = DerivedSource(replace(limited, limit=None, offset=None, order_by=()), context.new_alias())
        counting = BoundSelect((OutputColumn("", "n", AggregateOp(BIGINT_TYPE, False, "COUNT", (), Count())),), whole)
        count = context.compiler.statement(counting)
        count_distribution = distribute(context, counting)
    is_plain = locking is None and not locks and count is None and not into
    return QueryPlan(
        statement,
        columns,
        tables,
        (locking.wait or "WAIT") if locking is not None else INSIDE if locks else "",
        match,
        count,
        (),
        into,
        short_sort(context, bound) if is_plain else None,
        distribute(context, bound),
        count_distribution,
        bool(context.times.moments) and not tables,
        tuple(context.notes),
        shared=locking is not None and locking.mode == "SHARE",
        match_distribution=match_distribution,
        in_c=is_plain and not context.notes and may_run_in_c(context, bound),
        locks=locks,
        all_locked=bool(locks) and are_all_locked(context, bound),
        offset=value_of(limited.offset) if isinstance(limited.offset, (Const, Slot, SessionValue)) else None,
        has_from=bool(tables) or any(isinstance(part, BoundSelect) and part.source for part in everything(bound)),
        may_overflow=not context.again.wide and may_overflow(bound),
    )


def _searching(query: BoundSelect | BoundSetOperation) -> BoundQuery:
    """Return the parts of a query that counting its rows evaluates."""
    return replace(query, outputs=(), order_by=()) if isinstance(query, BoundSelect) and not query.distinct else query


def may_overflow(tree: object) -> bool:
    """Tell whether a DECIMAL that is computed in 64 bits may not fit."""
    parts: Sequence[object]
    if isinstance(tree, Op):
        if _may_overflow(tree):
            return True
        parts = tree.args
    elif isinstance(tree, BoundSelect):
        keys = [key.expr for key in (*tree.group_by, *tree.order_by)]
        parts = (*computed_outputs(tree), tree.source, tree.where, tree.having, *keys, *tree.ctes)
    elif isinstance(tree, JoinSource):
        parts = tree.left, tree.right, tree.on
    else:
        return any(map(_may_overflow, [node for node in everything(tree) if isinstance(node, (Op, AggregateOp))]))
    return any(map(may_overflow, [part for part in parts if not isinstance(part, (ColumnRef, Slot, TableSource, NoneType))]))


def _may_overflow(node: Op | AggregateOp) -> bool:
    if node.type.kind is not Kind.DECIMAL or node.type.wide:
        return False
    if isinstance(node, AggregateOp):
        return node.name in ("SUM", "AVG") and precision_of(node.args[0].type) + node.extra_scale > _SUMMED_DIGITS_MAX
    return node.type.length + node.extra_scale > NARROW_DIGITS


def _limited_part(context: BindContext, query: BoundQuery) -> BoundQuery:
    """Return the query that holds the statement's LIMIT. `sorted_first` and `with_ties` move it into a derived table."""
    if isinstance(query, BoundSelect) and isinstance(query.source, DerivedSource) and query.source.alias in context.limited:
        limited = context.limited[query.source.alias]
        return replace(limited, ctes=query.ctes or limited.ctes)
    return query


def _is_in_utc(context: BindContext) -> bool:
    """Tell whether the query's TIMESTAMPs go to a routine, and would otherwise be local times."""
    statement = context.statement
    return isinstance(statement, ast.QueryStatement) and statement.in_utc and context.scope.time_zone != "UTC"


def _is_assigned(context: BindContext) -> bool:
    """Tell whether the query's values go straight to variables.  A cursor keeps them first, with their own types."""
    statement = context.statement
    return isinstance(statement, ast.QueryStatement) and (statement.is_value or statement.is_into)


def _columns(context: BindContext, bound: BoundQuery) -> tuple[ResultColumn, ...]:
    """Return the result's columns.  For a routine, a TIMESTAMP of which only the local time is known is a DATETIME."""
    columns = result_columns(bound.outputs)
    if not _is_in_utc(context):
        return columns
    return tuple([
        replace(column, sql_type=column.sql_type.with_(kind=Kind.DATETIME))
        if column.sql_type.kind is Kind.TIMESTAMP and output.form != INSTANT
        else column
        for column, output in zip(columns, bound.outputs, strict=True)
    ])  # fmt: skip


def _own_locking(context: BindContext, bound: BoundQuery) -> ast.Locking | None:
    """Return the statement's own locking clause, if its FROM has something to lock."""
    locking = context.locking.outermost
    if locking is None or not isinstance(bound, BoundSelect):
        return None
    from fauna.sql.bind.queries.locked_rows import check_names

    check_names(bound, locking.of)
    return locking if locked_tables(bound, locking.of) or has_untraceable_rows(bound, locking.of) else None
