"""Locking reads (FOR UPDATE and FOR SHARE), in queries and in the subqueries of any statement."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from itertools import islice
from typing import TYPE_CHECKING, Final

from fauna.errors import error
from fauna.execute.executor import Locking
from fauna.execute.run import Run
from fauna.plan.distribution import Distribution
from fauna.plan.parameters import ShardStatement
from fauna.plan.query import INSIDE, SKIP_LOCKED, TAKEN, InnerLock, QueryPlan
from fauna.session import reading
from fauna.session.broadcast_locks import broadcast_tables, lock_copies
from fauna.shard.engine_errors import EngineError, NoSuchObject, Overflow
from fauna.shard.shard import LATEST, MatchCheck, Rows, Transaction
from fauna.sqltypes import MustMove, Row, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

LOCKED_ROWS_MAX: Final = 10_000
"""The row limit of a locking read on several shards; beyond it, everything that is read is locked."""
Args = Sequence[Stored]


def read(session: State, transaction: Transaction, plan: QueryPlan, args: Args) -> Rows:
    """Return the rows of a locking query."""
    if plan.locking != SKIP_LOCKED or plan.match_distribution is None or session.remote is not None:
        return _read(session, transaction, plan, args)
    engine = session.storage.engine  # nobody may take the free rows between finding them on all shards and locking them
    engine.take_latch(session.watch, session.statement.inline)
    try:
        return _read(session, transaction, plan, args)
    finally:
        engine.latch.release()


def _read(session: State, transaction: Transaction, plan: QueryPlan, args: Args) -> Rows:
    if plan.locking != INSIDE and not plan.shared and session.transactions.is_read_only:
        if not {table.physical for table in session.temporaries.by_name.values()}.issuperset(plan.tables):
            raise error("READ_ONLY_TRANSACTION")
    if plan.locks:
        lock_parts(session, transaction, plan.locks, args)
    if not _reads_latest(session, plan):
        return reading.read(session, transaction, plan.statement, plan.distribution, args)
    if plan.locking == "NOWAIT":
        transaction.lock_wait_timeout_s = 0.0
    elif plan.locking.isdigit():
        transaction.lock_wait_timeout_s = float(plan.locking)
    copied = broadcast_tables(session, plan) if plan.locking != INSIDE else ()
    if copied:
        if session.statement.inline:
            raise MustMove
        transaction.lock()
        session.must_be_current()
    match = LATEST if plan.locking == INSIDE else _match(session, transaction, plan, args) if plan.match else None
    if copied:
        lock_copies(session, transaction, copied, match, shared=plan.shared)
    locking = Locking(match, plan.shared, session.statement.inline, refreshes=True)
    return reading.lock_and_read(session, transaction, plan.statement, plan.distribution, args, locking)


def _reads_latest(session: State, plan: QueryPlan) -> bool:
    """Tell whether a query reads the latest rows, and so does not fix the snapshot."""
    if plan.locking != INSIDE:
        return bool(plan.locking)
    return plan.all_locked or _pass_over(plan.locks) or session.transactions.overwrites()


def counts_latest(session: State, plan: QueryPlan) -> bool:
    """Tell whether SQL_CALC_FOUND_ROWS counts the latest rows.  Under SKIP LOCKED that could wait."""
    return _reads_latest(session, plan) and plan.locking != SKIP_LOCKED and not _pass_over(plan.locks)


def all_rows(session: State, plan: QueryPlan, args: Args) -> list[Row]:
    """Return the rows of a locking query that yields a value.  Outside a transaction, its locks are released immediately."""
    session.must_be_writable()
    transactions = session.transactions
    transaction = transactions.for_locking()
    with closing(read(session, transaction, plan, args)) as rows:
        found = list(rows)
    durable = transactions.end_statement()
    if durable is not None:
        durable.wait()
    return found


def lock_parts(session: State, transaction: Transaction, locks: Sequence[InnerLock], args: Args) -> None:
    """Lock the rows of subqueries before the statement runs.  The statement itself reports their warnings."""
    if session.statement.inline:
        raise MustMove  # moving later would restart the statement and lock more rows
    context, wait_s = session.diagnostics.context, transaction.lock_wait_timeout_s
    taken: dict[str, str] = {}
    session.statement.taken = taken
    muted, context.muted = context.muted, True
    try:
        for lock in locks:
            with closing(read(session, transaction, lock.plan, args)) as rows:
                found = list(rows) if lock.aliases else []
            for at, alias in enumerate(lock.aliases):
                taken[TAKEN + alias] = json.dumps([row[at] for row in found if row[at] is not None])
            transaction.lock_wait_timeout_s = wait_s
    except EngineError as problem:
        if isinstance(problem, (NoSuchObject, Overflow)):
            raise
        raise problem.sql_error() from None
    finally:
        context.muted = muted


def with_parts_locked(session: State, run: Run, locks: Sequence[InnerLock], args: Args) -> Run:
    """Lock the rows of a write statement's subqueries, and return the `Run` to use."""
    lock_parts(session, run.transaction, locks, args)

    def read_latest(
        statement: ShardStatement, distribution: Distribution | None, args: Args, latest: bool, inline: bool = False
    ) -> Rows:
        return run.read(statement, distribution, args, True, inline)

    return replace(run, read=read_latest) if _pass_over(locks) else run


def _pass_over(locks: Sequence[InnerLock]) -> bool:
    """Return whether the statement must read the latest state, because its snapshot may lack the locked rows."""
    return any(lock.aliases for lock in locks)


def _match(session: State, transaction: Transaction, plan: QueryPlan, args: Args) -> MatchCheck | None:
    """Return the rows that a locking read targets, or None if they are too many to track individually."""
    skips = plan.locking == SKIP_LOCKED
    if skips and plan.match_distribution is not None and session.remote is not None:
        from fauna.session.remote.job_queues import lock_first_free  # a standalone server never needs that module

        if (chosen := lock_first_free(session, transaction, plan, args)) is not None:
            return chosen
    if plan.match_distribution is None or session.remote is not None:  # MariaDB cannot test a lock without taking it
        found = [(each.find, each.find.params.build(args, session.supply), each.table) for each in plan.match]
        return _together([MatchCheck(find.sql, params, table, skips) for find, params, table in found])
    # Each shard would lock as many rows as the whole query may, so find the rows first.
    looking = _together([MatchCheck("", (), each.table, skips, looks=True) for each in plan.match])
    locking = Locking(looking, plan.shared, session.statement.inline)
    rows = reading.lock_and_read(session, transaction, plan.match[0].find, plan.match_distribution, args, locking)
    with closing(rows):
        numbers = [row[: len(plan.match)] for row in islice(rows, LOCKED_ROWS_MAX + 1)]
    if len(numbers) > LOCKED_ROWS_MAX:
        return None
    return _together([
        MatchCheck("", (), each.table, skips, frozenset([int(row[at]) for row in numbers if row[at] is not None]))  # type: ignore[arg-type]
        for at, each in enumerate(plan.match)
    ])  # fmt: skip


def _together(checks: Sequence[MatchCheck]) -> MatchCheck:
    return replace(checks[0], also=tuple(checks[1:])) if len(checks) > 1 else checks[0]
