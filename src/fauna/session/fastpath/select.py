"""The fast path for a prepared SELECT: from the client's packet to result packets, without a plan lookup.

`fastpath_select` builds the cached form after the statement has run with a plan that C can run with unconverted arguments.
`answer` runs it while the plan and its privilege check are valid, and updates the session as the general executor would;
otherwise it returns None, and the general executor takes over.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from time import time
from typing import TYPE_CHECKING, Final

from fauna.catalog.placement import SINGLE_SHARD
from fauna.plan.parameters import Parameters
from fauna.plan.query import QueryPlan
from fauna.result.packets import PacketQuery, Packets
from fauna.session.failures import failed
from fauna.session.fastpath.guard import last_plain_query, may_run, selected
from fauna.session.lifecycle import begin, end, failing
from fauna.shard.engine_errors import NoSuchObject, Overflow
from fauna.shard.shard import TableAccess
from fauna.sql.runtime.narrow import NarrowOverflow
from fauna.sqltypes import CHARS, MustMove, Stored

if TYPE_CHECKING:
    from fauna.session.prepared_statement import PreparedStatement
    from fauna.session.state import State

ArgumentsOf = Callable[[bytes], Sequence[Stored]]
_TEXT_CODES: Final = b"ta"


class FastPathSelect:
    """A SELECT cached for the fast path.

    text       the statement
    plan       the plan that it was built from
    scope_key  the key of the session scope that the plan depends on
    query      the query that C runs
    """

    __slots__ = ("plan", "query", "scope_key", "text")

    def __init__(self, text: str, plan: QueryPlan, scope_key: int, query: PacketQuery) -> None:
        self.text = text
        self.plan = plan
        self.scope_key = scope_key
        self.query = query


def fastpath_select(
    session: State, statement: PreparedStatement, query: PacketQuery, arguments_of: ArgumentsOf
) -> FastPathSelect | None:
    """Return the cached form of the plan that has just run.

    `arguments_of` decodes a packet's arguments, with which a transaction records its reads.
    """
    plan = last_plain_query(session, statement)
    if plan is None:
        return None
    for code, sql_type in zip(query.codes, statement.last_types, strict=False):
        if code in _TEXT_CODES and sql_type.kind not in CHARS:  # the value was NULL or binary, but C would bind text
            return None
    if run_by(plan, query).as_given not in (0, statement.param_count):
        return None
    query.reads = partial(_reads, session, plan, arguments_of)
    return FastPathSelect(statement.text, plan, statement.last_scope, query)


def run_by(plan: QueryPlan, query: PacketQuery) -> Parameters:
    """Set up `query` to run the plan in C, and return the parameters that it takes."""
    runs, sort = plan.statement, plan.short_sort
    if sort is not None and sort.in_c is not None:
        runs, query.form.sort = sort.statement, sort.in_c
    query.sql = runs.sql
    return runs.params


def _reads(session: State, plan: QueryPlan, arguments_of: ArgumentsOf, packet: bytes) -> Sequence[TableAccess]:
    return plan.reads(arguments_of(packet), session.supply)


def answer(session: State, read: FastPathSelect, packet: bytes) -> Packets | None:
    """Run the cached SELECT; return None, having done nothing, to fall back."""
    if not may_run(session, read.scope_key, read.plan.requirements):
        return None
    if not read.plan.tables and session.diagnostics.context.conditions.count:  # the general path keeps these warnings
        return None
    transactions = session.transactions
    if transactions.is_xa:  # its state may refuse the query
        return None
    transaction = transactions.current if transactions.explicit else None
    if transaction is None or not transaction.is_open:
        transaction = transactions.for_reading()
    if transaction is not None and transaction.spans_shards:
        return None
    statement = begin(session, read.text, (), True, time())
    context = session.new_context(storing=False)
    try:
        if transaction is None:
            transactions.end_autocommit_read()
            packets = session.storage.shards[SINGLE_SHARD].answer(read.query, packet, session.watch)
        else:
            packets = transaction.reader(SINGLE_SHARD).answer(read.query, packet)
    except MustMove, NoSuchObject, Overflow, NarrowOverflow:  # a new plan may succeed
        statement.retried = True
        return None
    except BaseException as problem:  # noqa: BLE001
        raise failing(statement, failed(session, problem)) from None
    else:
        if packets is None:
            statement.retried = True
            return None
        selected(session, context, packets.count)
        packets.warnings = context.warnings_count
        return packets
    finally:
        end(session, statement, 1)
