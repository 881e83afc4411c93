"""The search of a long UPDATE or DELETE, run on a read connection so that other writers need not wait for it.

The condition must depend on nothing but the row. A row can then match under the write lock only if it matched in the search or
has changed since, so the statement runs with its own condition on just those rows. In every other case it runs unchanged.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from fauna.errors import STOPPED, SqlError
from fauna.execute.engine import among_rowids
from fauna.plan.steps import to_write
from fauna.plan.writing import DeletePlan, UpdatePlan
from fauna.shard.engine_errors import EngineError
from fauna.sqltypes import MustWait, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_ROWS_MAX: Final = 10_000
_LOCK_WAIT_S: Final = 0.5  # in the worker thread; after a longer wait the statement starts again and searches under the lock


def narrowed(
    session: State, plan: UpdatePlan | DeletePlan, args: Sequence[Stored], lock: Callable[[], object]
) -> UpdatePlan | DeletePlan:
    """Search, take the write locks with `lock`, and return a plan that visits only the rows that can match; or else `plan`."""
    transactions, table = session.transactions, plan.table.physical
    if not plan.is_row_local or session.remote is not None or transactions.within:
        return plan
    if plan.match.sql.count("SELECT ") > 1 or " WHERE " not in plan.match.sql:  # a subquery, or no condition
        return plan
    numbers = to_write(plan, args, session.supply, session.scope.slots.shards).shards
    transactions.statement_failed()  # an autocommit statement still has the locks of its first attempt
    own = transactions.current
    if own is not None and (own.holds_lock or any(own.writer(number).has_written_to((table,)) for number in numbers)):
        return plan
    with ExitStack() as stack:
        watches = [stack.enter_context(closing(session.storage.shards[number].watch_changes())) for number in numbers]
        rowids = _search(session, plan, args, numbers)
        if rowids is None:
            return plan
        _await_locks(lock, len(numbers))
        for watch in watches:
            new_changes = watch.new_changes()
            changed = new_changes.get(table, set()) if new_changes is not None else None
            if changed is None:
                return plan
            rowids |= changed
    statement, listed = plan.statement, json.dumps(list(rowids))
    params = replace(statement.params, build=lambda args, supply: (*statement.params.build(args, supply), listed))
    return replace(plan, statement=replace(statement, sql=among_rowids(statement.sql), params=params))


def _search(session: State, plan: UpdatePlan | DeletePlan, args: Sequence[Stored], shards: Sequence[int]) -> set[Any] | None:
    """Return the matching rowids, or None if they are many or the condition warns or fails, which the statement must report."""
    context, rowids = session.new_context(storing=isinstance(plan, UpdatePlan)), list[Any]()
    try:
        params = plan.match.params.build(args, session.supply)
        for number in shards:
            shard = session.storage.shards[number]
            with closing(shard.autocommit_query(plan.match.sql, params, inline=False, watch=session.watch)) as rows:
                rowids += [row[0] for row in islice(rows, _ROWS_MAX + 1)]
            if len(rowids) > _ROWS_MAX or context.warnings_count:
                break
        else:
            return set(rowids)
    except (SqlError, EngineError) as problem:
        if isinstance(problem, SqlError) and problem.errno in STOPPED:
            raise
    session.watch.stats = None  # the statement scans again
    return None


def _await_locks(lock: Callable[[], object], count: int) -> None:
    for _ in range(count):
        try:
            lock()
            return
        except MustWait as waiting:
            with suppress(SqlError):  # the next attempt reports it
                if not waiting.ticket.wait(_LOCK_WAIT_S):
                    raise
    lock()
