"""Rules for statements that call stored functions, and for the statements that functions and triggers run inside them."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Final, cast

from fauna.catalog.schema import Catalog
from fauna.errors import error
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.plan.parameters import ShardStatement
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.shard.shard import READ_COMMITTED, Transaction
from fauna.sqltypes import MustMove, MustWait

if TYPE_CHECKING:
    from fauna.session.remote.executor import RemoteRows
    from fauna.session.state import State

_WRITES: Final = ("INSERT", "UPDATE", "DELETE")
_STATEFUL: Final = frozenset({"LAST_INSERT_ID", "GET_LOCK", "RELEASE_LOCK", "RELEASE_ALL_LOCKS"})
_NO_CONTEXT: Final = nullcontext()
_ASSIGNING: Final = (ast.AssignVariable, ast.NextValue, ast.SetValue)


def begin_calls(session: State, plan: Plan) -> None:
    """Prepare for a plan that calls functions, which may take long and must not write the plan's tables."""
    if session.statement.inline:
        raise MustMove
    begin_bodies(session, plan)


def begin_bodies(session: State, plan: Plan) -> None:
    """Prepare for a plan that runs functions or triggers."""
    session.statement.calls, session.diagnostics.reusable = True, None
    session.statement.definitions = session.storage.catalog
    session.statement.writes |= not isinstance(plan, QueryPlan)
    session.statement.used |= plan.requirements.used


def pinned_catalog(session: State) -> Catalog:
    """Return the catalog from which the outermost running statement takes its routines and views."""
    if session.bodies.pinned is not None:
        return session.bodies.pinned
    if session.statement.definitions is None:
        session.statement.definitions = session.storage.catalog
    return session.statement.definitions


def one_snapshot(session: State, needed: bool) -> AbstractContextManager[None]:
    """Return a context in which all reads outside a transaction see one state.

    needed: there may be several reads.  A single one is cheaper without, because it involves only its own shards."""
    return session.transactions.snapshot if needed else _NO_CONTEXT


def one_state(session: State, values: int) -> AbstractContextManager[None]:
    """Return a context in which so many values of a SET or CALL see one state, also in a cluster's READ COMMITTED transaction."""
    transactions = session.transactions
    if values > 1 and session.remote is not None and transactions.level is READ_COMMITTED:
        if transactions.explicit or not transactions.autocommit:
            return cast("RemoteRows", session.executor).one_state()
    return one_snapshot(session, values > 1)


def transaction_of_calls(session: State, statement: ShardStatement) -> Transaction | None:
    """Return the transaction for an expression without tables.  On a cluster, READ COMMITTED functions share a state in it."""
    transactions = session.transactions
    return transactions.for_reading(tables=False) if statement.is_repeatable and transactions.level is READ_COMMITTED else None


def end_calls(session: State) -> None:
    """Finish a plan that yields a value instead of a result: commit what its functions wrote outside a transaction."""
    durable = session.transactions.end_statement()
    if durable is not None:
        durable.wait()


class AtomicCalls:
    """A context manager around evaluating expressions and storing their values.  A failure undoes what their functions wrote
    and LAST_INSERT_ID(n), and a lock wait also undoes their assignments to user variables.

    Inside a function or trigger it does nothing, because the enclosing statement is the unit."""

    __slots__ = ("_insert_id", "_is_outermost", "_session", "_variables")

    def __init__(self, session: State) -> None:
        self._session = session
        self._insert_id = session.diagnostics.last_insert_id
        self._is_outermost = not (session.transactions.within or session.transactions.gathering)
        self._variables = session.variables.save() if self._is_outermost else None

    def __enter__(self) -> None:
        if self._is_outermost:
            self._session.transactions.begin_gathering()

    def __exit__(self, problem: object, raised: object, _: object) -> None:
        if self._is_outermost and raised is not None:
            self._session.diagnostics.last_insert_id = self._insert_id
        if self._variables is not None and isinstance(raised, (MustWait, MustMove)):
            self._session.variables.restore(self._variables)
        if self._is_outermost and self._session.transactions.end_gathering(keep=problem is None) and problem is None:
            end_calls(self._session)


def atomically[Found](session: State, evaluate: Callable[[], Found]) -> Found:
    """Call `evaluate` under `AtomicCalls`, and again if one of its queries must be replanned."""

    def attempt() -> Found:
        with AtomicCalls(session):
            return evaluate()

    return session.guarded(attempt)


def has_side_effects(tree: object) -> bool:
    """Tell whether evaluating the expressions of a syntax tree may change the session or call a stored function."""
    return any(map(_has_effect, walk(tree)))


def _has_effect(node: object) -> bool:
    from fauna.sql.bind.expressions.functions import is_always_built_in

    if isinstance(node, ast.Call):
        return node.name in _STATEFUL or not is_always_built_in(node)
    return isinstance(node, _ASSIGNING)


def must_not_be_used(session: State, plan: Plan) -> None:
    """Raise error 1442 if a function or trigger writes a table of the calling statement."""
    used = session.statement.used
    for requirement in () if used.isdisjoint(plan.requirements.used) else plan.requirements.each():
        if requirement.privilege in _WRITES and not requirement.routine and (requirement.database, requirement.table) in used:
            raise error("CANT_UPDATE_USED_TABLE_IN_SF_OR_TRG", requirement.table)
