"""Bulk execution: a prepared INSERT, REPLACE, UPDATE or DELETE with many sets of arguments, run as one statement.

INSERT … VALUES runs like a multi-row INSERT.  Other statements run set by set, with all shards locked first; a failure undoes
all sets.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from fauna.errors import error, unsupported
from fauna.execute.executor import Executor
from fauna.execute.run import Counts, Run
from fauna.parser import ast
from fauna.parser.ast.routines import NoArgument
from fauna.parser.trees import replaced
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.steps import to_write
from fauna.plan.writing import DeletePlan, InsertPlan, RowwiseDeletePlan
from fauna.result import Result
from fauna.session import locking_reads, run_plans
from fauna.session.arguments import Absent, BulkRow
from fauna.session.prepared_statement import PreparedStatement
from fauna.session.privileges.check import must_hold_all
from fauna.session.statements.set import holding
from fauna.sqltypes import CHARS, Kind, MustMove, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

Args = Sequence[Stored]
SPLIT_ROWS_MIN: Final = 32


def split_rows(
    statement: PreparedStatement, params: Sequence[tuple[SqlType, Stored]], types: tuple[SqlType, ...]
) -> tuple[PreparedStatement, list[BulkRow]] | None:
    """Return the arguments of `run` for a long INSERT of bare parameters whose types differ between its rows; otherwise None.

    A plan for the whole statement would serve only this pattern of NULLs and types, which hardly ever occurs again.
    """
    tree = statement.statement
    if not isinstance(tree, ast.Insert) or len(tree.rows) < SPLIT_ROWS_MIN or tree.on_duplicate or tree.returning:
        return None
    width = len(tree.rows[0])
    if len(types) != width * len(tree.rows) or types[width:] == types[:-width]:
        return None
    one_row = statement.variants.get(frozenset())
    if one_row is None:
        places = [item.index if type(item) is ast.Marker else -1 for row in tree.rows if len(row) == width for item in row]
        if places != list(range(len(types))):
            return None
        one_row = PreparedStatement(statement.statement_id, statement.text, replace(tree, rows=tree.rows[:1]), width)
        statement.variants.put(frozenset(), one_row)
    return one_row, [params[at : at + width] for at in range(0, len(params), width)]


def run(session: State, statement: PreparedStatement, rows: Sequence[BulkRow]) -> Result:
    """Run `statement` once for each of `rows`."""
    tree = statement.statement
    if isinstance(tree, ast.SetForStatement) and not _has_markers(tree.settings):
        session.new_context(storing=False)
        inner = statement.variants.get(frozenset()) or statement.variants.put(frozenset(), statement.like(tree.statement))
        with holding(session, tree.settings):
            return run(session, inner, rows)
    if not isinstance(tree, (ast.Insert, ast.Update, ast.Delete)) or isinstance(tree, ast.Insert) and tree.query is not None:
        raise error("UNSUPPORTED_PS")
    if session.statement.inline and len(rows) > run_plans.INLINE_ROWS_MAX:
        raise MustMove
    planned = _planned(session, statement, _alike(rows))
    only_rows_vary = isinstance(tree, ast.Insert) and not _has_markers((tree.on_duplicate, tree.returning))
    if only_rows_vary and not any(plan.locks for plan, _ in planned):
        return run_plans.insert(session, _grouped(planned))
    if session.statement.inline:
        raise MustMove
    return _one_by_one(session, planned)


def _planned(session: State, statement: PreparedStatement, rows: Sequence[BulkRow]) -> list[tuple[Plan, Args]]:
    """Return the plan for each set; sets with equal types share one.  A set that omits all columns has none."""
    found: list[tuple[Plan, Args]] = []
    plans: dict[Any, Plan] = {}
    for row in rows:
        absent = tuple([(i, given) for i, given in enumerate(row) if isinstance(given, Absent)])
        pairs = [(_NOTHING if isinstance(given, Absent) else given) for given in row] if absent else row
        types = tuple([sql_type for sql_type, _ in pairs])  # type: ignore[misc]
        args = [value for _, value in pairs]  # type: ignore[misc]
        plan = plans.get((types, absent))
        if plan is None or statement.past_plans or statement.deciding:  # it may depend on the arguments
            variant = without_absent(statement, dict(absent)) if absent else statement
            plan = plans[types, absent] = session.plan_prepared(variant, types, args)
        found.append((plan, args))
    return found


_NOTHING: Final = (SqlType(Kind.NULL), None)


def _grouped(planned: list[tuple[Plan, Args]]) -> list[tuple[InsertPlan, list[Args]]]:
    """Group consecutive sets that have the same plan."""
    groups: list[tuple[InsertPlan, list[Args]]] = []
    for plan, args in planned:
        assert isinstance(plan, InsertPlan)
        if not groups or groups[-1][0] is not plan:
            groups.append((plan, []))
        groups[-1][1].append(args)
    return groups


# ── absent values ──


def without_absent(statement: PreparedStatement, absent: dict[int, Absent]) -> PreparedStatement:
    """Return the statement with DEFAULT or IGNORE where a value is absent."""
    key = frozenset(absent.items())
    variant = statement.variants.get(key)
    if variant is None:
        tree = _without(statement.statement, absent)
        if any(True for marker in _markers(tree) if marker.index in absent):
            raise error("INVALID_DEFAULT_PARAM")
        variant = statement.variants.put(key, statement.like(tree))
    return variant


def _without(tree: ast.Statement, absent: dict[int, Absent]) -> ast.Statement:
    def value(node: ast.Expr) -> ast.Expr:
        if not isinstance(node, ast.Marker) or node.index not in absent:
            return node
        return NoArgument(True) if absent[node.index] is Absent.IGNORE and isinstance(tree, ast.Update) else ast.DefaultValue()

    def assigned(assignments: tuple[ast.Assignment, ...]) -> tuple[ast.Assignment, ...]:
        return tuple([replace(each, value=value(each.value)) for each in assignments])

    if isinstance(tree, ast.Insert):
        rows = tuple([tuple([value(item) for item in row]) for row in tree.rows])
        return replace(tree, rows=rows, on_duplicate=assigned(tree.on_duplicate))
    return replace(tree, assignments=assigned(tree.assignments)) if isinstance(tree, ast.Update) else tree


def _markers(tree: object) -> list[ast.Marker]:
    found: list[ast.Marker] = []

    def seen(node: object) -> object | None:
        if isinstance(node, ast.Marker):
            found.append(node)
        return None

    replaced(tree, seen)
    return found


def _has_markers(tree: object) -> bool:
    return bool(_markers(tree))


# ── DECIMAL arguments ──


def _alike(rows: Sequence[BulkRow]) -> Sequence[BulkRow]:
    """Give a parameter's DECIMAL arguments of one scale the same precision, so that they share a plan.

    The scale stays, because it shows in text."""
    widest: dict[tuple[int, int, bool], SqlType] = {}
    for row in rows:
        for i, given in enumerate(row):
            if not isinstance(given, Absent) and (own := given[0]).kind is Kind.DECIMAL:
                key = i, own.scale, own.wide
                if key not in widest or widest[key].length < own.length:
                    widest[key] = own
    if not widest:
        return rows

    def widened(i: int, given: tuple[SqlType, Stored] | Absent) -> tuple[SqlType, Stored] | Absent:
        if isinstance(given, Absent) or given[0].kind is not Kind.DECIMAL:
            return given
        return widest[i, given[0].scale, given[0].wide], given[1]

    return [[widened(i, given) for i, given in enumerate(row)] for row in rows]


# ── set by set ──


def _one_by_one(session: State, planned: list[tuple[Plan, Args]]) -> Result:
    plans = list({id(plan): plan for plan, _ in planned if not isinstance(plan, QueryPlan)}.values())
    first = plans[0]
    if len({_returned_forms(each) for each in plans}) > 1:
        raise unsupported("a bulk execution whose RETURNING clause has different types for different sets of arguments")
    run_plans.admit(session, first)
    for each in plans[1:]:
        must_hold_all(session, each.requirements)
    transaction = run_plans.writable(session, first)
    session.executor.lock(transaction)
    if isinstance(first, InsertPlan):
        context = run_plans.insert_context(session, first, many=True)
    else:
        context = run_plans.change_context(session, first)
    for each in plans:
        if each.sequences:
            session.sequences_ready(each.sequences)
    run_ = run_plans.run_of(session, transaction, context)
    transaction.begin_statement()
    total, kept = Counts(), False
    try:
        with session.hashes.ahead() if any(each.requirements.hashes for each in plans) else nullcontext():
            for plan, args in planned:
                change = partial(_change, session.executor, plan, args)
                locked = locking_reads.with_parts_locked(session, run_, plan.locks, args) if plan.locks else run_
                counts = run_plans.written(session, plan, locked, change)
                _add(total, counts)
                if run_.forced_id and counts.generated_id:
                    run_ = replace(run_, forced_id=max(counts.generated_id, counts.insert_id) + run_.auto_increment_increment)
        kept = True
    finally:  # after MustWait too: a row may be locked, and the whole bulk restarts
        transaction.end_statement(keep=kept)
    if isinstance(first, InsertPlan):
        return run_plans.inserted(session, first, context, total, total.records > 1)
    return run_plans.changed(session, first, context, total)


def _returned_forms(plan: Plan) -> tuple[tuple[object, ...], ...]:
    """Return the properties of the RETURNING columns that decide how their values are sent."""
    columns = plan.returning if isinstance(plan, (InsertPlan, DeletePlan, RowwiseDeletePlan)) else None
    types = [column.sql_type for column in columns or ()]
    return tuple([(each.kind in CHARS or each.kind, each.scale, each.is_big_unsigned) for each in types])


def _change(executor: Executor, plan: Plan, args: Args, run_: Run) -> Counts:
    if isinstance(plan, InsertPlan):
        return executor.insert(run_, [(plan, (args,))], args)
    assert not isinstance(plan, QueryPlan)
    return executor.change(run_, plan, args, to_write(plan, args, run_.supply, run_.shards))


def _add(total: Counts, counts: Counts) -> None:
    total.affected += counts.affected
    total.matched += counts.matched
    total.changed += counts.changed
    total.records += counts.records
    total.duplicates += counts.duplicates
    total.generated_id = total.generated_id or counts.generated_id
    total.insert_id = total.generated_id or counts.insert_id or total.insert_id
    total.rows += counts.rows
