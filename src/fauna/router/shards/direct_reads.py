"""Direct reads: a query that MariaDB computes whole (`rowstore.pushed_queries`), on one shard or merged from several.

They run on the event loop as `rowstore.steps`, in the local session's own transaction, and send the texts that the planned query
would send. Whatever is unusual is left to that query.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, NamedTuple, cast

from fauna.catalog.schema import Table
from fauna.execute.merging import merged
from fauna.plan.merge import Merge
from fauna.plan.query import QueryPlan
from fauna.plan.steps import OnOneShard, to_read
from fauna.rowstore.expressions import NotPushable, require
from fauna.rowstore.pushed_queries import PushedQuery, pushed_query
from fauna.rowstore.shards.store import ShardedStore
from fauna.rowstore.shards.transaction import READING_CONSISTENTLY, ShardedTransaction
from fauna.rowstore.statements import EXCLUSIVE, SHARED_LOCK
from fauna.rowstore.steps import MAY_BLOCK, Steps, all_of
from fauna.session.state import State
from fauna.shard.shard import REPEATABLE_READ
from fauna.sqltypes import MustMove, Row, Stored

_INLINE_ROWS_MAX: Final = 1000


class DirectRead(NamedTuple):
    """One execution of a query.  merge: None if the only shard's rows are the result."""

    transaction: ShardedTransaction | None
    query: PushedQuery
    text: str
    lock: str
    shards: Sequence[int]
    merge: Merge | None
    args: Sequence[Stored]

    @property
    def tables(self) -> list[Table]:
        return [layout.table for layout in self.query.layouts.values()]


def is_plain(plan: QueryPlan) -> bool:
    """Tell whether a plan does nothing but read, and perhaps lock, the present rows of tables."""
    needed = plan.requirements
    if needed.calls or needed.hashes or needed.assigns or needed.hides or plan.sequences or plan.locks or plan.notes:
        return False
    is_simple = plan.count is None and not plan.into and plan.locking in ("", "WAIT")
    return is_simple and bool(plan.tables) and plan.statement.is_pure and not plan.statement.reads_past


def is_pushed(plan: QueryPlan) -> bool:
    """Tell whether a direct read can answer the query when one shard has all its rows."""
    return plan.statement.typed is not None and pushed_query(plan.statement.typed, sharded=True) is not None


def direct_read(session: State, plan: QueryPlan, args: Sequence[Stored]) -> DirectRead:
    """Return the requests of an execution, or raise NotPushable.  Converting a constant may warn, or raise its own error."""
    transactions = session.transactions
    require(not session.variables.values["max_execution_time"] and transactions.level in READING_CONSISTENTLY)
    transaction = cast("ShardedTransaction | None", transactions.for_reading())
    step = to_read(plan.distribution, args, session.supply, session.scope.slots.shards)
    lock = "" if not plan.locking else SHARED_LOCK if plan.shared else EXCLUSIVE
    if transaction is not None and not lock:
        step = transaction.placed(step)
    if isinstance(step, OnOneShard):
        statement, shards, merge = plan.statement, cast(Sequence[int], (step.shard,)), None
    elif step.merge is not None:
        statement, shards, merge = step.merge.statement, step.gathers[0].shards, step.merge
        require(transaction is None or transaction.isolation is REPEATABLE_READ or not transaction.is_large)
    else:
        raise NotPushable
    query = pushed_query(statement.typed, sharded=True) if statement.typed is not None else None
    if query is None:
        raise NotPushable
    if lock:  # of one row that no other shard has
        require(transaction is not None and not transactions.is_read_only and merge is None and query.is_point)
        only, *others = query.layouts.values()
        require(not others and only.table.placement != "BROADCAST")
    evaluate = partial(session.instance.means.without_tables.query, inline=True, watch=session.watch)
    text = query.text(statement.params.build(args, session.supply), evaluate)
    return DirectRead(transaction, query, text, lock, shards, merge, args)


def reading(session: State, read: DirectRead, check: Callable[[], None]) -> Steps[list[Row] | None]:
    """Return the result, or None if the planned query must run.  `check` is as in `Server.run`."""
    store = cast(ShardedStore, session.remote)
    with store.reading(read.transaction, read.shards, REPEATABLE_READ) as given:
        transaction = cast(ShardedTransaction, given)
        try:
            rows = yield from _in_transaction(session, transaction, read, check)
        except Exception:
            yield MAY_BLOCK  # the query's own transaction is rolled back next
            raise
        if transaction is not read.transaction:
            yield from transaction.ending("ROLLBACK")
        return rows


def _in_transaction(
    session: State, transaction: ShardedTransaction, read: DirectRead, check: Callable[[], None]
) -> Steps[list[Row] | None]:
    if read.lock:
        if read.shards[0] not in transaction.node.recovery.generations:
            return None
    elif not (yield from transaction.covering(read.shards, read.tables)):
        return None
    branches = [transaction.branch(shard) for shard in read.shards]
    requests = all_of([branch.reading_directly(read.query, read.text, read.lock, check) for branch in branches])
    if len(branches) > 1:
        requests = _stopped_together(session, requests, [branch.server.stop for branch in branches])
    replies = [reply for reply in (yield from requests) if reply is not None]
    if len(replies) < len(branches):
        return None
    check()  # DDL may have reached a shard before the query
    for table in read.tables:
        transaction.pinned.pin(table)
    if sum(map(len, replies)) > _INLINE_ROWS_MAX:
        yield MAY_BLOCK
    try:
        rows = [row for branch, reply in zip(branches, replies, strict=True) for row in read.query.rows(reply, branch.numbers)]
        if read.merge is None:
            return rows
        require(len(rows) <= session.supply("gather_rows_max"))
        return merged(read.merge, rows, read.args, session.supply)
    except NotPushable, MustMove:
        return None


def _stopped_together[Result](session: State, steps: Steps[Result], stops: Sequence[Callable[[], None]]) -> Steps[Result]:
    """Have a KILL reach all shards, not only the one that was asked last."""

    def stop() -> None:
        for each in stops:
            each()

    try:
        while True:
            request = next(steps)
            session.watch.stop_waiting = stop
            yield request
    except StopIteration as end:
        return cast(Result, end.value)
