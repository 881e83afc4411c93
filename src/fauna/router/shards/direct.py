"""The fast path on a cluster with several shards: direct reads, direct writes (`rowstore.direct_writes`), COMMIT and ROLLBACK.

All run on the event loop as `rowstore.steps`, in the local session's own transaction. The first execution of a statement is
planned, and leaves the plan from which later ones are written. A direct statement does not ask shard 0 for the catalog version:
its shard's proxy checks that, as it does for a query that passes through.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, cast

from fauna.errors import FaunaError, SqlError
from fauna.execute.run import Counts
from fauna.parser import ast
from fauna.parser.normalize import normalize
from fauna.plan.parameters import ConstantRefused, ShardStatement
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.writing import DeletePlan, InsertPlan
from fauna.result import Result
from fauna.router.backend.session import COMMIT, READ, ROLLBACK, WRITE
from fauna.router.classify import Route
from fauna.router.shards import direct_reads
from fauna.router.shards.groups import ShardGroups
from fauna.router.shards.reads import Place, place_in, plan_for
from fauna.rowstore.direct_writes import DirectPlan, DirectPlans, DirectWrite, Execution, WritePlan
from fauna.rowstore.expressions import NotPushable, require
from fauna.rowstore.shards.connections import ShardConnections
from fauna.rowstore.shards.transaction import ShardedTransaction
from fauna.rowstore.steps import MAY_BLOCK, Steps
from fauna.session import lifecycle, run_plans, table_access
from fauna.session.failures import failed
from fauna.session.fastpath.guard import may_run
from fauna.session.fastpath.transaction_control import WORDS_CHARACTERS_MAX, of_words
from fauna.session.prepared_statement import PreparedStatement
from fauna.session.privileges.check import must_hold_all
from fauna.session.session import PLANNED_INLINE_CHARACTERS_MAX, Session
from fauna.session.statement import Params, Statement
from fauna.session.statements import dispatch
from fauna.session.status.session_counters import DIRECT_READS, DIRECT_WRITES
from fauna.shard.memory_rows import MemoryRows
from fauna.sqltypes import MustMove, Stored


class Joined:
    """The outcome of steps that have made the transaction ready for a query to pass through; it must be routed again."""


Outcome = Result | Joined | None
Start = Callable[[], Steps[Outcome] | None]
"""A function that begins a statement and returns its steps, or None.  If the steps return None, nothing was done either."""
_ENDINGS: Final = (ast.Commit(), ast.Rollback())
_DEADLOCK: Final = 1213
# UnicodeEncodeError: a text with invalid bytes is a binary string, for which the plan was not made.
_LEFT_TO_SESSION: Final = (NotPushable, FaunaError, ConstantRefused, MustMove, OverflowError, UnicodeEncodeError)


class _Outdated(Exception):
    """The signal that a statement has done nothing, because the catalog or the accounts have changed since it was checked."""


class DirectStatements:
    """The fast path of one client."""

    def __init__(self, session: Session, shards: ShardGroups, plans: DirectPlans) -> None:
        self._session = session
        self._store = cast(ShardConnections, session.remote)
        self._shards = shards
        self._plans = plans

    def is_candidate(self, route: Route) -> bool:
        """Tell whether a statement of this route is worth trying."""
        if route.command is COMMIT or route.command is ROLLBACK:
            is_listed = self._session.transactions.current is not None
        else:
            is_listed = route.command is WRITE or route.command is READ and bool(route.relations)
        return is_listed and not route.passes and self._shards.count > 1

    def of_text(self, text: str, several: bool) -> Steps[Outcome] | None:
        """Begin a text, as a `Start` does.  several: the client may send more than one statement in a text."""
        session = self._session
        if len(text) <= WORDS_CHARACTERS_MAX and (words := of_words(text)) in _ENDINGS:
            return self._end(cast(ast.Statement, words), text, prepared=False)
        texts = session.split(text) if several and ";" in text else [text]
        if len(texts) != 1 or len(text) > PLANNED_INLINE_CHARACTERS_MAX:
            return None
        scope = session.current_scope()
        normalized = normalize(texts[0], scope.flags)
        if normalized is None or normalized.rows > 1 or normalized.more:
            return None
        plan = session.instance.plans.find(normalized.digest, scope.key, normalized)
        return self._run(plan, texts[0], None, normalized.literals, normalized.digest)

    def of_prepared(self, statement: PreparedStatement, params: Params) -> Steps[Outcome] | None:
        """Begin an execution, as a `Start` does."""
        if statement.statement in _ENDINGS:
            return self._end(statement.statement, statement.text, prepared=True)
        scope = self._session.current_scope()
        if statement.home not in (None, scope.home) or len(statement.text) > PLANNED_INLINE_CHARACTERS_MAX:
            return None
        plan = plan_for(self._session, statement, params)
        return self._run(plan, statement.text, params, [value for _, value in params], "")

    @property
    def _is_ordinary(self) -> bool:
        """Tell whether the session would add no check and no work to a statement."""
        session = self._session
        transactions = session.transactions
        current: object = transactions.current
        if current is not None and not (isinstance(current, ShardedTransaction) and transactions.explicit and current.is_open):
            return False
        if transactions.is_xa or transactions.attachments.lines or session.instance.audit.rules.on or session.security.restricted:
            return False
        values = session.variables.values
        is_unusual = values["plan_all_statements"] or values["max_statement_time"] or self._store.holds_table_locks
        return not (is_unusual or self._store.has_lost_locks or table_access.is_restricted(session) or session.storage.read_only)

    # ── the statement ──

    def _begin(self, text: str, params: Params) -> Statement:
        session = self._session
        running = lifecycle.begin(session, text, params, True, session.storage.clock.statement_s())
        running.is_unsent = True
        return running

    def _running(self, running: Statement, steps: Steps[Outcome], *, prepared: bool) -> Steps[Outcome]:
        session = self._session
        try:
            result = yield from steps
            running.retried = not isinstance(result, Result)
            return result
        except Exception as problem:  # noqa: BLE001 (raised again)
            yield MAY_BLOCK
            raise lifecycle.failing(running, failed(session, problem)) from None
        finally:
            if prepared and not running.retried:
                session.status_counters.count("Com_stmt_execute")
                session.instance.sessions.counters.questions += 1
            lifecycle.end(session, running, 1)
            session.transactions.pause()

    # ── COMMIT and ROLLBACK ──

    def _end(self, statement: ast.Statement, text: str, *, prepared: bool) -> Steps[Outcome] | None:
        session = self._session
        transaction: object = session.transactions.current
        if not (self._is_ordinary and isinstance(transaction, ShardedTransaction)):
            return None
        if session.variables.values["completion_type"] != "NO_CHAIN":
            return None
        return self._running(self._begin(text, ()), self._ending(statement, transaction), prepared=prepared)

    def _ending(self, statement: ast.Statement, transaction: ShardedTransaction) -> Steps[Outcome]:
        yield from transaction.committing() if isinstance(statement, ast.Commit) else transaction.ending("ROLLBACK")
        self._session.statement.inline = False  # nothing is left that could block
        return cast(Result, dispatch.run(self._session, statement))

    # ── reads and writes ──

    def _run(
        self, plan: Plan | None, text: str, params: Params | None, args: Sequence[Stored], digest: str
    ) -> Steps[Outcome] | None:
        """Begin a read or a write.  params: None for the text protocol."""
        session = self._session
        start: Callable[[], Steps[Outcome]]
        if isinstance(plan, QueryPlan) and direct_reads.is_plain(plan):
            start = partial(self._read, plan, args)
        elif plan is not None and (direct := self._plans.find(plan)) is not None and not session.transactions.is_read_only:
            start = partial(self._write, direct, args)
        else:
            return None
        if not self._is_ordinary:
            return None
        running = self._begin(text, params or ())
        running.digest = digest
        try:
            self._must_be_allowed(plan, args)
            steps = start()
        except BaseException as problem:
            running.retried = True
            lifecycle.end(session, running, 1)
            if isinstance(problem, _LEFT_TO_SESSION):
                return None
            raise
        return self._running(running, steps, prepared=params is not None)

    def _must_be_allowed(self, plan: Plan, args: Sequence[Stored]) -> None:
        session = self._session
        if plan.requirements.held_by is not session.security.granted_privileges:
            must_hold_all(session, plan.requirements)
        require(may_run(session, session.scope.key, plan.requirements))
        for text in args:
            if isinstance(text, str) and not text.isascii():
                text.encode()

    def _catalog_check(self) -> Callable[[], None]:
        """Return a function that raises `_Outdated` once another catalog is loaded."""
        cache = self._shards.cache
        loaded = cache.loaded

        def check() -> None:
            if cache.loaded is not loaded:
                raise _Outdated

        return check

    def _read(self, plan: QueryPlan, args: Sequence[Stored]) -> Steps[Outcome]:
        """Return the steps; raise one of `_LEFT_TO_SESSION` if the session has to run the plan."""
        session = self._session
        transaction = cast("ShardedTransaction | None", session.transactions.for_reading())
        if transaction is not None and (place := place_in(session, transaction, plan, args)) is not None:
            require(self._shards.is_up(place.shard) and not transaction.is_ready_for(*place))
            return _joining(transaction, place)
        context = session.new_context(storing=False)
        read = direct_reads.direct_read(session, plan, args)
        require(not context.warnings_count and all(map(self._shards.is_up, read.shards)))
        require(not any(map(self._store.is_changing, read.tables)))
        return self._reading(plan, read)

    def _reading(self, plan: QueryPlan, read: direct_reads.DirectRead) -> Steps[Outcome]:
        session, rows = self._session, None
        try:
            rows = yield from direct_reads.reading(session, read, self._catalog_check())
        except _Outdated:
            pass
        except SqlError as problem:
            if not (read.transaction is None and problem.errno == _DEADLOCK):  # the planned query is its next attempt
                raise
        if rows is None:
            return None
        session.transactions.end_autocommit_read()
        session.status_counters.count(DIRECT_READS)
        session.status_counters.count("Com_select")
        return run_plans.result_of(session, plan, MemoryRows(rows), session.diagnostics.context, read.args)

    def _write(self, direct: DirectPlan, args: Sequence[Stored]) -> Steps[Outcome]:
        """Return the steps; raise one of `_LEFT_TO_SESSION` if the session has to run the plan."""
        session, plan = self._session, direct.plan
        require(not self._store.is_changing(plan.table))
        context, transactions = session.new_context(storing=not isinstance(plan, DeletePlan)), session.transactions
        alone, slots = transactions.autocommit and not transactions.explicit, session.scope.catalog.slots
        compute, counters = partial(self._computed, args), self._shards.coordination.counters
        execution = Execution(
            args, session.supply, compute, slots.shards, alone, session.client.found_rows, context.foreign_key_checks,
            counters.ready_row_id,
        )  # fmt: skip
        write = direct.write(execution)
        require(not any(self._store.is_changing(table) for table, _ in write.parents))
        if context.warnings_count or context.insert_id is not None or not self._shards.is_up(write.shard):
            raise NotPushable
        if isinstance(plan, InsertPlan) and slots.moving:  # the mover must learn of the new key
            raise NotPushable
        if write.insert_id and not counters.is_past(plan.table, write.insert_id):
            raise NotPushable
        return self._writing(plan, write)

    def _computed(self, args: Sequence[Stored], query: ShardStatement) -> Stored:
        session = self._session
        params = query.params.build(args, session.supply)
        ((value,),) = session.instance.means.without_tables.query(query.sql, params, inline=True, watch=session.watch)
        return value

    def _writing(self, plan: WritePlan, write: DirectWrite) -> Steps[Outcome]:
        session = self._session
        transaction = cast(ShardedTransaction, session.transactions.for_writing())
        counts: Counts | None = None
        try:
            counts = yield from transaction.writing_directly(write, self._catalog_check())
        except _Outdated:
            pass
        except SqlError as problem:
            if not (transaction.alone and problem.errno == _DEADLOCK):  # the planned statement is its next attempt
                raise
        if counts is None:
            if transaction.alone:
                yield MAY_BLOCK
                session.transactions.statement_failed()
            return None
        session.status_counters.count(DIRECT_WRITES)
        context = session.diagnostics.context
        if isinstance(plan, InsertPlan):
            return run_plans.inserted(session, plan, context, counts, False)
        return run_plans.changed(session, plan, context, counts)


def _joining(transaction: ShardedTransaction, place: Place) -> Steps[Outcome]:
    return Joined() if (yield from transaction.joining(*place)) else None
