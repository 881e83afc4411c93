"""A prepared SELECT that is answered from the client's packet to the packets of its rows, without a plan being looked up.

`fastpath_select` makes what is kept for the statement once it has run by a plan that C may run and that takes its arguments as
they
are.  `answer` runs it as long as nothing has changed that the plan or the right to run it depends on, and leaves the session as
the usual way does; else it says None, and the usual way does the same and finds out more.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from time import time
from typing import TYPE_CHECKING, Final

from fauna.catalog.placement import SINGLE_SHARD
from fauna.plan.query import QueryPlan
from fauna.result.packets import PacketQuery, Packets
from fauna.session.failures import failed
from fauna.session.fastpath.guard import last_plain_query, may_run, selected
from fauna.session.lifecycle import begin, end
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
    """text       of the statement
    plan       that it was made for
    scope_key  what the plan depends on
    query      what C runs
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
    """For the plan by which the statement has just run.  arguments_of: reads those of a packet, for what a transaction has to
    remember of its reads."""
    plan = last_plain_query(session, statement)
    if plan is None:
        return None
    for code, sql_type in zip(query.codes, statement.last_types, strict=False):
        if code in _TEXT_CODES and sql_type.kind not in CHARS:  # it was NULL, or bytes that are no text: C would bind a text
            return None
    if run_by(plan, query) not in (0, statement.param_count):
        return None
    query.reads = partial(_reads, session, plan, arguments_of)
    return FastPathSelect(statement.text, plan, statement.last_scope, query)


def run_by(plan: QueryPlan, query: PacketQuery) -> int:
    """Have C run the plan.  How many arguments it takes, from the first on and as they are; -1: it takes them otherwise."""
    runs, sort = plan.statement, plan.short_sort
    if sort is not None and sort.in_c is not None:
        runs, query.form.sort = sort.statement, sort.in_c
    query.sql = runs.sql
    return runs.params.as_given


def _reads(session: State, plan: QueryPlan, arguments_of: ArgumentsOf, packet: bytes) -> Sequence[TableAccess]:
    return plan.reads(arguments_of(packet), session.supply)


def answer(session: State, read: FastPathSelect, packet: bytes) -> Packets | None:
    """None: nothing was done."""
    if not may_run(session, read.scope_key, read.plan.requirements):
        return None
    transactions = session.transactions
    transaction = transactions.current if transactions.explicit else None
    if transaction is None or not transaction.is_open:
        transaction = transactions.for_reading()
    if transaction is not None and transaction.spans_shards:
        return None
    statement = begin(session, read.text, (), True, time())
    context = session.new_context(storing=False)
    try:
        if transaction is None:
            transactions.stood_alone()
            packets = session.storage.shards[SINGLE_SHARD].answer(read.query, packet, session.watch)
        else:
            packets = transaction.reader(SINGLE_SHARD).answer(read.query, packet)
    except (MustMove, NoSuchObject, Overflow, NarrowOverflow):  # planned anew it may have an answer
        statement.retried = True
        return None
    except BaseException as problem:  # noqa: BLE001
        raise failed(session, problem) from None
    else:
        if packets is None:
            statement.retried = True
            return None
        selected(session, context, packets.count)
        packets.warnings = context.warnings_count
        return packets
    finally:
        end(session, statement, 1)
