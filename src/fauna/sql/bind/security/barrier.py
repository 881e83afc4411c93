"""The security barrier: a statement's conditions must not leak rows that row policies hide.

An engine evaluates the terms of a condition in its own order, and some terms have side channels: an error or a warning that
quotes a value, or an assignment to a user variable.  These are evaluated only for rows that are known to be allowed.
Leakproof terms such as comparisons stay unchanged, so that indexes serve them.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.schema import Column, Table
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
    QueryOp,
    SessionValue,
    Slot,
    Source,
    Typed,
    ValueList,
    WindowOp,
    all_of,
    conjuncts,
    has_query,
    is_stored_call,
)
from fauna.ir.operations import (
    Among,
    Arithmetic,
    Between,
    CallbackFunction,
    Case,
    Collated,
    Comparison,
    Converted,
    Is,
    Like,
    Logic,
    Named,
    Native,
    NotZero,
    OnlyValue,
    Quotient,
    Same,
)
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.bound_trees import rewritten
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.forms import output_form
from fauna.sql.bind.expressions.operators import any_of, is_test
from fauna.sql.bind.scope import Allowed, Scope
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE, TEMPORAL, SqlType

_LEAKPROOF: Final = (Among, Between, Collated, Comparison, Is, Like, Logic, Named, NotZero, Same)
_MAY_WARN: Final = (Arithmetic, CallbackFunction, Converted, Quotient)


def behind(allowed: Sequence[Typed], condition: Typed) -> Typed:
    """Return the condition with its leaky terms evaluated only after `allowed` holds."""
    if not allowed:
        return condition
    first = all_of(list(allowed))
    is_late = has_query(first) or any(map(is_stored_call, _nodes(first)))  # any other policy is tested first
    terms = [
        (term, is_leakproof(term) and not ((is_late or _has_alternatives(term)) and _reads_virtual(term)))
        for term in conjuncts(condition)
    ]
    if all(is_safe for _, is_safe in terms):
        return condition
    return all_of([
        term if is_safe else Op(BOOL_TYPE, True, "CASE", (first, term), Case(is_barrier=True)) for term, is_safe in terms
    ])  # fmt: skip


def _has_alternatives(term: Typed) -> bool:
    """Tell whether a term has an OR, whose sides the engine may look up separately, before it tests the policy."""
    return any(isinstance(node, Op) and node.name == "OR" for node in _nodes(term))


def _reads_virtual(tree: Typed) -> bool:
    """Tell whether an expression names a VIRTUAL column, which is computed on reading and may warn or fail."""
    columns = [node.column for node in _nodes(tree) if isinstance(node, ColumnRef) and node.column is not None]
    return any(column.generated and not column.stored for column in columns)


def quietly(policy: Typed) -> Typed:
    """Run a policy's computing terms without warnings, which could quote hidden rows, and without the reader's date modes."""
    terms = conjuncts(policy)
    if not any(map(_may_quote, terms)):
        return policy
    return all_of([without_warnings(rewritten(term, _quiet_subquery)) if _may_quote(term) else term for term in terms])


def _quiet_subquery(node: object) -> Typed | None:
    """Silence the computations of a subquery one by one, because a shard may run parts of it apart from the policy."""
    if not isinstance(node, QueryOp):
        return None
    return replace(node, args=rewritten(node.args, _quiet_subquery), query=rewritten(node.query, _quiet_call))


def _quiet_call(node: object) -> Typed | None:
    """Silence one computation.  A subquery, aggregate or window function in it may run elsewhere, and is silenced separately."""
    if not isinstance(node, Op) or not isinstance(node.operation, _MAY_WARN) or not _may_quote(node):
        return None
    is_whole = not any(isinstance(part, (QueryOp, AggregateOp, WindowOp)) for part in _nodes(node))
    return without_warnings(node if is_whole else replace(node, args=rewritten(node.args, _quiet_call)))


def without_warnings(node: Typed) -> Typed:
    """Return an expression with the same value, whose warnings are discarded."""
    return Op(node.type, True, "QUIETLY", (node,), Native("QUIETLY"))


def _may_quote(term: Typed) -> bool:
    computed = [node for node in _nodes(term) if isinstance(node, Op) and not isinstance(node.operation, _LEAKPROOF)]
    return any(map(_reads_date, computed)) or any(isinstance(inner, ColumnRef) for node in computed for inner in _nodes(node))


def _reads_date(node: Op) -> bool:
    """Tell whether an operation converts a literal to a date at run time, which happens only if the `sql_mode` matters."""
    return node.type.kind in TEMPORAL and any(isinstance(arg, Const) and arg.type.kind not in TEMPORAL for arg in node.args[:1])


def _nodes(tree: Typed) -> Iterable[object]:
    return walk(tree, without=(Table, Column, SqlType))


def is_leakproof(node: Typed) -> bool:
    """Return whether the expression reveals nothing about a row except its truth value."""
    if isinstance(node, QueryOp):
        inside = _nodes(node)
        return all(map(is_leakproof, node.args)) and not any(map(_is_observable, inside))
    if isinstance(node, Op):
        return isinstance(node.operation, _LEAKPROOF) and all(map(is_leakproof, node.args))
    return isinstance(node, (ColumnRef, Const, Slot, SessionValue, ValueList))


def is_leakproof_over(condition: Typed, source: Source | None) -> bool:
    """Tell whether a condition is still leakproof when the engine merges the derived tables of `source` into the query."""
    return is_leakproof(condition) and not reads_computed(condition, source)


def reads_computed(condition: Typed, source: Source | None) -> bool:
    """Tell whether a condition names a column of a derived table or a view whose expression is not leakproof."""
    derived = {each.alias: each.query for each in _derived_in(source)}
    for node in _nodes(condition) if derived else ():
        if isinstance(node, ColumnRef) and node.source in derived:
            query = derived[node.source]
            places = [place for place, output in enumerate(query.outputs) if output.alias == node.physical]
            if not all(_has_leakproof_output(query, place) for place in places):
                return True
    return False


def _derived_in(source: Source | None) -> list[DerivedSource]:
    """Return the derived tables that the engine may merge into the query."""
    if isinstance(source, JoinSource):
        return _derived_in(source.left) + _derived_in(source.right)
    return [source] if isinstance(source, DerivedSource) and not source.materialized else []


def _has_leakproof_output(query: BoundQuery, place: int) -> bool:
    if isinstance(query, BoundSetOperation):
        return _has_leakproof_output(query.left, place) and _has_leakproof_output(query.right, place)
    if not isinstance(query, BoundSelect):
        return True
    expr = query.outputs[place].expr
    return isinstance(expr, AggregateOp) or is_leakproof_over(expr, query.source) and not _reads_virtual(expr)


def _is_observable(node: object) -> bool:
    """Tell whether a part of a subquery reads the outer row, or may fail or warn.  A subquery runs only once a row needs it."""
    if isinstance(node, ColumnRef):
        return node.outer
    if isinstance(node, QueryOp):
        return isinstance(node.operation, OnlyValue)
    if isinstance(node, AggregateOp):
        return node.name not in ("COUNT", "MIN", "MAX")
    return isinstance(node, Op) and not isinstance(node.operation, _LEAKPROOF)


def after_grouping(binder: Binder, having: Typed) -> Typed:
    """Add an aggregate to HAVING, so that the engine cannot move its terms into WHERE and evaluate them on hidden rows."""
    return behind([is_test(binder.scalar(ast.AggregateCall("COUNT", star=True)), "NULL", True)], having)


def fenced(source: Source) -> Source:
    """Materialize the subqueries in FROM, so that no outer condition is pushed into them."""
    if isinstance(source, DerivedSource):
        return replace(source, materialized=True)
    if isinstance(source, JoinSource):
        return replace(source, left=fenced(source.left), right=fenced(source.right))
    return source


def as_materialized(context: BindContext, query: BoundQuery) -> BoundQuery:
    """Materialize a query, so that its rows are complete before any outer condition is evaluated."""
    alias = context.new_alias()
    columns = [
        replace(o, expr=ColumnRef(o.expr.type, o.expr.nullable, alias, o.alias, o.name, form=output_form(o)))
        for o in query.outputs
    ]
    return BoundSelect(tuple(columns), DerivedSource(query, alias, materialized=True))


def among_allowed(scope: Scope, where: Typed | None) -> Typed | None:
    """Combine WHERE with the row policy conditions of FROM."""
    terms = [each.condition for each in scope.allowed]
    if where is not None:
        terms.append(behind([*terms, *scope.outer], where))
    return all_of(terms) if terms else None


def allowed_or_none(allowed: Allowed) -> Typed:
    """Return the condition that a row of an outer join is allowed or absent."""
    number = ColumnRef(BIGINT_TYPE, True, allowed.alias, "_rowid_", "_rowid_")
    return any_of([is_test(number, "NULL", False), allowed.condition])
