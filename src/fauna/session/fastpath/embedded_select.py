"""The fast path that repeats an embedded SELECT outside a transaction, with unconverted integer and string arguments.

It halves the time of a read by key, which an embedded database is compared with `sqlite3` on.
"""

from __future__ import annotations

from collections.abc import Sequence
from time import time
from typing import TYPE_CHECKING, Any

from fauna.catalog.placement import SINGLE_SHARD
from fauna.plan.query import QueryPlan
from fauna.session.failures import failed
from fauna.session.fastpath.guard import may_run, plain_query
from fauna.session.lifecycle import begin, end
from fauna.session.prepared_statement import PreparedStatement
from fauna.session.statement import Params
from fauna.sqltypes import Row

if TYPE_CHECKING:
    from fauna.session.state import State


class CachedSelect:
    """A SELECT cached for the embedded fast path.

    scope_key  the key of the session scope that the plan depends on
    classes    the Python types of the arguments that it was built for
    """

    __slots__ = ("classes", "plan", "scope_key", "text")

    def __init__(self, text: str, plan: QueryPlan, scope_key: int, classes: list[type]) -> None:
        self.text = text
        self.plan = plan
        self.scope_key = scope_key
        self.classes = classes


def cached_select(session: State, statement: PreparedStatement, values: Sequence[Any], params: Params) -> CachedSelect | None:
    """Return the cached form for `select_again` of a statement that has just run with `values`, bound as `params`."""
    plan, types = plain_query(session, statement.last_plan), statement.last_types
    if plan is None or not plan.tables or not plan.statement.params.as_given == len(types) == len(values):
        return None
    classes = [type(value) for value in values]
    for place, (sql_type, stored) in enumerate(params):
        if classes[place] not in (int, str) or stored != values[place] or sql_type is not types[place]:
            return None
    return CachedSelect(statement.text, plan, statement.last_scope, classes)


def select_again(session: State, kept: CachedSelect, values: Sequence[Any]) -> list[Row] | None:
    """Return all rows; or None, having done nothing, to fall back to the general executor."""
    transactions = session.transactions
    if [*map(type, values)] != kept.classes or transactions.explicit or not transactions.autocommit or transactions.within:
        return None
    if not may_run(session, kept.scope_key, kept.plan.requirements):
        return None
    statement = begin(session, kept.text, (), False, time())
    session.new_context(storing=False)
    shard: Any = session.storage.shards[SINGLE_SHARD]
    try:
        rows: list[Row] = shard.reads.all_rows(kept.plan.statement, values, session.watch)
    except Exception as problem:  # noqa: BLE001 (the usual way meets the same, and says it)
        if session.watch.interrupted:
            raise failed(session, problem) from None
        statement.retried = True
        return None
    else:
        transactions.next.clear()
        session.status_counters.counts["Com_select"] += 1
        session.diagnostics.row_count, session.diagnostics.found_rows = -1, len(rows)
        return rows
    finally:
        end(session, statement, 1)
